// Package share makes the limits of shards hold for a node as a whole, so that more shards neither multiply a limit nor cut it into
// useless parts.
//
// A limit that all shards use evenly is divided: see Of. A limit that one shard may need alone, for a hot or large key, is checked
// against a sum of all shards: see Totals.
package share
