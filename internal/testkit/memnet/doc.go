// Package memnet is a network inside one process, for tests with whole nodes. It can cut
// connections and lose messages, and runs in the bubbles of testing/synctest.
//
// It behaves like the real transports in these respects. It encodes and decodes every
// envelope, has the same bounded queues, and forms batches in the same way. A node that
// does not listen refuses messages. If a cut or a loss drops a message, the sender is not
// told, as with a network that fails behind an open connection.
//
// Each transport has one goroutine for each address that it sends to. No mutex is held
// during a wait or a call of a handler.
package memnet
