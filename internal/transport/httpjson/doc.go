// Package httpjson carries messages between nodes as JSON over HTTP. docs/protocol.md has examples.
//
// On a new connection the caller first requests a hello. A batch is one POST with the JSON of package
// wire. The next one follows after the response, so that envelopes arrive in order. Any failure ends
// the connection.
//
// No deadline is checked while a message is in a connection, so this time must be less than M. A
// connection whose peer acknowledges nothing is closed. Closing it drops unsent data. A body must
// arrive within seconds. A process that was suspended refuses requests over older connections.
//
// Package service adds the Routes of a Server to its HTTP server, which must call ConnContext for
// each connection. Package rpc shares the code for bodies and responses (body.go), and Guard
// protects all paths below /rpc.
package httpjson
