package replica

import (
	"errors"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// The functions of this file say what a step would read from the engine. They return nil if that is nothing. They ignore errors,
// because the step finds them again.

var errUncached = errors.New("a page is not in memory")

// IsCached reports whether the replica of a key is probably in memory, or is known to be missing.
func (r *Replica) IsCached(key core.Key) bool {
	return r.store.cache.has(key.Data()) || r.store.missing.has(key.Data()) || r.store.large.find(key.Data()) != nil
}

// cachedTrees returns the trees as far as they are in memory. It calls missing with the store key of a page that is not.
func (r *Replica) cachedTrees(missing func(key []byte)) *rowTrees {
	return &rowTrees{cache: r.rows.trees.cache, get: func(key []byte) ([]byte, error) {
		missing(key)
		return nil, errUncached
	}}
}

// PrefetchRange returns what a list of the first rows in a range needs.
func (r *Replica) PrefetchRange(of core.RowRange, most int) core.Prefetch {
	p := r.hints.partitionAt(of.Collection.Position())
	rows, err := r.cachedTrees(func([]byte) {}).firstRows(p, &of, false, most)
	if rows = slices.DeleteFunc(rows, func(row core.Key) bool { return r.store.cache.has(row.Data()) }); len(rows) == 0 && err == nil {
		return nil
	}
	return func(store core.Reader) {
		if err != nil {
			rows, _ = (&rowTrees{get: store.Get, cache: new(pageCache)}).firstRows(p, &of, false, most)
		}
		var keys [][]byte
		for _, row := range rows {
			keys = append(keys, row.Data())
		}
		store.GetAll(keys, core.MaxListBytes)
	}
}

// PrefetchFollow returns what Follow needs if it answers with a list. It leaves changes out, because most of them are in memory.
func (r *Replica) PrefetchFollow(m *core.Follow) core.Prefetch {
	if rows, lists, _ := r.rows.arrivals[r.hints.partitionAt(m.Collection.Position())].rowsFor(m); lists {
		return r.PrefetchRange(rows, core.MaxRangeRows)
	}
	return nil
}

// PrefetchKey returns what a read or a write of a key needs.
func (r *Replica) PrefetchKey(key core.Key, writes bool) core.Prefetch {
	if r.IsCached(key) {
		return nil
	}
	var pages core.Prefetch
	if writes && key.IsRow() {
		pages = r.prefetchPages(key)
	}
	return func(store core.Reader) {
		if _, err := store.Get(key.Data()); pages != nil && errors.Is(err, core.ErrNotFound) {
			pages(store)
		}
	}
}

// prefetchPages returns what adding a row to the index needs.
func (r *Replica) prefetchPages(row core.Key) core.Prefetch {
	name, entry := pageName{r.hints.partitionAt(row.Position()), rootPage}, entryOf(row.Data())
	cached := r.cachedTrees(func(key []byte) { _, _, name.number, _ = core.ParseRowIndexKey(key) })
	if _, _, err := cached.find(name, entry); err == nil {
		return nil
	}
	return func(store core.Reader) {
		_, _, _ = (&rowTrees{get: store.Get, cache: new(pageCache)}).find(name, entry)
	}
}
