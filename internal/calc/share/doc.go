// Package share makes the limits of shards hold for a node as a whole, so that more shards neither multiply a limit nor cut it into
// useless parts.
//
// A limit that all shards use evenly is divided: see Of. A limit that one shard may need alone, for a hot or large key, is checked
// against a sum of all shards: see Totals.
//
//   - All shards together run as many requests as four would.
//   - A connection runs as many requests as in two shards, but at least one in each shard that it uses.
//   - A shard borrows the memory for indexes of large keys that the others do not use.
//   - Caches, hints, read repairs, hash trees and their journals, disk space, slices of copies and background rates are divided.
//   - Each shard has its own limits for queues, prefetched records, watches, and remembered writes and tombstones, because they grow
//     only with its load. This is why a shard needs 256 MiB.
package share
