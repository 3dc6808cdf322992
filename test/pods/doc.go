// Package pods tests the Helm chart on a real Kubernetes cluster with at least four machines, in a namespace of its own. It needs
// helm and kubectl, and follows the steps of docs/kubernetes.md while a client writes. Run it with make pods-check.
package pods
