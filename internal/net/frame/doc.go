// Package frame sends and receives encoded messages, over TCP or gRPC. Over TCP, a message only has
// its length as a header. Over gRPC, [Codec] lets hot paths encode directly into the buffers of gRPC
// and decode only what they need. It encodes other messages with vtprotobuf, or with protobuf if a
// type has no generated vtprotobuf code. All of this is the protobuf format, so any client can
// connect to a node.
package frame
