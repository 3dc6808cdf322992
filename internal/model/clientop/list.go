package clientop

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// The limits of what a node reads for one List. This takes about half a millisecond, for which the other
// requests of the shard wait.
const (
	MaxListKeys  = 512
	MaxListBytes = 128 << 10
)

// ListOptions says which sibling sets an OpList reads. Its Range names the partition, by First, and the
// key After which to continue.
type ListOptions struct {
	Prefix []byte        // of the keys; empty: all keys
	Limit  kvstore.Limit // 0 means the largest one
	Data   bool          // whether the sets have their values
	// Rows, unless it is nil, has the keys of an OpRange and their order.
	Rows *kvstore.RowRange
	// Collections asks for the last row of each collection whose name has the prefix. After is then any row of the collection
	// behind which the list continues.
	Collections bool
}

// ScanLimit returns the limit with which a scan reads a page. It skips keys without the prefix.
func (o *ListOptions) ScanLimit() kvstore.Limit {
	limit := o.Bounded().Limit
	limit.Only.Prefix = string(o.Prefix)
	if !o.Data {
		// The values are neither copied nor sent, so a small page would spend most of its time on the seek and the messages.
		limit.Borrows = true
		limit.Bytes *= shapeFactor
	}
	return limit
}

// shapeFactor is how many times as many bytes a list without data reads.
const shapeFactor = 4

// WithoutData returns the options for a list of the same keys without their data.
func (o ListOptions) WithoutData() ListOptions {
	if o.Data {
		o.Data, o.Limit.Bytes = false, max(1, o.Bounded().Limit.Bytes/shapeFactor)
	}
	return o
}

// UsesRowIndex reports whether only a node with a complete index of its rows may answer.
func (o *ListOptions) UsesRowIndex() bool {
	// Collections are found through the index too. A list from an incomplete index would lack some, and a client that
	// erases what is listed would leave their rows.
	return o.Rows != nil || o.Collections
}

// compare orders two keys as they are listed.
func (o *ListOptions) compare(a, b kvstore.Key) int {
	if o.Rows != nil {
		return o.Rows.Compare(a, b)
	}
	if o.Collections {
		return kvstore.CompareCollections(a, b)
	}
	return a.Compare(b)
}

// Bounded returns o with limits that a List may have.
func (o ListOptions) Bounded() ListOptions {
	o.Limit.Keys = min(max(1, cmp.Or(o.Limit.Keys, MaxListKeys)), MaxListKeys)
	if o.Rows != nil {
		o.Limit.Keys = min(o.Limit.Keys, MaxRangeRows)
	}
	if o.Collections {
		o.Limit.Keys = min(o.Limit.Keys, MaxListCollections)
	}
	o.Limit.Bytes = min(max(1, cmp.Or(o.Limit.Bytes, MaxListBytes)), MaxListBytes)
	return o
}

// Page is the result of an OpList. The sets are merged from the answers of a quorum, in the order of
// the store, and may have only tombstones.
type Page struct {
	Items   []Item
	Through kvstore.Key // the last key that the page covers; it need not be among the items
	Done    bool        // there are no more keys in the range
}

// Continues reports whether a page is about a partition, and goes on after a key.
func (p *Page) Continues(l *ring.Layout, partition ring.Partition, after kvstore.Key) bool {
	last := after
	for i := range p.Items {
		key := p.Items[i].Key
		if last.Compare(key) >= 0 || l.At(key.Position()) != partition {
			return false
		}
		last = key
	}
	return p.Done || p.Through.Compare(after) > 0 && p.Through.Compare(last) >= 0 && l.At(p.Through.Position()) == partition
}

// Begins reports whether a page has the first rows of a range.
func (p *Page) Begins(r *kvstore.RowRange) bool {
	for i := range p.Items {
		key := p.Items[i].Key
		if !r.Has(key) || i > 0 && r.Compare(p.Items[i-1].Key, key) >= 0 || !p.Done && r.Compare(key, p.Through) > 0 {
			return false
		}
	}
	return p.Done || r.Has(p.Through)
}

// MergePages merges the pages of two nodes. The result covers only the keys that both cover. If one of them lacks a
// key there, its node does not store the key.
func (o *ListOptions) MergePages(a, b *Page) (*Page, error) {
	out := &Page{Through: a.Through, Done: a.Done && b.Done}
	if a.Done || !b.Done && o.compare(b.Through, a.Through) < 0 {
		out.Through = b.Through
	}
	x, y := a.Items, b.Items
	if !out.Done {
		x, y = o.upTo(x, out.Through), o.upTo(y, out.Through)
	}
	out.Items = make([]Item, 0, max(len(x), len(y)))
	for len(x) > 0 && len(y) > 0 {
		switch order := o.compare(x[0].Key, y[0].Key); {
		case order < 0:
			out.Items, x = append(out.Items, x[0]), x[1:]
		case order > 0:
			out.Items, y = append(out.Items, y[0]), y[1:]
		case o.Collections && !x[0].Key.Equal(y[0].Key):
			out.Items = append(out.Items, laterRow(x[0], y[0]))
			x, y = x[1:], y[1:]
		default:
			set, err := version.Merge(x[0].Set, y[0].Set)
			if err != nil {
				return nil, err
			}
			out.Items = append(out.Items, Item{Key: x[0].Key, Set: set})
			x, y = x[1:], y[1:]
		}
	}
	out.Items = append(append(out.Items, x...), y...)
	return out, nil
}

// SetOf returns the set of a key in a page. It is empty if the page lacks the key.
func (o *ListOptions) SetOf(p *Page, key kvstore.Key) version.Siblings {
	if items := o.upTo(p.Items, key); len(items) > 0 && items[len(items)-1].Key.Equal(key) {
		return items[len(items)-1].Set
	}
	return version.Siblings{}
}

// upTo returns the items whose keys are not after last.
func (o *ListOptions) upTo(items []Item, last kvstore.Key) []Item {
	n, found := slices.BinarySearchFunc(items, last, func(it Item, key kvstore.Key) int { return o.compare(it.Key, key) })
	if found {
		n++
	}
	return items[:n]
}

// MaxRangeRows limits the rows that a node reads in one step. Each needs a read of the store.
const MaxRangeRows = 128

// Item is one key with its sibling set.
type Item struct {
	Key kvstore.Key
	Set version.Siblings
}
