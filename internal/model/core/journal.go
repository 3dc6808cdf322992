package core

import (
	"cmp"
	"encoding/binary"
)

// JournalKey names a record in the journal of a shard's hash trees. Package replica has its value.
type JournalKey struct {
	Shards, Shard int
	Half          int // 0 or 1
	Record        uint32
}

const journalKeyBytes = 1 + 2 + 2 + 1 + 4

// Bytes returns the store key.
func (k JournalKey) Bytes() []byte {
	b := append(make([]byte, 0, journalKeyBytes), prefixJournal)
	b = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(b, uint16(k.Shards)), uint16(k.Shard))
	return binary.BigEndian.AppendUint32(append(b, byte(k.Half)), k.Record)
}

// Compare orders keys like the store.
func (k JournalKey) Compare(o JournalKey) int {
	return cmp.Or(cmp.Compare(k.Shards, o.Shards), cmp.Compare(k.Shard, o.Shard), cmp.Compare(k.Half, o.Half), cmp.Compare(k.Record, o.Record))
}

// ParseJournalKey is the inverse of JournalKey.Bytes. ok is false for other store keys.
func ParseJournalKey(b []byte) (k JournalKey, ok bool) {
	if len(b) != journalKeyBytes || b[0] != prefixJournal {
		return k, false
	}
	return JournalKey{int(binary.BigEndian.Uint16(b[1:])), int(binary.BigEndian.Uint16(b[3:])), int(b[5]), binary.BigEndian.Uint32(b[6:])}, true
}

// JournalRange returns the range [from, to) of a shard's journal.
func JournalRange(shards, shard int) (from, to []byte) {
	return JournalKey{Shards: shards, Shard: shard}.Bytes(), JournalKey{Shards: shards, Shard: shard + 1}.Bytes()
}

// AllJournals returns the range [from, to) of all journals.
func AllJournals() (from, to []byte) { return []byte{prefixJournal}, []byte{prefixJournal + 1} }
