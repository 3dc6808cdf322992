package replica

import (
	"errors"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// The functions of this file say what a step would read from the engine. They return nil if that is nothing. They ignore errors,
// because the step finds them again.

var errUncached = errors.New("a page is not in memory")

// isCached reports whether a record is probably in memory, or is known to be missing.
func (r *Replica) isCached(storeKey []byte) bool {
	return r.store.cache.has(storeKey) || r.store.missing.has(storeKey) || r.store.large.find(storeKey) != nil
}

// cachedTrees returns the trees as far as they are in memory. It calls missing with the store key of a page that is not.
func (r *Replica) cachedTrees(missing func(key []byte)) *rowTrees {
	return &rowTrees{cache: r.rows.trees.cache, get: func(key []byte) ([]byte, error) {
		missing(key)
		return nil, errUncached
	}}
}

// PrefetchRange returns what a list of the first rows in a range needs.
func (r *Replica) PrefetchRange(of kvstore.RowRange, most int) core.Prefetch {
	p := r.hints.partitionAt(of.Collection.Position())
	rows, err := r.cachedTrees(func([]byte) {}).firstRows(p, &of, false, most)
	if rows = slices.DeleteFunc(rows, func(row kvstore.Key) bool { return r.store.cache.has(row.Data()) }); len(rows) == 0 && err == nil {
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
		store.GetAll(keys, clientop.MaxListBytes)
	}
}

// PrefetchFollow returns what Follow needs if it answers with a list. It leaves changes out, because most of them are in memory.
func (r *Replica) PrefetchFollow(m *core.Follow) core.Prefetch {
	if rows, lists, _ := r.rows.arrivals[r.hints.partitionAt(m.Collection.Position())].rowsFor(m); lists {
		return r.PrefetchRange(rows, clientop.MaxRangeRows)
	}
	return nil
}

// PrefetchKey returns what a read or a write of a key needs.
func (r *Replica) PrefetchKey(key kvstore.Key, writes bool) core.Prefetch {
	if r.isCached(key.Data()) {
		return nil
	}
	var pages core.Prefetch
	if writes && key.IsRow() {
		pages = r.prefetchPages(key)
	}
	return func(store core.Reader) {
		if _, err := store.Get(key.Data()); pages != nil && errors.Is(err, kvstore.ErrNotFound) {
			pages(store)
		}
	}
}

// prefetchPages returns what adding a row to the index needs.
func (r *Replica) prefetchPages(row kvstore.Key) core.Prefetch {
	name, entry := pageName{r.hints.partitionAt(row.Position()), rootPage}, entryOf(row.Data())
	cached := r.cachedTrees(func(key []byte) { _, _, name.number, _ = kvstore.ParseRowIndexKey(key) })
	if _, _, err := cached.find(name, entry); err == nil {
		return nil
	}
	return func(store core.Reader) {
		_, _, _ = (&rowTrees{get: store.Get, cache: new(pageCache)}).find(name, entry)
	}
}

// PrefetchHint returns what a read or a write of a key's hint or marker needs.
func (r *Replica) PrefetchHint(key kvstore.Key) core.Prefetch {
	if !r.hints.mayHave(key) || r.isCached(key.Hint()) {
		return nil
	}
	return core.PrefetchKeys(key.Hint())
}

// PrefetchKeys returns what reading the replicas and hints of some keys needs, up to about a size.
func (r *Replica) PrefetchKeys(keys []kvstore.Key, maxBytes int) core.Prefetch {
	var storeKeys [][]byte
	for _, key := range keys {
		storeKeys = append(storeKeys, key.Data())
		if r.hints.mayHave(key) {
			storeKeys = append(storeKeys, key.Hint())
		}
	}
	if storeKeys = slices.DeleteFunc(storeKeys, r.isCached); len(storeKeys) == 0 {
		return nil
	}
	return func(store core.Reader) { store.GetAll(storeKeys, maxBytes) }
}

// PrefetchChunk returns what Chunk needs for a partition.
func (r *Replica) PrefetchChunk(p ring.Partition, after kvstore.Key, limit kvstore.Limit) core.Prefetch {
	from, to := kvstore.DataRange(r.hints.span(p))
	return core.PrefetchScan(kvstore.StartAfter(from, after.Data()), to, limit)
}

// PrefetchList returns what List needs for a partition.
func (r *Replica) PrefetchList(p ring.Partition, m *core.List) core.Prefetch {
	limit := m.Bounded().Limit
	switch _, hasHints := r.hints.find(p); {
	case m.Hints && (!hasHints || m.UsesRowIndex()):
		return nil
	case m.Hints:
		return r.PrefetchHints([]ring.Partition{p}, m.After, limit)
	case m.Rows != nil:
		return r.PrefetchRange(*m.Rows, limit.Keys)
	case m.Collections:
		return prefetchCollections(p, string(m.Prefix), m.After, limit)
	}
	return r.PrefetchChunk(p, m.After, m.ScanLimit())
}

// prefetchCollections returns what listCollections needs.
func prefetchCollections(p ring.Partition, prefix string, after kvstore.Key, limit kvstore.Limit) core.Prefetch {
	return func(store core.Reader) {
		search := collectionSearch{&rowTrees{get: store.Get, cache: new(pageCache)}, p, replicaEntry, prefix}
		var keys [][]byte
		row, err := search.next(after.Collection())
		for ; err == nil && !row.IsZero() && len(keys) < limit.Keys; row, err = search.next(row.Collection()) {
			keys = append(keys, row.Data())
		}
		store.GetAll(keys, limit.Bytes)
	}
}

// scanRanges returns the first keys of some ranges that share a limit.
func scanRanges(store core.Reader, ranges []kvstore.KeyRange, limit kvstore.Limit) (keys [][]byte) {
	core.ScanRanges(store, ranges, limit, func(key []byte) { keys = append(keys, key) })
	return keys
}

// PrefetchHints returns what HintChunk needs for some partitions. The first one begins at a key, unless that is zero.
func (r *Replica) PrefetchHints(partitions []ring.Partition, at kvstore.Key, limit kvstore.Limit) core.Prefetch {
	if len(partitions) == 0 {
		return nil
	}
	ranges := make([]kvstore.KeyRange, len(partitions))
	for i, p := range partitions {
		ranges[i].From, ranges[i].To = kvstore.HintRange(r.hints.span(p))
	}
	if !at.IsZero() && r.hints.partitionOf(at) == partitions[0] {
		ranges[0].From = at.Hint()
	}
	return func(store core.Reader) {
		keys := scanRanges(store, ranges, limit)
		for i, hint := range keys {
			keys[i] = kvstore.KeyAt(hint).Data() // a marker's data is in the replica
		}
		store.GetAll(keys, 2*limit.Bytes) // the step counts only the sets, which are smaller than their records
	}
}

// PrefetchBuckets returns what Bucket needs for some spans.
func (r *Replica) PrefetchBuckets(p ring.Partition, spans []merkle.Span, after kvstore.Key, limit kvstore.Limit) core.Prefetch {
	first, last := r.trees.Span(p)
	var ranges []kvstore.KeyRange
	for _, span := range spans {
		a, b := span.Positions(uint64(first), uint64(last))
		from, to := kvstore.DataRange(ring.Position(a), ring.Position(b))
		if from = kvstore.StartAfter(from, after.Data()); string(from) < string(to) {
			ranges = append(ranges, kvstore.KeyRange{From: from, To: to})
		}
	}
	return core.PrefetchRanges(ranges, limit)
}

// PrefetchTrees returns what BuildTrees needs.
func (r *Replica) PrefetchTrees(limit kvstore.Limit) core.Prefetch { return r.trees.Prefetch(limit) }

// PrefetchCopies returns what StoreCopies needs.
func (r *Replica) PrefetchCopies(copies []core.Copy) core.Prefetch {
	if len(copies) == 0 {
		return nil
	}
	end := append(slices.Clip(copies[len(copies)-1].Key.Data()), 0)
	return core.PrefetchScan(copies[0].Key.Data(), end, kvstore.Limit{Keys: maxOwnKeys, Bytes: maxOwnBytes})
}
