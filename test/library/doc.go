// Package library tests package dynamo as programs embed it: single nodes and small clusters in one process. Package
// testnode runs them in virtual time. Those named TestVirtual… also have a machine for each node, with a disk that can lose power.
package library
