// Package dynamo is a leaderless, replicated key-value database, after Amazon's Dynamo (SOSP
// 2007). A [Node] runs inside your program and is a full member of a cluster, like a node of the
// dynamo program.
//
// # Nodes
//
// [NewNode] checks a [Config] and opens nothing. [Node.Start] opens the storage and listens.
// [Node.Join] makes the node a member of a cluster. [Node.Ready] waits until the cluster is
// complete. [Node.Stop] stops the node. One address serves the other nodes and all clients
// (docs/http-api.md).
//
// # Reads and writes
//
// Each key has N owners, which are nodes that store it. A write is acknowledged when W nodes have
// stored it, and a read returns when R nodes have answered. You can send a request to any node.
// Writes succeed as long as any W nodes can be reached.
//
// There is no global order of writes, so two clients can write a key without having seen each
// other's value. The database keeps both values as siblings, until a later write replaces them.
// The [Context] of a write, which comes from an earlier read or write, says what it replaces:
//
//   - With the context of a read, a write replaces all values that the read returned, and no
//     others.
//   - With a nil context, it replaces nothing, and its value becomes a sibling.
//   - With [Overwrite], it replaces all values that a quorum has stored. Use this for data
//     where the last write may win.
//
// Deletes follow the same rules. With [WithTTL] or [WithExpires], a value expires, and the key
// then reads as deleted. [Node.Keys] lists the keys of the cluster.
//
// [Node.Update] reads a key, lets your function merge and change its siblings, and writes the result with the context
// of the read. A [Session] reads its own writes and never goes back in time. [Node.GetMany], [Node.PutMany] and
// [Node.DeleteMany] run many requests at a time, and yield a result for each key, in order.
//
// # Counters, sets and maps
//
// [Node.Counter], [Node.Set] and [Node.Map] return values that many clients can change at the same time. All changes
// count, and there are no siblings.
//
// # Guarded keys
//
// [Node.Guarded] returns a linearizable key that supports compare-and-set: a majority of its owners decides each write,
// so only one of several conditional writes wins. Use it for locks and for names that must be unique (docs/guarded.md).
// [store.Guarded.Lock] takes a [Lock] that renews itself.
//
// # Nodes and clients
//
// Package client reads and writes the keys of a cluster without a node in your program. A node and a client both
// implement [Store], have the same calls for keys, and take the same options. Package [store] defines these and the
// other types that they share.
//
// # Errors
//
// Errors support errors.Is: [ErrKeyNotFound], [ErrQuorum], [ErrTimeout], [ErrOverloaded] and
// others. The error of a write has an [Outcome]. After [NotWritten], the value will never appear.
// After [Unknown], it may, and you can retry a put or delete with the same [WithIdempotencyKey].
// Do not retry an increment after Unknown, because it can count twice.
// [IsRetryable] says whether to retry a call as it is. No call takes longer than its timeout or
// its context.
//
// With three nodes and the default settings, an acknowledged write survives a power failure or the
// loss of one disk. docs/guarantees.md lists the cases in which a write can be lost.
package dynamo
