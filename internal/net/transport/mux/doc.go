// Package mux lets one listening address serve frames, HTTP/2 (gRPC), HTTP/1.1 and Redis. It
// detects the protocol of a connection by its first bytes and passes it to the listener of
// this protocol.
//
//	m := mux.New(ln, mux.LimitsFor(openfiles.Limit(), 0), logger)
//	go grpcServer.Serve(m.HTTP2())
//	go httpServer.Serve(m.HTTP1())
//	…
//	m.Close()
//
// A connection that begins with the preface of HTTP/2 goes to HTTP2, and one without a
// known preface to HTTP1. The listener gets all bytes. With TLS, ln is a listener of
// WithTLS, and the Mux makes the handshake.
//
// A connection that begins with *, or with a line of text that cannot be HTTP, is that of a Redis client. Add accepts the
// connections of an address of their own.
//
// The number of connections without a known protocol is limited, and so is their time after the first
// byte. If there are too many, the oldest one is closed. So silent connections cannot block others.
//
// The limit of open files determines the numbers of connections. Clients and peers have
// separate limits. When a limit is reached, the connection that has been idle for longest
// is closed.
//
// The usual package for this task is cmux. It is no longer maintained, and its general
// rules are not needed here.
package mux
