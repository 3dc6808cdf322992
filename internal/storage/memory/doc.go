// Package memory is an engine that keeps all data in memory. It is for tests, for
// caches, and for clusters that rely on their replicas. After a restart, a node with
// this engine is like one that lost its disk.
//
// A map finds the pair of a key, so that reads and overwrites search no tree. An ordered tree (tidwall/btree) with
// copy-on-write has the same pairs, so that scans have a snapshot and do not block commits. With the tree alone, scans would
// be ten times as fast, but a put in a cluster would cost 5 % more. There is nothing to sync, so each commit completes before
// Commit returns.
//
// The memory can be limited. A batch that would exceed the limit is refused as a whole.
// That would stop a node, so only a node that does not measure its space sets this limit. The others refuse writes themselves, and
// leave enough free to delete every key; see kvstore.Write.Headroom.
package memory
