// Package antientropy makes the replicas of a partition equal. It compares the hash trees of
// two owners, finds the keys that differ, and exchanges their sibling sets. An AntiEntropy
// has no goroutines, locks, clock or IO. Each shard has one.
//
// # Schedule
//
// Each pair of owners compares the partitions that both own, in the layout that reads use.
// For each partition, a hash selects the node of the pair that starts the exchange. So each
// partition is compared once, and both nodes do about half of the work.
//
// A shard starts one exchange at a time, with one peer, about all partitions that this node
// compares with this peer. The next one with the same peer follows within Config.Interval.
// Dirty partitions, whose replicas are known to differ, are compared first, with all other
// owners. A peer that is not alive or has an open breaker is skipped until that changes.
//
// When a member has another disk or is gone, its hints are lost, and all partitions become dirty. A
// partition that is not filled is skipped until package handoff has copied it.
//
// Package barrier can require comparisons (required.go). They begin at once, and are repeated until no key was left out.
//
// # Exchange
//
//  1. The node sends the root hashes of all partitions. The peer answers which ones differ.
//  2. For each of these partitions the nodes compare the branches of the trees, then the
//     leaves.
//  3. If both trees have cells, the node gets those of the leaves that differ. A cell in which one
//     key differs gives the offset of that key.
//  4. Both nodes list the keys at these offsets, with their hashes. Where the cells give no offset,
//     they list the cell, and without cells the leaf.
//  5. If only this node has a key, it sends its sibling set. Otherwise it reads the peer's
//     set, merges it, and sends the result if the peer lacks a part of it.
//
// Then both nodes have the same set, and the next exchange does not find a difference. When
// all pairs have compared once, and nothing was written meanwhile, all owners are equal.
//
// All messages are idempotent. They have the stamp of the sender, and a node refuses those
// with an older stamp than its own. A new stamp also ends this node's exchange. Hash trees
// include changes that are not durable yet. If a crash undoes them, the next exchange finds
// the difference.
//
// If an exchange ends early, its repairs remain. The next one compares the other partitions.
//
// # Limits
//
// An exchange holds a background slot, and does not exceed the slot's rate (package
// admission). It works on up to windowKeys keys at a time. Of the sets that it sends, only
// one at a time is large, and it reads fewer keys at a time while their sets are large. If
// other work waits for the slot, the exchange finishes its pending requests and then queues
// for a slot again. Hash trees are built in small steps, with another slot.
//
// # Saved trees
//
// Package forest keeps the hash trees in the store, with a journal of their changes. So a start loads them, also after
// a crash. A tree that has too many keys for its depth is built again, and is used meanwhile.
package antientropy
