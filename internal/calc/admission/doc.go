// Package admission decides which client requests a shard runs, and how much background
// work a node does beside them. All types are calculators: they take the time as an argument.
//
//	RequestLimiter  decides for each client request of a shard: run it, let it wait or refuse it
//	ByteLimiter     lets work on large values wait until there is memory for it
//	Presence        says whether clients are present
//	SlotPool        gives a shard's background slots to its machines in turn
//	SlotLimiter     takes slots away while requests are slow
//
// # The share of the time
//
// While a node works for clients, its own or those of peers, each worker rests after a step of background work, in proportion to
// the time that the step took (package timeshare).
// Workers are the loops of the shards, and the engine's compactions, write-backs and merges. Without clients nobody rests.
//
// What a shard does for the background work of peers counts too. Its answers to copies and lists say how long the peer must pause.
// Those to repairs, delivered hints and moved keys name a rate instead. Other work that makes peers write gets no such answers,
// so it keeps a slot's part of UsualRate: removals of tombstones, guarded keys, and hints for fallbacks and other datacentres.
//
// # Background slots
//
// A piece of background work holds a slot from its start until the data that it moved is durable or acknowledged, and until it
// has rested. Slots have a rate in bytes only if an operator has set one, or while some are taken away.
//
// While the p99 is above the target and new requests are slow too, the number of slots is halved again
// and again, down to MinSlots, and each gets its part of UsualRate. After a second in which requests were well below
// the target, slots come back: one if the latency is near the target, and all if it is far below or
// there was no request. Fewer than MinSamples samples limit nothing.
//
// Control gives each shard an equal part of the slots, and at least one (core.Budget). Within
// a shard, slots are given in the order of the requests for them. Each holder either ends or
// reaches a point at which it can hand over its slot. A holder that has paused for its rate must
// take the slot again, or loses it. So work of every kind always continues.
//
// # Costs
//
// For a rate, a key costs 2 KiB beside its bytes, or 256 bytes if it is one of many in a message, because small
// keys take time too. In a list it costs 32 bytes. With fewer slots than shards, the slots are
// slower.
//
//   - The engines lss and badger get half of the rate while they merge or collect garbage, because
//     a store that merges too slowly fills its disk.
//   - Pebble gets half of the rate to give back the space of deleted and expired values. Its other
//     compactions need no slots and have no rate. They rest only while the engine keeps up, so that writes do not stall. While
//     slots are taken away, only one runs at a time.
//   - Gossip needs no slot. A busy node would look dead, and its requests would move to other busy
//     nodes.
//   - A node needs no slot to answer a peer. Work with slots at both ends could wait for itself.
//
// # Client requests
//
// A shard limits its running requests long before they reach the peer timeout, because each timeout causes
// retries and more load. Work that has begun goes first. The other requests wait at the node that the client has called,
// as long as they can still be answered in time (backlog.go).
//
// Connections take turns (turns.go). That orders only the requests that wait. Those that run fill the queues of the peers and the
// batches of the disks. So while quiet connections are present, each busy one also has a window (line.go).
// Windows begin only when a shard has been crowded for longer than a burst (burst.go).
//
// # Decisions
//
//   - The budget counts time, and not bytes. A listed key and a copied one cost about the same, and a step that waits for a
//     disk blocks its shard as well as one that computes. On a busy machine steps take longer, and so do the rests.
//   - The share is fixed. A controller that follows the latency of requests needs their latency without the work, which it can only learn by stopping
//     the work, and is too late for a task of a few seconds. The latency of Go's scheduler, by which CockroachDB steers, does not
//     show that requests wait for the loop of their shard.
//   - A window follows the times of its own requests. A small fixed one would starve the callers of a shared connection if disks
//     are slow or peers far away.
//   - Whether a burst is exempt from windows depends on the shard, and not on the connection. Otherwise a program with a new connection
//     for each batch would never have one. To end the windows sooner after the last quiet request would not help beside steady light traffic.
//   - The limit of running requests follows the fastest quarter of them. With the median or the
//     p99, one slow peer would lower it. Requests to a slow peer would fill a fixed limit. CoDel
//     does not help, because the queue is short if peers are slow.
//   - The deadline of a request decides whether it may wait. A short queue refuses a burst that an idle cluster could
//     serve. Serving the newest first would starve clients that wait for their replies. If the node
//     read less from its sockets instead, nobody would know how long requests wait there.
//   - An idle shard has a limit too. Otherwise a whole burst would reach the peers before the first request is slow.
package admission
