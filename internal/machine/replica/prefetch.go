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
	return func(get func([]byte) ([]byte, error)) (keys [][]byte) {
		if err != nil {
			rows, _ = (&rowTrees{get: get, cache: new(pageCache)}).firstRows(p, &of, false, most)
		}
		for _, row := range rows {
			keys = append(keys, row.Data())
		}
		return keys
	}
}

// PrefetchFollow returns what Follow needs if it answers with a list. It leaves changes out, because most of them are in memory.
func (r *Replica) PrefetchFollow(m *core.Follow) core.Prefetch {
	if rows, lists, _ := r.rows.arrivals[r.hints.partitionAt(m.Collection.Position())].rowsFor(m); lists {
		return r.PrefetchRange(rows, core.MaxRangeRows)
	}
	return nil
}

// PrefetchPages returns what adding a row to the index needs.
func (r *Replica) PrefetchPages(row core.Key) core.Prefetch {
	name, entry := pageName{r.hints.partitionAt(row.Position()), rootPage}, entryOf(row.Data())
	cached := r.cachedTrees(func(key []byte) { _, _, name.number, _ = core.ParseRowIndexKey(key) })
	if _, _, err := cached.find(name, entry); err == nil {
		return nil
	}
	return func(get func([]byte) ([]byte, error)) [][]byte {
		_, _, _ = (&rowTrees{get: get, cache: new(pageCache)}).find(name, entry)
		return nil
	}
}
