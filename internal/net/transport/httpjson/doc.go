// Package httpjson carries messages between nodes as JSON over HTTP.
//
// On a new connection the caller first requests a hello. A batch is one POST with the JSON of package
// wire. The next one follows after the response, so that envelopes arrive in order. Any failure ends
// the connection. Answers to the messages come in separate batches to the sender's address. The
// response only counts the envelopes that were delivered and those that only newer nodes know, and
// says whether a part of a large message was taken.
//
// No deadline is checked while a message is in a connection, so this time must be less than M. A
// connection whose peer acknowledges nothing is closed. Closing it drops unsent data. A body must
// arrive within seconds. A process that was suspended refuses requests over older connections.
//
// Package wholenode adds the Routes of a Server to its HTTP server, which must call ConnContext for
// each connection. Package debugapi shares the code for bodies and responses (body.go), and Guard
// protects all paths below /rpc.
//
// # Decisions
//
// The JSON is the mapping of the protobuf messages, so all transports share one schema and one set
// of checks. A schema of its own would need some twenty more types. Enums are numbers, because an
// unknown name would make its whole batch invalid.
package httpjson
