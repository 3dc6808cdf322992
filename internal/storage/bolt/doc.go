// Package bolt is an engine that uses bbolt: one file with a B+ tree whose pages are
// copied on write. It is the simplest of all engines. It has no log, no compaction, and
// no background work except its flusher.
//
// Package grouped makes commits visible at once, and applies all batches together that
// arrive during a transaction. bbolt syncs its file twice for each transaction: first
// the changed pages, and then the meta page that points to the tree. So a crash leaves
// the tree as it was before or after a transaction. Stats counts the two syncs as one.
//
// # The file
//
// The file grows in steps (growBytes) and never shrinks. Space that deletes free is
// used again. The file is mapped into memory, and the system loads and drops its pages,
// so MemoryBytes only has the batches that wait for a transaction. Address space for
// the file is reserved in advance (mapBytes), which needs no memory. A transaction has
// to wait for readers only if the file outgrows it.
//
// # Checksums
//
// bbolt has checksums only for its two meta pages. So the engine stores a CRC-32C of
// key and value before each value. If a value or a page is damaged, the engine stops
// when it reads it. A read cannot know that a damaged page has lost a key. Only Check
// can, which verifies the links between all pages and the checksums of all pairs. Open
// does the same for storage.StartCheckBytes of the tree. If one meta page is damaged,
// bbolt uses the other, which may lack the last transaction. So the engine records the
// number of each transaction (package synced), and Open compares it. The name of the bucket has
// the format of its content (format.go). A store of another format is refused.
//
// # The file system
//
// bbolt needs files of the operating system, because it maps them. So Open refuses any
// file system except vfs.OS, and tests cannot simulate power cuts or failures. They
// kill processes instead. Errors of the system stop the engine (package grouped). bbolt
// panics on damaged pages, and reading a truncated file causes a fault. Both also stop
// the engine.
//
// # Decisions
//
//   - The engine stops at a damaged value, because a damaged page does not show which keys it had.
//     To lose only one record, as lss does, it would have to store the loss, or an old value could
//     return.
//   - Check reads the pages itself, and checks every number before it uses it. With bbolt's own
//     check, a damaged page count collects up to four billion entries, and a damaged offset ends
//     the process.
package bolt
