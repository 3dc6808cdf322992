// Package vfs has the file systems that the durable engines use. Those with which tests
// inject faults are in internal/testkit/faultfs.
//
// The interface FS is that of pebble. This package adds:
//
//   - OS, the file system of the operating system (os.go);
//   - WriteFile, ReplaceFile, SyncDir and ReadFile, for small files (files.go);
//   - FailStop, which every engine uses in production: after the first failed operation
//     nothing more is written (failstop.go);
//   - ReadOnly, which refuses all changes, for checks of a store that is not open
//     (readonly.go).
package vfs
