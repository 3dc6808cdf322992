// Package secret has the cluster secret, and derives from it the certificate authority of the nodes and the password of
// the default user.
//
// Each is derived with HKDF-SHA256 and a label of its own, so the password reveals neither the secret nor the
// authority's key. A client therefore cannot act as a node. The labels and the derivation must never change: nodes of
// different releases share a cluster, and clients have stored the results.
package secret
