package replica

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// This file continues prefetch.go for the work of package removal.

// recordsOfEntries returns the store keys of the records that some entries of the due index name.
func recordsOfEntries(entries [][]byte) (keys [][]byte) {
	for _, entry := range entries {
		if _, _, _, storeKey, ok := kvstore.ParseDueKey(entry); ok {
			keys = append(keys, storeKey)
		}
	}
	return keys
}

// PrefetchDue returns what DueEntries needs, and DueSet for each of these entries.
func (*Replica) PrefetchDue(from, to []byte, limit kvstore.Limit) core.Prefetch {
	return func(store core.Reader) {
		store.GetAll(recordsOfEntries(scanRanges(store, []kvstore.KeyRange{{From: from, To: to}}, limit)), 2*limit.Bytes)
	}
}

// duePartition returns the partition at an index of dueIndex.expiries.
func (r *Replica) duePartition(i int) ring.Partition {
	return ring.Partition(i*r.config.Shards + r.config.Shard)
}

// PrefetchExpired returns what DropExpired needs.
func (r *Replica) PrefetchExpired(until int64, limit kvstore.Limit) core.Prefetch {
	expiries := r.due.expiries
	var order []int
	for i, at := range expiries {
		if at <= until {
			order = append(order, i)
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(expiries[a], expiries[b]) })
	var expired, later []kvstore.KeyRange
	for _, i := range order[:min(len(order), maxDueScans)] {
		from, to := kvstore.DueRange(r.duePartition(i), kvstore.DueDrop, expiries[i], until)
		_, end := kvstore.DueRange(r.duePartition(i), kvstore.DueDrop, 0, never-1)
		expired = append(expired, kvstore.KeyRange{From: from, To: to})
		later = append(later, kvstore.KeyRange{From: to, To: end})
	}
	return func(store core.Reader) {
		var keys [][]byte
		for i := 0; i < len(expired) && len(keys) < limit.Keys; i++ {
			entries := scanRanges(store, expired[i:i+1], kvstore.Limit{Keys: limit.Keys - len(keys), Bytes: limit.Bytes})
			if len(entries) <= 1 { // as in scanExpiries
				scanRanges(store, later[i:i+1], kvstore.Limit{Keys: 1, Bytes: limit.Bytes})
			}
			keys = append(keys, recordsOfEntries(entries)...)
		}
		store.GetAll(keys, 2*limit.Bytes)
	}
}

// PrefetchExpiredRows returns what DropExpiredRows needs. It is nil if that is done.
func (r *Replica) PrefetchExpiredRows(until int64, limit kvstore.Limit) core.Prefetch {
	for i := r.due.rowsIn; i < len(r.due.expiries); i++ {
		from, to := r.expiredRowsRange(i, until)
		if from == nil {
			continue
		}
		return func(store core.Reader) {
			entries := scanRanges(store, []kvstore.KeyRange{{From: from, To: to}}, kvstore.Limit{Keys: skippedPerRow * limit.Keys, Bytes: limit.Bytes})
			rows := slices.DeleteFunc(recordsOfEntries(entries), func(key []byte) bool { return !kvstore.IsRowRecord(key) })
			store.GetAll(rows[:min(len(rows), limit.Keys)], 2*limit.Bytes)
		}
	}
	return nil
}

// PrefetchBuildDue returns what BuildDue needs.
func (r *Replica) PrefetchBuildDue(limit kvstore.Limit) core.Prefetch {
	var marks [][]byte
	for _, p := range r.due.toIndex[:min(len(r.due.toIndex), maxDueScans)] {
		marks = append(marks, kvstore.DueKey(p, kvstore.DueMark, 0, nil))
	}
	limit.Keys *= maxDueScans
	limit.Bytes *= 2 // its last scan begins just below the limit
	return core.PrefetchKeys(marks...).Then(r.prefetchRest(r.due.toIndex[0], r.due.cursor, limit))
}

// PrefetchBuildRows returns what BuildRows needs.
func (r *Replica) PrefetchBuildRows(limit kvstore.Limit) core.Prefetch {
	return r.prefetchRest(r.rows.toBuild[0], r.rows.cursor, limit)
}

// prefetchRest returns a scan of a partition's replicas or hints from a cursor, which is nil at the beginning.
func (r *Replica) prefetchRest(p ring.Partition, cursor []byte, limit kvstore.Limit) core.Prefetch {
	from, to := kvstore.DataRange(r.hints.span(p))
	if kvstore.IsHintKey(cursor) {
		_, to = kvstore.HintRange(r.hints.span(p))
	}
	if cursor != nil {
		from = cursor
	}
	return core.PrefetchScan(from, to, limit)
}
