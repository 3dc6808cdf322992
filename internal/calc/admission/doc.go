// Package admission decides which client requests a shard runs, and how much background
// work a node does beside them. All types are calculators: they take the time as an argument.
//
//	RequestLimiter  decides for each client request of a shard: run it, let it wait or refuse it
//	SlotLimiter     sets the number of a node's background slots and their rate by the latency of its requests
//	SlotPool        gives a shard's background slots to its machines in turn
//
// # Background slots
//
// A piece of background work holds a slot from its start until the data that it moved is
// durable or acknowledged, and until the rate of one slot covers the cost.
//
// The rate has no fixed value, unless an operator has set a limit. It grows while work waits for it, and
// falls while the mean latency of requests is higher than allowed (pacer.go). The higher of two latencies is allowed:
//
//   - an eighth of the target, or less if more than eight requests would then be in progress at a time.
//     This is the limit of a node with spare capacity.
//   - 1.5 times the mean latency at rest. This is the limit of a node that is busy or has a slow disk.
//
// A node that serves a copy keeps its own rate too: each answer says how long the peer must pause. The
// answers to repairs, delivered hints and moved keys name the rate of a slot instead. Other work that makes
// peers write gets no such answers, so its rate does not grow: removals of tombstones, guarded keys, and
// hints for fallbacks and other datacentres.
//
// While the p99 is above the target and new requests are slow too, the number of slots is halved again
// and again, down to MinSlots, and the highest rate with it. After a second in which requests were well below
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
// A key costs 2 KiB beside its bytes, or 256 bytes if it is one of many in a message, because small
// keys take time too. In a list it costs 32 bytes. With fewer slots than shards, the slots are
// slower.
//
//   - The engines lss and badger get half of the rate while they merge or collect garbage, because
//     a store that merges too slowly fills its disk.
//   - Pebble gets half of the rate to give back the space of deleted and expired values. Its other
//     compactions need no slots and have no rate, because a compaction that waits blocks writes. While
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
// # Decisions
//
//   - The rate follows the mean latency. The p99 of a short period is its slowest request, and some
//     requests wait for a step of background work at any rate. The median does not see these waits at all.
//   - A node with spare capacity may have many times its latency at rest. That latency is shorter than one
//     step of background work, so a limit relative to it keeps the work at its floor.
//   - The limit of running requests follows the fastest quarter of them. With the median or the
//     p99, one slow peer would lower it. Requests to a slow peer would fill a fixed limit. CoDel
//     does not help, because the queue is short if peers are slow.
//   - The deadline of a request decides whether it may wait. A short queue refuses a burst that an idle cluster could
//     serve. Serving the newest first would starve clients that wait for their replies. If the node
//     read less from its sockets instead, nobody would know how long requests wait there.
//   - An idle shard has a limit too. Otherwise a whole burst would reach the peers before the first request is slow.
package admission
