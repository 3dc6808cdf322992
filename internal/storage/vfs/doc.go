// Package vfs has the file systems that the durable engines use, and the ones with
// which tests inject faults.
//
// The interface FS is that of pebble. It has proven itself in production, and comes
// with a file system in memory that can lose power. This package adds:
//
//   - OS, the file system of the operating system (os.go);
//   - Disk, a disk in memory whose power can be cut: it keeps what was synced, and any
//     part of the rest (crash.go);
//   - Watch and SplitWrites, with which a test observes each operation, makes it fail,
//     or tears a write (fault.go);
//   - PageCache, which simulates the page cache of an operating system (pagecache.go);
//   - WriteFile, ReplaceFile, SyncDir and ReadFile, for small files (files.go);
//   - FailStop, which every engine uses in production: after the first failed operation
//     nothing more is written (failstop.go);
//   - ReadOnly, which refuses all changes, for checks of a store that is not open
//     (readonly.go).
package vfs
