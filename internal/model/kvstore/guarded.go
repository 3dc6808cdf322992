package kvstore

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// GuardedKey is a client's key in a database of guarded keys, in the format of a store key. It has the same position in
// all databases. The zero GuardedKey stands for no key.
type GuardedKey struct{ data []byte }

// NewGuardedKey returns a key in a database from 1 to MaxDatabase.
func NewGuardedKey(database Database, key Key) GuardedKey {
	b := make([]byte, guardedHeaderBytes, guardedHeaderBytes+key.Len())
	copy(b, key.data[:KeyHeaderBytes])
	b[0], b[KeyHeaderBytes] = prefixGuarded, byte(database)
	return GuardedKey{append(b, key.Bytes()...)}
}

// ParseGuardedKey checks a database and the length of a client's key. It copies the bytes.
func ParseGuardedKey(database uint64, client []byte) (GuardedKey, error) {
	if database < 1 || database > MaxDatabase {
		return GuardedKey{}, fmt.Errorf("the database is %d; guarded keys are in 1 to %d", database, MaxDatabase)
	}
	if err := checkKeyLength(len(client)); err != nil {
		return GuardedKey{}, err
	}
	b := make([]byte, guardedHeaderBytes, guardedHeaderBytes+len(client))
	b[0], b[KeyHeaderBytes] = prefixGuarded, byte(database)
	binary.BigEndian.PutUint64(b[1:], uint64(ring.Hash(client)))
	return GuardedKey{append(b, client...)}, nil
}

// GuardedKeyAt returns the GuardedKey of a store key for which IsGuardedKey holds. It shares its memory.
func GuardedKeyAt(storeKey []byte) GuardedKey { return GuardedKey{storeKey} }

// IsZero reports whether k is no key.
func (k GuardedKey) IsZero() bool { return k.data == nil }

// Database returns the database, or 0 for the zero key.
func (k GuardedKey) Database() Database {
	if k.data == nil {
		return 0
	}
	return Database(k.data[KeyHeaderBytes])
}

// Bytes returns the client's key, or nil for the zero key.
func (k GuardedKey) Bytes() []byte {
	if k.data == nil {
		return nil
	}
	return k.data[guardedHeaderBytes:]
}

// Position returns the ring position of the key.
func (k GuardedKey) Position() ring.Position { return DataPosition(k.data) }

// Compare orders keys like the store: by position, database and bytes.
func (k GuardedKey) Compare(o GuardedKey) int { return bytes.Compare(k.data, o.data) }

// Data returns the store key. It must not be changed.
func (k GuardedKey) Data() []byte { return k.data }

// String returns the database and the client's key, for traces.
func (k GuardedKey) String() string { return fmt.Sprintf("%d/%s", k.Database(), k.Bytes()) }

// guardedHeaderBytes is the length of the prefix, the position and the database.
const guardedHeaderBytes = KeyHeaderBytes + 1

// IsGuardedKey reports whether a store key is that of a guarded key's record.
func IsGuardedKey(storeKey []byte) bool {
	return len(storeKey) > guardedHeaderBytes && len(storeKey) <= guardedHeaderBytes+id.MaxKeyBytes && storeKey[0] == prefixGuarded
}

// GuardedRange returns the range [from, to) of the records of guarded keys from position first to last, both included.
func GuardedRange(first, last ring.Position) (from, to []byte) {
	from, to = DataRange(first, last)
	from[0] = prefixGuarded
	to[0] += prefixGuarded - prefixData // after the last position, to[0] is prefixData+1
	return from, to
}

// TenureKey returns the store key of what an owner of guarded keys keeps about a partition.
func TenureKey(p ring.Partition) []byte {
	return binary.BigEndian.AppendUint32([]byte{prefixTenure}, uint32(p))
}

// IsTenureKey reports whether a store key is a TenureKey.
func IsTenureKey(storeKey []byte) bool { return len(storeKey) == 1+4 && storeKey[0] == prefixTenure }

// AllGuarded returns the range [from, to) of the records of guarded keys and of their partitions.
func AllGuarded() (from, to []byte) { return []byte{prefixTenure}, []byte{prefixGuarded + 1} }
