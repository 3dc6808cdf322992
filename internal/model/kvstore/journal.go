package kvstore

import (
	"cmp"
	"encoding/binary"
)

// JournalKey names a record in the journal of a shard's hash trees. Package forest has its value.
type JournalKey struct {
	Shards, Shard int
	Half          int // 0 or 1
	Record        uint32
}

const journalKeyBytes = 1 + 2 + 2 + 1 + 4

// JournalKey returns the store key of a record of a journal.
func (t TreeKind) JournalKey(k JournalKey) []byte {
	b := append(make([]byte, 0, journalKeyBytes), t.journalPrefix())
	b = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(b, uint16(k.Shards)), uint16(k.Shard))
	return binary.BigEndian.AppendUint32(append(b, byte(k.Half)), k.Record)
}

// Compare orders keys like the store.
func (k JournalKey) Compare(o JournalKey) int {
	return cmp.Or(cmp.Compare(k.Shards, o.Shards), cmp.Compare(k.Shard, o.Shard), cmp.Compare(k.Half, o.Half), cmp.Compare(k.Record, o.Record))
}

// ParseJournalKey is TreeKind.ParseJournalKey for ordinary keys.
func ParseJournalKey(b []byte) (k JournalKey, ok bool) { return OrdinaryTrees.ParseJournalKey(b) }

// ParseJournalKey is the inverse of TreeKind.JournalKey. ok is false for other store keys.
func (t TreeKind) ParseJournalKey(b []byte) (k JournalKey, ok bool) {
	if len(b) != journalKeyBytes || b[0] != t.journalPrefix() {
		return k, false
	}
	return JournalKey{int(binary.BigEndian.Uint16(b[1:])), int(binary.BigEndian.Uint16(b[3:])), int(b[5]), binary.BigEndian.Uint32(b[6:])}, true
}

// JournalRange returns the range [from, to) of a shard's journal.
func (t TreeKind) JournalRange(shards, shard int) (from, to []byte) {
	return t.JournalKey(JournalKey{Shards: shards, Shard: shard}), t.JournalKey(JournalKey{Shards: shards, Shard: shard + 1})
}

// AllJournals returns the range [from, to) of all journals for ordinary keys.
func AllJournals() (from, to []byte) { return []byte{prefixJournal}, []byte{prefixJournal + 1} }
