// Package wire encodes and decodes the envelopes between nodes. All carriers use it.
//
// The format is the protobuf of api/dynamo/v1/peer.proto. Sibling sets, clocks and layouts
// are bytes fields, which packages version and ring encode.
//
// A batch can also have the JSON mapping of its protobuf message. It is converted to
// protobuf first and then decoded in the same way.
//
// An Encoder encodes a batch, which has the envelopes of one sender for one receiver.
// Decode checks everything. The envelopes that it delivers satisfy the invariants of
// the model. For any input it returns an error if necessary, and neither panics nor
// allocates memory out of proportion to the input. limits.go has the limits. Decode does
// not keep its input, and the delivered envelopes do not share memory with others.
//
// Encoding and decoding changes an envelope only in these respects: Addr is omitted,
// because it is no longer needed. An empty byte slice becomes nil. Deadline is converted
// from the sender's Mono to that of the receiver.
//
// Whether an envelope is a reply is not encoded, because it follows from the kind of
// message.
//
// An unknown message or enum value comes from a newer node. The envelope is skipped and
// counted. Its sender gets a timeout, as if the envelope were lost.
//
// # Decisions
//
// The package reads the fields of a batch itself, to count repeated fields before anything is
// allocated, and to reuse the structs of frequent messages. The generated decoder for whole batches
// would save 100 lines, but needs 50 allocations instead of 37 for a put, and 27 instead of 20 for
// a get.
package wire
