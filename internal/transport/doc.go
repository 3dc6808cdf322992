// Package transport defines how nodes send envelopes to each other: the Transport that a
// runtime uses, and the Handler that the runtime implements.
//
//	framed         one TCP connection to each peer; the default
//	grpcstream     one gRPC stream to each peer, for nodes of the first release
//	httpjson       batches of JSON over HTTP
//	memnet         a network inside one process, with faults, for tests
//	transporttest  the conformance tests that all transports pass
//	assembly       joins the parts of large messages
//	wire           encodes envelopes as bytes or JSON, and decodes and checks them
//	pause          detects that this process was suspended
//	socket         the TCP connections between nodes
//	outbox         the bounded queue for one peer, and how it is sent
//	mux            one listening address for HTTP/1.1, HTTP/2 and frames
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
// outbox. It also happens if a part of a large request was not sent or was refused. Any
// other request that was passed to a connection does not come back. Replies never come
// back, because their sender does not wait.
//
// # Age
//
// A node must never process a message that is older than id.MaxMessageAge, or M. The
// removal of tombstones depends on this (docs/design.md, "Message age"). Deadlines limit
// the time that a message spends at its sender and at its receiver. A deadline is a time on
// the clock Mono of its node. It is sent as the remaining time, and the receiver adds that
// to its own Mono at the arrival of the first part. Each transport limits the time in
// between to less than M, because no clock measures it. Large messages may use a part of
// this time, at most half of M, beyond their deadlines.
//
// # Checks
//
// A transport delivers only envelopes that package wire has accepted as well-formed. The
// receiver must compare From, To and Cluster with its own values, because the sender has
// set them.
package transport
