// Package badger is an engine that uses dgraph's badger, a log-structured merge tree.
// Values of valueThreshold or more bytes are in a separate value log, so that
// compactions do not copy them.
//
// Package grouped makes commits visible at once, and applies all batches together that
// arrive during a transaction. The engine chooses the timestamps of transactions itself
// (badger's managed mode). Otherwise readers would have to wait for the current
// transaction.
//
// # Errors that badger only logs
//
// badger does not return all errors. If it cannot sync its value log, read a value or
// flush a memtable, it only logs an error. So each error in badger's log stops the
// engine, and a result of badger is valid only if nothing was logged. After such an
// error, Close waits for badger. The exception is a memtable that badger repeatedly
// tries to flush, because this may never end. Then badger's goroutines and its lock on
// the folder stay until the process ends.
//
// If badger cannot open a store, it leaves two idle goroutines behind.
//
// badger treats an invalid record as the end of its log or manifest. So the engine records the timestamp of each transaction
// (package synced), and Open verifies that none is missing before badger changes a file (start.go).
//
// If a block of a table has a wrong checksum, badger skips the rest of that table and does not even log it. Only Check finds
// all such blocks, and Open those in the newest storage.StartCheckBytes.
//
// badger does not sync its folder after it has created a log. The engine does this
// before it reports data in that log as durable.
//
// # Garbage collection
//
// Replaced values stay in the value log until badger rewrites the file. The collector,
// a goroutine of the engine, starts this every gcInterval for all files with at least
// half garbage. badger learns from its compactions what is garbage. While the disk is low on space, the
// collector starts these compactions itself (reclaim.go).
//
// # Deletions
//
// When badger rewrites a file of the value log, it writes the live values into the tree
// again, above newer entries of their keys. For replaced values this is harmless:
// badger compares versions, and keeps the newest entry. But badger drops a delete when
// it reaches the lowest level and no older entry is below it. It does not know that a
// rewritten value may be above it. Then the deleted key would return.
//
// So the engine does not use badger's deletes at first. It writes a tombstone, which is
// an entry without a value and with the flag tombstoneMeta. After each garbage
// collection, if at least an eighth of all entries are tombstones, the collector scans
// all keys. If a tombstone is the only entry of its key in all levels, there is no
// value that could return. Only then the engine deletes the key in badger, and
// compactions remove it. Until then a tombstone needs the space of its key and a few
// bytes.
//
// # Limits
//
// A batch must fit into one transaction, which may use a part of a memtable: up to 9.6
// MiB of keys and small values, in about 100,000 writes. Values of valueThreshold or
// more bytes count as twelve bytes, so sets of 32 MiB fit easily. A batch that is too
// large stops the engine. Nodes do not create such batches.
//
// # The file system
//
// badger maps its files into memory and writes through the mapping. So Open refuses any
// file system except vfs.OS, and tests kill processes instead of simulating failures.
// If the disk is full when the system needs a block for a mapped page, the process ends
// with a fault that cannot be caught. To prevent this, the engine does not open and
// applies no transaction if less than minFree is free, and it does not collect garbage
// if a rewritten file would not fit. minFree covers the tables that badger writes in
// the background. The fault can still happen if other programs fill the disk at that
// moment.
//
// badger preallocates its logs. Stats counts the disk blocks that they really use, if
// the system reports them.
package badger
