// Package faultfs has the file systems with which tests inject faults into storage engines:
//
//   - Disk, a disk in memory whose power can be cut: it keeps what was synced, and any
//     part of the rest (crash.go);
//   - Watch, SplitWrites and LieAboutSyncs, with which a test observes each operation, makes it
//     fail, tears a write, or skips a sync (fault.go);
//   - PageCache, which simulates the page cache of an operating system (pagecache.go).
package faultfs
