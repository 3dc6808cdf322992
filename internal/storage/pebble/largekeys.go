package pebble

import (
	"bytes"
	"slices"
	"sync"
)

// A scan of a table loads the block of the first key at or behind its start, even if that key is behind its end. Background work scans
// thousands of small ranges, and would load a large value for each of the empty ones before it. So such a value gets a table of its own,
// which the other scans skip.

const (
	// largeValueBytes is the size from which a value is large. It ends a table of a write-back in any case.
	largeValueBytes = writeBackTableBytes

	// maxLargeKeys limits the keys that are remembered for compactions. With more, the ranges between them are small anyway.
	maxLargeKeys = 1024
)

// largeKeys has the keys that have had a large value since the start. It is safe for concurrent use.
type largeKeys struct {
	mu   sync.Mutex
	keys [][]byte // sorted
}

func (l *largeKeys) add(key []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.keys) == maxLargeKeys {
		l.keys = nil
	}
	if i, found := slices.BinarySearchFunc(l.keys, key, bytes.Compare); !found {
		l.keys = slices.Insert(l.keys, i, bytes.Clone(key))
	}
}

// tableEnd returns the key before which a table must end because of a large value, or nil. first is the table's first key.
func (l *largeKeys) tableEnd(first []byte) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch i, found := slices.BinarySearchFunc(l.keys, first, bytes.Compare); {
	case found:
		return append(bytes.Clone(first), 0)
	case i < len(l.keys):
		return l.keys[i]
	}
	return nil
}
