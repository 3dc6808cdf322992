// Package migrate moves the data of a stopped node from one storage engine to another, and
// encrypts or decrypts it. An encrypted engine is an engine of its own, with its own folder.
//
// It copies all keys and values without interpreting them, and keeps the identity of
// the data directory. So the node that starts with the new engine has the same place in
// its cluster, the same acknowledged writes and the same hints.
//
// # Steps
//
//   - Count: read all data of the old engine, count it and compute its hash. If a part of
//     it is damaged, or if the disk has no space for the copy, the migration ends here.
//   - Copy: compare both engines, and write the differences to the new one. No position is
//     stored. After an interruption, data that is already copied is equal and is skipped,
//     and data that has changed is copied again. So the node may run in between.
//   - Verify: open the copy again, and compare both engines. There must be no difference,
//     and the count and the hash must be those of the first step.
//   - Rename: a new identity file gives the data to the new engine. The old engine's files
//     are removed, or kept under another name.
//
// The first three are calls of one function, compare. The data directory is locked all the
// time, so nobody can write between the comparison and the rename. Until the rename, the old
// engine has all data, and a node can start with it. Package storage has the details:
// Offline and Migration.
//
// # Memory
//
// The sizes of batches are limited (limits.go). The engines need additional
// memory for their caches and buffers.
//
// # Decisions
//
// A stored position would be wrong after the node has run. If the node refused to start instead,
// one interrupted command would keep it down. The copy keeps the instance ID, or peers would see a
// lost disk.
package migrate
