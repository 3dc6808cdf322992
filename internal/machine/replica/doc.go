// Package replica stores a node's replicas and hints. It applies sibling sets that
// other nodes send, and mints versions for writes that this node coordinates. A Replica
// belongs to one shard. It has no goroutines, locks, clock or IO: it reads from a
// kvstore.Store and appends its writes to a core.Out. contributing/rules.md has the terms,
// and README.md the safety rules.
//
//	file                    content
//	replica.go              reads, writes and removals of replicas
//	copies.go               the replicas that a node pulls
//	repeat.go, replaced.go  writes that were executed before
//	replaced_log.go         their IDs in the store
//	hints.go                hints and markers
//	tally.go, recount.go    the totals of each partition's hints
//	trees.go                the hash trees for anti-entropy
//	due.go                  the index of records that need attention at some time
//	rows.go                 the index of rows, and ranges
//	rowtree.go, rowpage.go  the B+ trees that have their order
//	arrivals.go             the order of their changes, for watchers
//	space.go                the limit of the storage space
//	damaged.go, carry.go    lost records, and disks that are old copies
//	overlay.go, cache.go    the store with the writes that are not durable yet
//	packed.go               the records that the cache has evicted, in little memory
//	large.go, indexes.go    large sets and maps, which are changed in place
//	record.go, owners.go    the formats on disk
//	inspect.go              stored records, for tools and status output
//
// # Dots
//
// No dot may name two versions. Each start of the process has a random number, and an
// epoch is this number with a counter. The actor that mints the versions of a key is a
// local field of its record. It is never replicated, and never derived from a clock. A
// record takes a new epoch for its next version
//
//   - if it is new,
//   - if a merge has created it,
//   - if its epoch is from an earlier start,
//   - if its own clock entry was removed, or
//   - if another node or a client has sent a higher counter of its actor. Then this
//     node's disk has lost data, which is counted as an alarm.
//
// # Hints
//
// A key has at most one hint record, with all owners that missed a write. For each
// owner the record has siblings, or only a marker, which says that this node's replica
// has the write. The record has its own actor, and the rules above apply to it too. The
// siblings are removed when the owners have durably stored exactly this set. The total
// size of all hints is limited. It is always known exactly, because each change of a
// hint also updates its partition's tally, in the same batch.
//
// # Durability
//
// Most methods that return or change data also return the number of the batch
// after which this data is durable, or 0 if it already is. An acknowledgement that
// promises durability must wait for it, and so must a read. Even an Apply that changes
// nothing may have found data that a crash would still remove (scenarios
// noop-acknowledged and lost-observed-read).
//
// # Decisions
//
//   - A saved hash tree is valid if it exists. So code outside this package that writes data
//     records must remove it too (kvstore.TreeKey). With one mark for all trees, the first write would
//     wait for a sync, and a crash would invalidate all. The journal has one record for each batch, because one
//     for each partition or leaf would double the writes.
//   - The tally costs 50 bytes for each change of a hint. A node that counted its hints at the
//     start would meanwhile exceed the limit or refuse too much.
//   - Each shard caches the records of keys in use, which saves a third of the CPU time of a get
//     from pebble. With only the engine's cache, each read searches, copies and decodes. Cached
//     records share no memory with messages, or each would keep a whole message.
//   - Evicted records stay in memory, packed. A larger cache for the engine is no substitute: keys are hashed, so it
//     keeps a whole block for each key in use, and pebble needs about 20 µs for a read even if it has all blocks.
//   - The order of rows is in pages, which are values. With sort keys in store keys, an encrypted disk could not hide them,
//     and each engine would have to scan backwards. A range pays one read for each row.
//   - Copied rows get no numbers, and reset the partition's watchers. An owner that copies has none, except in a restore.
//   - On a full disk the replica decides what is stored, because only it knows whether a record
//     shrinks. Deletes must work, since they free space. Overwrites of equal size must not, since
//     engines append. Gossip about full nodes would be seconds late.
package replica
