package kvstore

import (
	"encoding/binary"

	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// The due index has an entry for each record that needs attention at some time, so that nobody must
// read all records to find these. Package replica keeps it. An entry has no value. Its store key has
// the partition, the kind, the time and the store key of the record.

// DueKind says what a record of the due index needs.
type DueKind byte

// The kinds. The numbers are part of the format on disk.
const (
	DueMark    DueKind = iota // no entry: says since when the index of the partition is complete
	DueDrop                   // a value expires at that time, and its data can be dropped
	DueExpired                // all values of the key have expired; the time is the latest expiry
	DueDeleted                // the key was deleted at that time
	DueClock                  // the clock has entries that may be removed; the time is 0
	DueHidden                 // the first life of a key that stays expires at that time; since release 0.5
	dueKinds
)

// dueHeaderBytes is the length of a due entry without the store key of its record.
const dueHeaderBytes = 1 + 4 + 1 + 8

// DueKey returns the store key of an entry. at is in Unix nanoseconds; times before 1970 count as 0.
func DueKey(p ring.Partition, kind DueKind, at int64, record []byte) []byte {
	return append(dueHeader(p, kind, uint64(max(0, at)), len(record)), record...)
}

// DueRange returns the range [from, to) of the entries of a kind with times from first to last, both
// included.
func DueRange(p ring.Partition, kind DueKind, first, last int64) (from, to []byte) {
	return DueKey(p, kind, first, nil), dueHeader(p, kind, uint64(max(-1, last)+1), 0)
}

func dueHeader(p ring.Partition, kind DueKind, at uint64, more int) []byte {
	b := make([]byte, 0, dueHeaderBytes+more)
	b = binary.BigEndian.AppendUint32(append(b, prefixDue), uint32(p))
	return binary.BigEndian.AppendUint64(append(b, byte(kind)), at)
}

// ParseDueKey returns the parts of an entry's store key. ok is false for other keys.
func ParseDueKey(key []byte) (p ring.Partition, kind DueKind, at int64, record []byte, ok bool) {
	if len(key) < dueHeaderBytes || key[0] != prefixDue || key[5] >= byte(dueKinds) {
		return 0, 0, 0, nil, false
	}
	p, at = ring.Partition(binary.BigEndian.Uint32(key[1:])), int64(binary.BigEndian.Uint64(key[6:]))
	return p, DueKind(key[5]), at, key[dueHeaderBytes:], true
}

// IsDueKey reports whether a store key is that of the due index.
func IsDueKey(key []byte) bool { return len(key) > 0 && key[0] == prefixDue }
