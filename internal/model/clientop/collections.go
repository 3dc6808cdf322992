package clientop

import (
	"bytes"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// A list of collections has one row of each: the last one that a quorum stores, which may be a tombstone. If that row exists, so
// does the collection. Otherwise only a range can tell. It is the last row because old rows are usually deleted first.

// MaxListCollections limits the collections that a node lists in one step. Each may need two reads of the disk.
const MaxListCollections = 32

// laterRow merges the last rows that two nodes have of one collection.
func laterRow(a, b Item) Item {
	// The node with the earlier row does not store the later one, so the later row is what a get from both would find.
	// Of the earlier row only one answer is known. That node may have missed its delete, and the list would show a
	// collection that is empty.
	aIsLater := bytes.Compare(a.Key.SortKey(), b.Key.SortKey()) > 0
	if aIsLater {
		return a
	}
	return b
}

// ListsCollections reports whether a page has collections of a partition that have a prefix, in order, behind that of a row.
func (p *Page) ListsCollections(l *ring.Layout, partition ring.Partition, prefix []byte, after kvstore.Key) bool {
	for i := range p.Items {
		row := p.Items[i].Key
		wanted := row.IsRow() && l.At(row.Position()) == partition && bytes.HasPrefix(row.Name(), prefix)
		if !wanted || kvstore.CompareCollections(after, row) >= 0 {
			return false
		}
		after = row
	}
	return p.Done || len(p.Items) > 0 && kvstore.CompareCollections(p.Through, after) == 0
}

// ListsCollections reports whether a request asks for a list of collections.
func (q *Request) ListsCollections() bool { return q.List != nil && q.List.Collections }
