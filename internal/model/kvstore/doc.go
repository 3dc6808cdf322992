// Package kvstore is what the state machines and the storage engines agree on: the interface of the ordered key-value store on a
// node's disk, and the layout of its keys.
//
// A machine reads through a [Store], and returns its changes as a batch of [Write]. The first byte of a store key says what kind
// of record it is; keys.go lists all kinds. A [Key] and a [GuardedKey] hold a client's key in that layout, so nothing converts
// them on the way to the disk. The layout is part of the format on disk (contributing/formats.md).
//
// The package knows no requests, messages or members. The engines import it instead of package core, so a change of those does not
// concern them. A byte slice in a value of this package never changes, and its memory is never reused.
package kvstore
