// Package writeback is the write-ahead log in front of pebble. A commit is appended to the log, and enters a sorted table in
// memory, which keeps only the latest write of each key. A full table is written back: pebble ingests it in one atomic step. So
// repeated changes of a key cost one write of pebble, and no commit passes through its log or its memtables.
//
// Each table has one segment of the log. There are at most two: the active one, and the sealed one that is being written back.
// Commits wait while both are full.
//
// If a value continues one that the active segment has (kvstore.Write.Kept), only the new bytes are logged. So a segment never depends on
// another one, or on pebble.
//
// # Crashes
//
// A sealed segment is synced, then written back, and then retired by a change of the file WAL. A start replays the segments that
// are not retired. It may replay one that pebble has already. That is harmless as long as pebble has no later write of these keys
// which the log lacks. So whoever writes a key of the log to pebble directly calls Log.Settle first.
//
// # Files
//
//	0.wal, 1.wal   the segments with even and odd numbers: 64 unused bytes, and then the frames of package logframe
//	WAL            "dynamo wal 1" and a newline, the number of the first segment that is not retired (4 bytes),
//	               a random number (8), and the CRC-32C of all this (4), in little-endian order
//
// The salt of a segment is the sum of the random number and its own number. The marks in SYNCED have the number of the segment
// in their upper 32 bits, and the offset in the lower ones.
//
// # Decisions
//
//   - The table consists of B-trees. A hash table would need sorting for each scan, and expiry scans all the time.
//   - Each B-tree has a range of keys, a stripe, with its own lock. Inserts take a tenth of the CPU time of a write, so under one lock
//     they would limit a node to ten cores. A log for each shard would need more syncs, and another format.
//   - The log uses the page cache and fdatasync. Direct IO saves 3 % of the CPU time of a write, and not all file systems have it.
//   - A start replays into an ordinary batch of pebble. An ingest reads the tables that it overlaps, which may be damaged.
package writeback
