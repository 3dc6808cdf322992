// Package grouped implements storage.Engine on top of a transactional library, such as
// bbolt or badger, whose transactions are durable when they return.
//
// # Group commit
//
// Commit puts its batch into an overlay in memory, so that Get and Scan find it, and
// returns. The library applies each group of batches in one synced transaction (package
// groupcommit). All batches keep their order, so a crash keeps a prefix of them.
//
// # Consistent scans
//
// Every write is in the overlay before it is in the library. It leaves the overlay only
// when it is in the library. So a copy of the overlay and a snapshot of the library,
// both taken under the lock of commits, are together the store at that moment.
//
// A scan reads all its pairs before it calls f for the first time, and closes the
// snapshot. The reason is bbolt, which cannot grow its file while there is a snapshot,
// and f may wait for a commit that needs this. So a scan needs as much memory as its
// limit allows.
//
// # Failures
//
// After the first error of the library, or after a call of Fail, the library gets no
// more writes. From then on all completions and reads return storage.ErrFailed.
//
// # Decisions
//
// Every transaction is synced: bbolt shows a write only after its sync, and badger's Sync omits the
// logs of full memtables. bbolt.DB.Batch cannot replace this package, because it waits up to 10 ms,
// may call a function twice, and keeps no order.
package grouped
