package kvstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// A row is a Key whose bytes have these parts:
//
//	bits      1 byte: the cluster has 1<<bits partitions
//	length    2 bytes, big endian: of the name
//	name      of the collection
//	sort key  at least one byte
//
// Its position has the highest bits from the hash of the name, so the rows of a collection share a partition. The other bits
// are those of the hash of its bytes, because removal rounds, hash trees and contexts need a position for each key. The lowest
// one is flipped. So no ordinary key has the store key of a row, whatever its bytes are. All this is part of the format on disk.
const rowHeadBytes = 1 + 2

// Collection names the rows that share a partition and are read in order. The zero Collection stands for none.
type Collection struct{ prefix string } // of the bytes of its rows

// NewCollection returns a collection of a cluster with this number of partitions. The length of the name was already checked.
func NewCollection[T string | []byte](partitions int, name T) Collection {
	head := binary.BigEndian.AppendUint16([]byte{byte(bits.TrailingZeros(uint(partitions)))}, uint16(len(name)))
	return Collection{string(head) + string(name)}
}

var errNoRow = errors.New("the bytes do not name a collection or a row")

// prefixLen returns the length of the collection at the start of b, or 0 if there is none.
func prefixLen(b []byte) int {
	if len(b) <= rowHeadBytes || int(b[0]) >= bits.Len(id.MaxPartitions) {
		return 0
	}
	name := int(binary.BigEndian.Uint16(b[1:]))
	if name < 1 || name > min(id.MaxCollectionBytes, len(b)-rowHeadBytes) {
		return 0
	}
	return rowHeadBytes + name
}

// ParseCollection is the reverse of Collection.Bytes.
func ParseCollection(b []byte) (Collection, error) {
	if n := prefixLen(b); n == 0 || n != len(b) {
		return Collection{}, errNoRow
	}
	return Collection{string(b)}, nil
}

// IsZero reports whether c is no collection.
func (c Collection) IsZero() bool { return c.prefix == "" }

// Bytes returns what the bytes of all its rows begin with.
func (c Collection) Bytes() []byte { return []byte(c.prefix) }

// Name returns the name that clients use.
func (c Collection) Name() string { return c.prefix[rowHeadBytes:] }

// Partitions returns the number of partitions of its cluster.
func (c Collection) Partitions() int { return 1 << c.prefix[0] }

// Position returns a position in its partition. Leases on the collection have it as their topic.
func (c Collection) Position() ring.Position { return ring.Hash([]byte(c.Name())) }

// Row returns the row with a sort key whose length was already checked.
func (c Collection) Row(sortKey []byte) Key {
	b := make([]byte, KeyHeaderBytes, KeyHeaderBytes+len(c.prefix)+len(sortKey))
	b = append(append(b, c.prefix...), sortKey...)
	b[0] = prefixData
	binary.BigEndian.PutUint64(b[1:], uint64(rowPosition(b[KeyHeaderBytes:], len(c.prefix))))
	return Key{b}
}

// rowPosition returns the position of a row whose sort key begins at an index of its bytes.
func rowPosition(row []byte, sortKeyAt int) ring.Position {
	low := ^ring.Position(0) >> row[0]
	return ring.Hash(row[rowHeadBytes:sortKeyAt])&^low | (ring.Hash(row)^1)&low
}

// sortKeyAt returns where the sort key begins in the bytes of a row, or 0 if b cannot be those.
func sortKeyAt(b []byte) int {
	if n := prefixLen(b); n > 0 && n < len(b) && len(b)-n <= id.MaxSortKeyBytes {
		return n
	}
	return 0
}

// ParseRow is ParseKey for the bytes of a row.
func ParseRow(b []byte) (Key, error) {
	n := sortKeyAt(b)
	if n == 0 {
		return Key{}, errNoRow
	}
	return Collection{string(b[:n])}.Row(b[n:]), nil
}

// ParseKeyOrRow returns the key whose Bytes and IsRow are given.
func ParseKeyOrRow(b []byte, isRow bool) (Key, error) {
	if isRow {
		return ParseRow(b)
	}
	return ParseKey(b)
}

// IsRowRecord reports whether a data key or hint key is that of a row. Most other keys need no hash for this.
func IsRowRecord(storeKey []byte) bool {
	b := ClientKey(storeKey)
	n := sortKeyAt(b)
	return n > 0 && DataPosition(storeKey) == rowPosition(b, n)
}

// IsRow reports whether k is a row.
func (k Key) IsRow() bool { return !k.IsZero() && IsRowRecord(k.data) }

// Collection returns the collection of a row, and none for another key.
func (k Key) Collection() Collection {
	if !k.IsRow() {
		return Collection{}
	}
	return Collection{string(k.Bytes()[:prefixLen(k.Bytes())])}
}

// SortKey returns the sort key of a key that is a row.
func (k Key) SortKey() []byte { return k.Bytes()[prefixLen(k.Bytes()):] }

// Name returns what rights and prefixes apply to: the name of a row's collection, or else the key.
func (k Key) Name() []byte {
	if b := k.Bytes(); k.IsRow() {
		return b[rowHeadBytes:prefixLen(b)]
	}
	return k.Bytes()
}

// Describe names a key or a row in a message.
func (k Key) Describe() string {
	if k.IsRow() {
		return fmt.Sprintf("the row %q of %q", k.SortKey(), k.Name())
	}
	return fmt.Sprintf("the key %q", k.Bytes())
}

// RowRange has the rows of a collection whose sort keys are in [From, To). An empty bound is none.
type RowRange struct {
	Collection Collection
	From, To   []byte
	Reverse    bool // they are read from the highest sort key down
}

// WithPrefix returns the part of r whose sort keys have a prefix.
func (r RowRange) WithPrefix(prefix []byte) RowRange {
	if bytes.Compare(r.From, prefix) < 0 {
		r.From = prefix
	}
	if end := PrefixEnd(prefix); end != nil && (len(r.To) == 0 || bytes.Compare(end, r.To) < 0) {
		r.To = end
	}
	return r
}

// Behind returns the part of r that is read after one of its sort keys.
func (r RowRange) Behind(sortKey []byte) RowRange {
	if r.Reverse {
		r.To = sortKey
	} else {
		r.From = append(bytes.Clone(sortKey), 0)
	}
	return r
}

// Has reports whether a key is a row of r.
func (r *RowRange) Has(k Key) bool {
	return k.Collection() == r.Collection && bytes.Compare(r.From, k.SortKey()) <= 0 && (len(r.To) == 0 || bytes.Compare(k.SortKey(), r.To) < 0)
}

// Compare orders two rows of r as they are read.
func (r *RowRange) Compare(a, b Key) int {
	if r.Reverse {
		a, b = b, a
	}
	return bytes.Compare(a.Bytes(), b.Bytes())
}

// CompareCollections orders two rows by their collections, as the index does. The zero Key comes first.
func CompareCollections(a, b Key) int {
	return strings.Compare(a.Collection().prefix, b.Collection().prefix)
}

// PrefixTopic returns the topic of the notices for the rows with a prefix, which may be empty.
func (c Collection) PrefixTopic(prefix []byte) ring.Position {
	return ring.Hash(append(c.Bytes(), prefix...))
}
