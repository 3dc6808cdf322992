// Package synced records how far an engine has synced its files. A log that has lost its end looks like one whose last write
// was torn by a crash. With this record, a start can tell the two apart.
//
// After each sync, the engine overwrites the file SYNCED in its folder. It syncs that file only when it stops, so a commit
// needs no second fsync. The record is a lower bound, and an old one is still true: after a power cut, and after a program
// that does not know the file has used the store. Without a valid record, a start relies on the engine's own files. So an
// operator accepts a loss by removing the file.
//
// # Format
//
// The file has 512 bytes, which a disk writes atomically. Numbers are little-endian.
//
//	16       "dynamo synced 1", newline
//	40 each  up to 12 marks, the latest one last: name, padded with zeros (28), End (8) and Sum (4)
//	         zeros
//	4        CRC-32C of all bytes above
//
// # Decisions
//
// The file is not a list of checksums that an orderly stop writes. Such a list says nothing after a kill, and an older
// program would make it wrong.
package synced
