package kvstore

import (
	"encoding/binary"

	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// AllGuardedIndexes returns the range [from, to) of the hash trees, journals and due index of guarded keys.
func AllGuardedIndexes() (from, to []byte) {
	return []byte{prefixGuardedTree}, []byte{prefixGuardedDue + 1}
}

// AllGuardedJournals returns the part of that range with the journals.
func AllGuardedJournals() (from, to []byte) {
	return []byte{prefixGuardedJournal}, []byte{prefixGuardedJournal + 1}
}

// IsGuardedIndexKey reports whether a store key is in AllGuardedIndexes.
func IsGuardedIndexKey(storeKey []byte) bool {
	return len(storeKey) > 0 && storeKey[0] >= prefixGuardedTree && storeKey[0] <= prefixGuardedDue
}

// GuardedDueKind says why a guarded key becomes due, and by which clock. The numbers are part of the format on disk.
type GuardedDueKind byte

// The kinds. The zero value stands for a key that is never due.
const (
	GuardedDueTTL     GuardedDueKind = 1 + iota // its TTL runs out, by core.VoteClock.Run of the owner
	GuardedDueExpiry                            // it expires by the wall clock
	GuardedDueDeleted                           // it has no value, and its record can be erased, by core.VoteClock.Run
)

// GuardedDueKey returns the store key of an entry in the due index of guarded keys, which has the layout of a DueKey. With the zero key,
// it precedes all entries of that time.
func GuardedDueKey(p ring.Partition, kind GuardedDueKind, at int64, key GuardedKey) []byte {
	entry := DueKey(p, DueKind(kind), at, key.Data())
	entry[0] = prefixGuardedDue
	return entry
}

// ParseGuardedDueKey returns the partition and the key of such an entry. ok is false for other store keys.
func ParseGuardedDueKey(entry []byte) (p ring.Partition, key GuardedKey, ok bool) {
	if len(entry) < dueHeaderBytes || entry[0] != prefixGuardedDue || !IsGuardedKey(entry[dueHeaderBytes:]) {
		return 0, key, false
	}
	return ring.Partition(binary.BigEndian.Uint32(entry[1:])), GuardedKeyAt(entry[dueHeaderBytes:]), true
}
