// Package httpjson sends messages between nodes as JSON over HTTP.
//
// A Transport has the same structure as that of grpcstream: a goroutine and an outbox for
// each address, and batches that grow while the previous one is being sent. A batch is one
// POST with the JSON of package wire. The next one follows after the response, so that
// envelopes arrive in order.
//
// On a new connection the caller first requests a hello. Before that it sends nothing. So
// it knows that messages for a node that is down, suspended or unreachable were not sent.
// As soon as a connection is used for a batch, the whole batch counts as sent.
//
// No deadline is checked while a message is in a connection, so this time must be less than
// M. A connection whose peer acknowledges nothing is closed. Closing it drops unsent data.
// A body must arrive within seconds. A process that was suspended closes its connections
// and refuses requests over older ones.
//
// Package service adds Routes to its HTTP server, which must call ConnContext for each
// connection.
package httpjson
