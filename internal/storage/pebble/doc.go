// Package pebble is the default storage engine. It uses cockroachdb/pebble, a
// log-structured merge tree with a write-ahead log.
//
// # Group commit
//
// Commits go to the log of package writeback, and reach pebble as sorted tables (log.go). Older programs would overlook that log,
// so it begins only when storage.Options.MayLog allows it.
//
// Until then, Commit gives its batch to pebble, and returns without waiting. Pebble's log
// writer syncs all batches together that arrived during the previous sync. One
// goroutine, the completer, takes the batches in commit order, waits until each is
// synced, and calls its done function. So all shards of a node share the fsyncs, and
// none of them waits for one.
//
// # Ingests
//
// A batch with kvstore.Bulk is written once, as a table of the last level (ingest.go). Through the log, a refill writes each byte
// four times.
//
// # New keys
//
// Each owner reads a key before it writes the key. A filter in memory answers these reads for new keys (keyfilter.go). It is not
// stored: after a start, gets use only the filters of the tables until a scan has built it.
//
// # Failures
//
// After an error of its log, pebble panics. After an error of its manifest, it calls
// Fatalf of its logger, which is expected to end the process. A library must not end
// the process that embeds it. So pebble never sees errors of writes and syncs. It uses
// a vfs.FailStop, which records the first failure, writes nothing after it, and reports
// success to pebble. The engine checks the FailStop before it completes a batch. After
// a failure, all completions and reads return storage.ErrFailed, and the node stops.
// The next start finds what the disk had at the moment of the failure, as after a power
// cut.
//
// Everything else that pebble reports as fatal or as a background error, such as damage
// that a compaction finds, stops the engine in the same way. Pebble repeats such work until
// Close, so the engine makes it pause (retry.go).
//
// # Starts
//
// The engine records the length and the checksum of each log and manifest when it is synced (marking.go, package synced).
// Open compares the files with this record before pebble reads them (start.go).
//
// # Damaged tables
//
// If a read, a compaction or scrubbing cannot read a table, the engine writes a note and fails
// with storage.ErrReopen. The next Open verifies the table, lets Options.Discard store the
// consequences, and excises the keys of each damaged block and its two neighbours from all
// levels. If the index, a filter or the footer is damaged, it excises all keys of the table.
// The file stays until compactions have rewritten its other parts, so scrubbing and Check
// read only the blocks that are in use.
//
// Only a wrong checksum, or a file that stays short or missing, proves damage. After any other error
// the engine excises nothing, and fails if it meets the error again.
//
// An excise also removes intact entries. So the engine first links all tables with these keys into
// the folder "kept" (kept.go). The caller can read their intact blocks (excerpt.go), and decides when
// they go.
//
// # Decisions
//
//   - The last level uses BalancedCompression, and the others FastestCompression. With zstd in all levels, it takes almost half of
//     the CPU time of writes. In BenchmarkCompression, with blocks of 16 KiB, a JSON
//     document of 1 KiB needs 261 bytes with BalancedCompression, and a get that misses the cache 38 µs of CPU time.
//     Snappy needs 437 bytes and 34 µs, and zstd at level 3 needs 267 bytes and 68 µs.
//   - While the disk has ample space, compactions use FastestCompression in the last level too (compression.go). A small store
//     rewrites that level all the time, and without cgo pebble builds a decoder of zstd for each block that it reads. Ingests
//     follow the same rule, and look at the free space after each table.
//   - The log is synced without pauses. With a WALMinSyncInterval of 500 µs, a put of a single
//     caller takes 1,560 µs instead of 405, and many callers gain nothing clear.
//   - While requests are slow, one compaction runs at a time. Without any, level 0 would grow until
//     commits wait. CompactionScheduler is experimental, and would limit nothing else.
//   - Memtables and levels do not grow with the data. With 2.4 million keys of 1 KiB and a cache of 128 MiB, memtables of
//     32 MiB, a deeper level 0 and a first level of 256 MiB make a new key cost 84 µs instead of 99, but a get 96 instead of 43.
//   - The first levels keep pebble's small tables. With 8 MiB, puts of 256 KiB are no faster.
//   - Values stay in the tables. With ValueSeparationPolicy and 600,000 keys of 1 KiB, a new key writes 3.4 to 3.7 bytes for each
//     byte instead of 5.6, but a get takes 33 to 48 µs instead of 25. It is experimental, and older programs cannot read its
//     files. A damaged block of values would belong to keys of all partitions.
//   - Gets use the filters of the last level only while many keys are missing (get.go). With them a missing key takes 6 µs
//     instead of 24, but an existing one 38 instead of 25.
package pebble
