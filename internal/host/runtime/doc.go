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
// On Linux one such goroutine reads many clients and peers, and also syncs the log: see EndRound.
// While the disk is slow, whatever a step will read is first read outside the loop: see prefetcher.
// The rows of a range are also prefetched from a fast disk, because there are many.
// Other requests go before ranges and watches: see rowRead.
//
// # Limits
//
// The queues for requests of clients and of peers are limited. Above the limit a client gets the error
// overloaded at once, and a peer gets a refusal. A client also gets that error if the backlog of the shard is too long for its
// timeout. Replies, completions and views are always accepted, because the requests that they belong to are limited.
//
// # Decisions
//
//   - A node has up to one shard per core, and at least two, so that one slow read does not stop all requests. Requests of a
//     shard share batches, so on two cores a single shard would save 5 to 15 % of the CPU time of a write.
//   - Shards do not join their batches to one commit. A node with a single shard has such commits, and its durable puts
//     are no faster with 8 or 64 callers.
//   - A shard processes messages of peers before new client requests, which get at least an eighth
//     of a drain. With one queue in the order of arrival, an overloaded shard would work on
//     requests that have timed out.
//   - Control syncs its records even if data is synced at intervals. A crash must not remove a
//     layout or disk stamp that peers already know, and Control writes little.
//   - While inputs are frequent, the goroutine with an input first lets others add theirs. If it
//     ran the loop at once, a put would cost half as much again with 64 callers in the same
//     process. If it woke the goroutine of the loop, the same would hold with 8 callers of the Go
//     client.
//   - A drain does not touch the records of all its inputs first, so that the processor's cache misses would overlap. With
//     a million cached keys in a node and 25 inputs, that saves 0.6 µs of a read and 0.8 µs of a write: 2 % of a request.
//   - A node whose disk hangs stops serving and waits: see watchedEngine. If it ended its process instead, a short failure
//     of shared storage would end all nodes, and programs that embed one.
//   - The message to the last owner does not wait for others. Waiting up to 5 ms saves a tenth of
//     the CPU time with one caller, but makes no put faster.
package runtime
