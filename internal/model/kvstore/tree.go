package kvstore

import (
	"encoding/binary"

	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// TreeKind says which keys some hash trees cover. Each kind has its own saved trees and journals.
type TreeKind uint8

// The kinds of hash trees.
const (
	OrdinaryTrees TreeKind = iota
	GuardedTrees
)

// Range returns the range [from, to) of the records from position first to last, both included.
func (t TreeKind) Range(first, last ring.Position) (from, to []byte) {
	if t == GuardedTrees {
		return GuardedRange(first, last)
	}
	return DataRange(first, last)
}

// TreeKey returns the store key of the saved hash tree of a partition.
func (t TreeKind) TreeKey(p ring.Partition) []byte {
	key := TreeKey(p)
	if t == GuardedTrees {
		key[0] = prefixGuardedTree
	}
	return key
}

func (t TreeKind) journalPrefix() byte {
	if t == GuardedTrees {
		return prefixGuardedJournal
	}
	return prefixJournal
}

// TreeKey returns the store key of the saved hash tree of a partition.
func TreeKey(p ring.Partition) []byte {
	return binary.BigEndian.AppendUint32([]byte{prefixTree}, uint32(p))
}

// SavedTrees returns the range [from, to) of all saved hash trees.
func SavedTrees() (from, to []byte) { return []byte{prefixTree}, []byte{prefixTree + 1} }

// TreePartition returns the partition of a saved hash tree's store key. ok is false for other
// keys.
func TreePartition(key []byte) (p ring.Partition, ok bool) {
	if len(key) != 1+4 || key[0] != prefixTree {
		return 0, false
	}
	return ring.Partition(binary.BigEndian.Uint32(key[1:])), true
}
