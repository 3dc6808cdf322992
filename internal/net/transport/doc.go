// Package transport sends envelopes between nodes. A node has one Transport, which queues, batches,
// splits, connects and receives in the same way for all protocols. A protocol is a Carrier for
// sending, and a server that passes what it receives to the Transport:
//
//	tcpframes   frames over TCP; the default
//	grpcstream  a gRPC stream
//	httpjson    JSON over HTTP
//
// Package wire encodes and checks the messages, and package mux divides one listening address
// among the servers.
//
// # Sending
//
// Each address has a peer (peer.go): a bounded queue, a goroutine, and at most one connection. All
// requests and replies of all shards for this address use it. So two nodes have two connections,
// and messages use each of them in one direction. In the other direction the server sends its hello
// and its answers to parts. Nothing is sent before the hello has arrived. So the sender knows that
// messages for a node that is down, suspended or unreachable were not sent. The hello has the peer's message
// format, and a peer that does not read core.FormatOldest gets no messages.
//
// Flush sends on the caller's goroutine if the link can do so without blocking. Otherwise the
// goroutine of the peer yields the processor once, so that others can add their envelopes, and
// sends the whole queue as one message. Large envelopes are sent in parts between the batches
// (splitter.go), and the receiver joins them (assembler.go).
//
// A peer connects if there is something to send, and once after a connection in use has broken, so
// that Options.ConnectFailed reports a crashed node at once. After a failed attempt the next one follows
// after a pause, which grows from 50 ms to a second (pace.go). Until then all messages for the
// address fail at once. Each attempt first tries the IP address that the node has announced, if there
// is one (announce.go). When the certificates change, Renew replaces the connections without losing messages (renew.go).
//
// # Guarantees
//
// Send adds an envelope to a queue and returns at once. Envelopes for one address arrive in
// the order in which they were sent, while the connection lasts. Large ones are an
// exception: smaller ones may overtake them (wire.MaxUnsplitBytes). Each envelope arrives
// once or not at all. The sender is not told which, with one exception: a request that was
// certainly not sent comes back through SendFailed, so that its sender need not wait for a
// timeout. This happens if the address is unknown, the peer refuses the connection or does
// not answer, or the deadline passes or the transport is closed while the request is in the
// queue. It also happens if a part of a large request was not sent or was refused. Any
// other request that was passed to a connection does not come back. Replies never come
// back, because their sender does not wait.
//
// # Age
//
// A node must never process a message that is older than id.MaxMessageAge, or M. The
// removal of tombstones depends on this (contributing/design.md, "Message age"). Deadlines limit
// the time that a message spends at its sender and at its receiver. A deadline is a time on
// the clock Mono of its node. It is sent as the remaining time, and the receiver adds that
// to its own Mono at the arrival of the first part. No clock measures the time in between,
// so each carrier closes a connection that is silent for Silence, which is half of M. A process
// that was suspended for this long closes its connections and drops what it has received. Large
// messages may use a part of this time, at most half of M, beyond their deadlines.
//
// # Checks
//
// A transport delivers only envelopes that package wire has accepted as well-formed. The
// receiver must compare From, To and Cluster with its own values, because the sender has
// set them.
package transport
