// Package runtime runs a node's machines. It has a goroutine and a queue for each shard and for
// Control, the timers, and the connections between machines, storage engine, transport and clients. It
// makes no decisions. internal/testkit/sim steps the same machines in virtual time.
//
// # A loop
//
// A loop repeats a drain: it steps its machine with at most node.MaxDrain queued inputs, commits one batch
// to the engine, and then flushes the messages to the network. Under load many requests share a batch, a
// message and an fsync. Effects that promise durability are held until the engine has completed their
// batch and all earlier ones.
//
// The goroutine that reads a connection adds the requests and messages that have arrived together. Then it steps
// the loops itself, unless there is much to do: see Process. Waking another goroutine costs more than most steps.
// While the disk is slow, the records of a request are read before the loop gets the request: see prefetcher.
//
// # Limits
//
// The queues for requests of clients and of peers are limited. Above the limit a client gets the error
// overloaded at once, and a peer gets a refusal. Replies, completions and views are always accepted,
// because the requests that they belong to are limited.
package runtime
