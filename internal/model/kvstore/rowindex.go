package kvstore

import (
	"encoding/binary"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Each partition with rows has an index, which package replica keeps. It never leaves the node, and can be built again from
// the records. Its store keys have the partition, the kind and numbers. Names and sort keys are only in the values, so an
// encrypted disk hides them.

// RowIndexKind says what a record of the index of rows is. The numbers are part of the format on disk.
type RowIndexKind byte

// The kinds.
const (
	RowCount   RowIndexKind = iota // the number of the latest change
	RowHistory                     // from which numbers on watchers can continue
	RowPage                        // a page of the tree that has the order; its key has its number
	RowArrival                     // the latest change of a row; its key has the position of the collection and the number
)

// rowIndexHeadBytes is the length of a key of the index without its numbers.
const rowIndexHeadBytes = 1 + 4 + 1

// RowIndexKey returns the store key of a record of the index.
func RowIndexKey(p ring.Partition, kind RowIndexKind, numbers ...uint64) []byte {
	b := make([]byte, 0, rowIndexHeadBytes+8*len(numbers))
	b = append(binary.BigEndian.AppendUint32(append(b, prefixRows), uint32(p)), byte(kind))
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

// RowIndexRange returns the range [from, to) of a partition's index.
func RowIndexRange(p ring.Partition) (from, to []byte) {
	return RowIndexKey(p, RowCount), RowIndexKey(p+1, RowCount)
}

// ParseRowIndexKey returns the parts of a key of the index, with its last number. ok is false for other keys.
func ParseRowIndexKey(key []byte) (p ring.Partition, kind RowIndexKind, number uint64, ok bool) {
	if len(key) < rowIndexHeadBytes || key[0] != prefixRows || RowIndexKind(key[5]) > RowArrival {
		return 0, 0, 0, false
	}
	if len(key) >= rowIndexHeadBytes+8 {
		number = binary.BigEndian.Uint64(key[len(key)-8:])
	}
	return ring.Partition(binary.BigEndian.Uint32(key[1:])), RowIndexKind(key[5]), number, true
}

// reindexRecords is the beginning of the names of the marks. They are control records, because a node never discards those.
const reindexRecords = "reindex-"

// ReindexKey returns the store key of the mark which says that a partition's index must be built again. It has no value.
func ReindexKey(p ring.Partition) []byte { return ControlKey(reindexRecords + strconv.Itoa(int(p))) }

// AllReindexKeys returns the range [from, to) of these marks.
func AllReindexKeys() (from, to []byte) {
	from = ControlKey(reindexRecords)
	return from, PrefixEnd(from)
}

// ParseReindexKey is the reverse of ReindexKey. ok is false for other keys.
func ParseReindexKey(key []byte) (p ring.Partition, ok bool) {
	name, _ := ControlName(key)
	number, found := strings.CutPrefix(name, reindexRecords)
	n, err := strconv.ParseUint(number, 10, 32)
	return ring.Partition(n), found && err == nil
}
