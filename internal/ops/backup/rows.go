package backup

import (
	"slices"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// rowDatabase stands in place of the database of a row. A row has the bytes that it has in its cluster, and the node that
// restores it gives it those of its own.
const rowDatabase = 0x7f

// HasRows reports whether a block names rows, which need a newer format than all other keys.
func (b *Block) HasRows() bool {
	return b.Through.Key.IsRow() || slices.ContainsFunc(b.Records, func(r Record) bool { return r.Key.IsRow() })
}

// StoresRows reports whether a program that sends this FormatHeader can store rows.
func StoresRows(format string) bool {
	n, _ := strconv.Atoi(format) // 0 without the header
	return n >= formatRows
}

// RowOf returns a row outside of a cluster. The lengths were already checked.
func RowOf(collection, sortKey []byte) kvstore.Key {
	return kvstore.NewCollection(1, collection).Row(sortKey)
}

// ID returns bytes that only this name has, whatever cluster it is from.
func (n Name) ID() string {
	if n.Key.IsRow() {
		return string(append([]byte{rowDatabase}, RowOf(n.Key.Name(), n.Key.SortKey()).Bytes()...))
	}
	return string(append([]byte{byte(n.Database)}, n.Key.Bytes()...))
}
