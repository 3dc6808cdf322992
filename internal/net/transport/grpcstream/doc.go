// Package grpcstream carries messages between nodes over gRPC, with one connection and one stream
// for each peer. Package wholenode splits the connections of its listener with package mux, and passes
// those with HTTP/2 to a Server.
//
// A connection is closed if it is silent for transport.Silence, or needs this long for one message.
// Keepalive at both ends and TCP's user timeout detect this.
//
// A malformed message ends its stream with an error. The peer then connects again.
package grpcstream
