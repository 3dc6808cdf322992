package kvstore

import "errors"

// ErrNotFound is the error of Store.Get for a key that the store does not have.
var ErrNotFound = errors.New("key not found")

// ErrDamaged is the error of Store.Get for a key whose record is damaged on the disk. The store
// still works, and the key can be written again.
var ErrDamaged = errors.New("stored record is damaged")

// Store is the storage engine as a machine reads it. Reads are synchronous, and include the
// batches of this event loop that are not yet complete. A returned slice is immutable and stays
// valid.
type Store interface {
	// Get returns the value of a key. It returns ErrNotFound, an ErrDamaged, or an error of the
	// engine, which stops the node.
	Get(key []byte) ([]byte, error)
	// Scan calls f for the keys in [from, to) in order, until f returns false or the limit is
	// reached. It returns the key at which to continue, or nil at the end. It skips damaged
	// records.
	Scan(from, to []byte, limit Limit, f func(key, value []byte) bool) (next []byte, err error)
}

// EachGetter is a Store that reads neighbouring keys faster together than one by one.
type EachGetter interface {
	// GetEach calls f with what Get would return for each key, until f returns false or the engine fails. There must be a key,
	// and f must not use the store.
	GetEach(keys [][]byte, f func(i int, value []byte, err error) bool)
}

// GetEach is EachGetter.GetEach for any store. Sorted keys are the fastest.
func GetEach(s Store, keys [][]byte, f func(i int, value []byte, err error) bool) {
	if g, ok := s.(EachGetter); ok {
		g.GetEach(keys, f)
		return
	}
	for i, key := range keys {
		if value, err := s.Get(key); !f(i, value, err) {
			return
		}
	}
}

// Limit ends a scan at a number of keys or bytes, whichever is reached first. A scan returns at
// least one key if there is one.
type Limit struct {
	Keys  int
	Bytes int
	// Only lets the engine skip the records that it does not match. The scan may still pass some of them, even outdated or
	// removed ones, so the caller must use only their keys, as a position.
	Only KeyFilter
	// Borrows says that the callback keeps no part of a value, so the engine need not copy it.
	Borrows bool
}

// KeyFilter selects data records, hints and guarded records by the client's key. The zero value matches all records.
type KeyFilter struct {
	Prefix   string
	Database Database // of guarded keys, or AnyDatabase
}

// Matches reports whether the filter selects the record at a store key.
func (f KeyFilter) Matches(storeKey []byte) bool {
	if f.Database != AnyDatabase && (!IsGuardedKey(storeKey) || GuardedKeyAt(storeKey).Database() != f.Database) {
		return false
	}
	client := storeKey[HeaderLen(storeKey):]
	return len(client) >= len(f.Prefix) && string(client[:len(f.Prefix)]) == f.Prefix
}
