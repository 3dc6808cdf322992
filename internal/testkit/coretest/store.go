// Package coretest has what tests of the state machines share: a store and a disk in memory, a cluster in virtual time,
// scenarios, and the status of a cluster.
package coretest

import (
	"fmt"
	"maps"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Store implements kvstore.Store with a map. It is not safe for concurrent use.
type Store struct {
	pairs   map[string][]byte
	sorted  []string // the keys of pairs, and perhaps deleted ones; nil: Scan must sort them again
	damaged map[string]bool
	Broken  error // if set, the error of every read
}

// NewStore returns an empty store.
func NewStore() *Store { return &Store{pairs: make(map[string][]byte)} }

// Commit applies a batch.
func (s *Store) Commit(batch []kvstore.Write) {
	for _, w := range batch {
		delete(s.damaged, string(w.Key))
		if w.Delete {
			delete(s.pairs, string(w.Key))
		} else {
			s.pairs[string(w.Key)], s.sorted = w.Value, nil
		}
	}
}

// Damage makes the record of a key unreadable until it is written again.
func (s *Store) Damage(key []byte) {
	if s.damaged == nil {
		s.damaged = make(map[string]bool)
	}
	delete(s.pairs, string(key))
	s.damaged[string(key)] = true
}

// Len returns the number of keys, without those of the index of rows.
func (s *Store) Len() (n int) {
	for key := range s.pairs {
		if _, _, _, isIndex := kvstore.ParseRowIndexKey([]byte(key)); !isIndex {
			n++
		}
	}
	return n
}

// Clone returns an independent copy.
func (s *Store) Clone() *Store {
	return &Store{pairs: maps.Clone(s.pairs), damaged: maps.Clone(s.damaged)}
}

// Get implements kvstore.Store.
func (s *Store) Get(key []byte) ([]byte, error) {
	if s.Broken != nil {
		return nil, s.Broken
	}
	if s.damaged[string(key)] {
		return nil, fmt.Errorf("%w by the test", kvstore.ErrDamaged)
	}
	v, ok := s.pairs[string(key)]
	if !ok {
		return nil, kvstore.ErrNotFound
	}
	return v, nil
}

// Scan implements kvstore.Store.
func (s *Store) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) ([]byte, error) {
	if s.Broken != nil {
		return nil, s.Broken
	}
	if s.sorted == nil {
		s.sorted = slices.Sorted(maps.Keys(s.pairs))
	}
	first, _ := slices.BinarySearch(s.sorted, string(from))
	keys, size := 0, 0
	for _, k := range s.sorted[first:] {
		if to != nil && k >= string(to) {
			break
		}
		if _, found := s.pairs[k]; !found {
			continue
		}
		full := keys > 0 && (keys >= limit.Keys || size >= limit.Bytes)
		if full || !f([]byte(k), s.pairs[k]) {
			return []byte(k), nil
		}
		keys++
		size += len(k) + len(s.pairs[k])
	}
	return nil, nil
}
