// Package certs has everything about the certificates of nodes and clients: it makes them, reads
// their files again when they change, and says which node is at the other end of a connection.
//
// The certificate of a node has the node's ID as a URI name, such as dynamo://node/n1. It may have
// several, for nodes that share a certificate. That of a client has none. A node with a cluster secret
// issues its own certificate, with an [Issuer].
//
// # Decisions
//
//   - A node reads its certificate files when a connection needs them, at most once a second, and
//     compares their whole contents. Notifications would not do: Kubernetes replaces a link above
//     the files, and network file systems send none. With a signal, operators would have to tell
//     each process.
//   - The receiver of each message is compared with the certificate of its connection. One check
//     when the node connects is not enough, because addresses change, and two members can have the
//     same one for a while.
package certs
