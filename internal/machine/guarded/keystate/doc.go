// Package keystate has the part of guarded keys that needs no machine: the state that a round decides, how requests change it, and
// how owners store it. The README of package guarded has the protocol and its rules.
//
//	state.go        the value, and the outcomes of recent writes
//	transaction.go  the stamp, the hold and the receipts in a state
//	encoding.go     a state in messages and records
//	record.go       what an owner stores for a key and for a partition
//	buffer.go       a large state becomes a record without a copy
//	index.go        what the hash trees and the due index have for a record
package keystate
