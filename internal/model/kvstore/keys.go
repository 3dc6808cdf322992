package kvstore

import (
	"bytes"
	"encoding/binary"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// The first byte of a store key tells what the record is. These bytes are part of the format on
// disk.
const (
	prefixCacheTally = 'b' // the sizes of the caches in one partition
	prefixCacheEntry = 'c' // the entry of one value in the cache index

	prefixData      = 'd' // data key: the siblings of one key
	prefixControl   = 'm' // a record of Control
	prefixTree      = 't' // the saved hash tree of one partition
	prefixJournal   = 'j' // the changes of hash trees in one batch
	prefixHint      = 'h' // hint key: the hint record of one key
	prefixHintTally = 'n' // the number and size of one partition's hints
	prefixDue       = 'e' // an entry of the due index
	prefixGuarded   = 'p' // the record of one guarded key
	prefixTenure    = 'o' // what an owner of guarded keys keeps about one partition
	prefixRows      = 'r' // a record of the index of one partition's rows
	prefixReplaced  = 'i' // the IDs of some writes that were replaced lately

	// These are derived from the records of guarded keys.
	prefixGuardedTree    = 'u'
	prefixGuardedJournal = 'v'
	prefixGuardedDue     = 'w'
)

// KeyHeaderBytes is the length of the prefix and the ring position, which precede the client's
// key in data keys and hint keys. So each partition is one range of keys, whatever the number
// of partitions.
const KeyHeaderBytes = 1 + 8

// ClientKey returns the client's key of a data key or hint key. It shares the memory.
func ClientKey(storeKey []byte) []byte { return storeKey[KeyHeaderBytes:] }

// HeaderLen returns the length of the part of a store key that no client has chosen. The rest
// is the client's key. The length depends only on the first byte and on where the key ends. So
// keys with different headers have the order of their headers.
func HeaderLen(storeKey []byte) int {
	if len(storeKey) == 0 {
		return 0
	}
	n := 1
	switch storeKey[0] {
	case prefixCacheTally:
		n = len(storeKey)
	case prefixCacheEntry:
		n = cacheEntryHeaderBytes + guardedHeaderBytes
	case prefixData, prefixHint:
		n = KeyHeaderBytes
	case prefixDue:
		n = dueHeaderBytes + KeyHeaderBytes
	case prefixGuarded:
		n = guardedHeaderBytes
	case prefixGuardedDue:
		n = dueHeaderBytes + guardedHeaderBytes
	case prefixControl, prefixTree, prefixJournal, prefixHintTally, prefixTenure, prefixRows, prefixGuardedTree, prefixGuardedJournal, prefixReplaced:
		n = len(storeKey)
	}
	return min(n, len(storeKey))
}

// DataRange returns the range [from, to) of the data keys from position first to last, both
// included.
func DataRange(first, last ring.Position) (from, to []byte) {
	return rangeStart(first), rangeEnd(last)
}

// AllData returns the range [from, to) of all data keys.
func AllData() (from, to []byte) { return []byte{prefixData}, []byte{prefixData + 1} }

// IsHintKey reports whether a store key is that of a hint record.
func IsHintKey(storeKey []byte) bool { return len(storeKey) > 0 && storeKey[0] == prefixHint }

// IsDataKey reports whether a store key is that of a key's siblings.
func IsDataKey(storeKey []byte) bool { return len(storeKey) > 0 && storeKey[0] == prefixData }

// PositionOf returns the position in the store key of an ordinary or guarded key, or in the bound of a range of them. ok is false
// for all other store keys.
func PositionOf(storeKey []byte) (at ring.Position, ok bool) {
	if len(storeKey) < 1+8 || storeKey[0] != prefixData && storeKey[0] != prefixGuarded {
		return 0, false
	}
	return DataPosition(storeKey), true
}

// HintRange returns the range [from, to) of the hint keys from position first to last, both
// included.
func HintRange(first, last ring.Position) (from, to []byte) {
	from, to = DataRange(first, last)
	from[0] = prefixHint
	to[0] += prefixHint - prefixData // after the last position, to[0] is prefixData+1
	return from, to
}

// AllHints returns the range [from, to) of all hint keys.
func AllHints() (from, to []byte) { return []byte{prefixHint}, []byte{prefixHint + 1} }

// HintTallyKey returns the store key of the hint tally of a partition.
func HintTallyKey(p ring.Partition) []byte {
	return binary.BigEndian.AppendUint32([]byte{prefixHintTally}, uint32(p))
}

// TallyPartition returns the partition of a hint tally's store key.
func TallyPartition(storeKey []byte) ring.Partition {
	return ring.Partition(binary.BigEndian.Uint32(storeKey[1:]))
}

// AllHintTallies returns the range [from, to) of all hint tallies.
func AllHintTallies() (from, to []byte) {
	return []byte{prefixHintTally}, []byte{prefixHintTally + 1}
}

func rangeStart(p ring.Position) []byte {
	b := make([]byte, KeyHeaderBytes)
	b[0] = prefixData
	binary.BigEndian.PutUint64(b[1:], uint64(p))
	return b
}

func rangeEnd(last ring.Position) []byte {
	if last == ^ring.Position(0) {
		return []byte{prefixData + 1}
	}
	return rangeStart(last + 1)
}

// IsTallyKey reports whether a store key is that of a hint tally.
func IsTallyKey(storeKey []byte) bool {
	return len(storeKey) == 1+4 && storeKey[0] == prefixHintTally
}

// pullRecords is the beginning of the names of control records that the shards write: one for each partition that
// this node copies or has copied.
const pullRecords = "pull-"

// PullKey returns the store key of the record that says how far a partition is copied.
func PullKey(p ring.Partition) []byte { return ControlKey(pullRecords + strconv.Itoa(int(p))) }

// IsPullKey reports whether a store key is one of PullKey.
func IsPullKey(storeKey []byte) bool { return bytes.HasPrefix(storeKey, ControlKey(pullRecords)) }

const releaseRecords = "released-"

// ReleaseKey returns the store key of the record that lists the members which a partition's removal rounds need not ask. It has a
// hash of 8 bytes for each of them.
func ReleaseKey(p ring.Partition) []byte { return ControlKey(releaseRecords + strconv.Itoa(int(p))) }

// IsReleaseKey reports whether a store key is one of ReleaseKey.
func IsReleaseKey(storeKey []byte) bool { return bytes.HasPrefix(storeKey, ControlKey(releaseRecords)) }

// ControlName returns the name of Control's record at a store key. ok is false for other keys.
func ControlName(storeKey []byte) (name string, ok bool) {
	if !IsControlKey(storeKey) {
		return "", false
	}
	return string(storeKey[1:]), true
}

// IsControlKey reports whether a store key is that of a record of Control.
func IsControlKey(storeKey []byte) bool { return len(storeKey) > 0 && storeKey[0] == prefixControl }

// ControlKey returns the store key of Control's record with this name.
func ControlKey(name string) []byte { return append([]byte{prefixControl}, name...) }

// DataPosition returns the ring position of a data key.
func DataPosition(dataKey []byte) ring.Position {
	return ring.Position(binary.BigEndian.Uint64(dataKey[1:]))
}

// AllControl returns the range [from, to) of all records of Control.
func AllControl() (from, to []byte) { return []byte{prefixControl}, []byte{prefixControl + 1} }
