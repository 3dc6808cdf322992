package removal

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// prefetch returns what the next Tick would read.
func (x *Expiry) prefetch(now core.Now) core.Prefetch {
	until, limit := droppableUntil(now), kvstore.Limit{Keys: dropKeys, Bytes: dropBytes}
	switch {
	case x.records.BuildsRows():
		return x.records.PrefetchBuildRows(kvstore.Limit{Keys: clientop.MaxListKeys, Bytes: clientop.MaxListBytes})
	case x.records.BuildsDue():
		return x.records.PrefetchBuildDue(limit)
	case !x.clock.MayDestroyAt(now):
	case x.records.NextExpiry() <= until:
		d := x.planDrop(until, now)
		x.prefetched = &d
		if rows := x.records.PrefetchExpiredRows(d.until, d.limit); d.rowsFirst && rows != nil {
			return rows
		}
		return x.records.PrefetchExpired(d.until, d.limit)
	}
	return nil
}

// Prefetched must be called when a prefetch has ended, because a step may have waited for it.
func (rm *Remover) Prefetched(now core.Now) { rm.schedule(now) }

// PrefetchFor returns what Serve would read for a request.
func (rm *Remover) PrefetchFor(request core.Message) core.Prefetch {
	_, _, digests := fieldsOf(request)
	keys := make([]kvstore.Key, len(digests))
	for i := range digests {
		keys[i] = digests[i].Key
	}
	return rm.local.PrefetchKeys(keys, 2*batchBytes)
}

// prefetchRound returns what advance would read: entries of the due index, or the records of the entries that it has.
func (rm *Remover) prefetchRound(r *round) core.Prefetch {
	switch {
	case r.phase == waiting, r.lives != nil:
		return nil
	case r.phase == announcing, r.phase == collecting:
		return prefetchSpans(r.spans)
	case len(r.cursor.entries) == 0:
		return prefetchSpans(r.cursor.spans)
	}
	var keys []kvstore.Key
	for ahead := r.cursor; len(ahead.entries) > 0 && len(keys) < coldBatchKeys; {
		if _, key := ahead.take(); r.includes(key, rm.hashOf(key)) {
			keys = append(keys, key)
		}
	}
	return rm.local.PrefetchKeys(keys, 2*batchBytes)
}

// prefetchSearch returns what stepSearch would read.
func (rm *Remover) prefetchSearch(now core.Now) (read core.Prefetch) {
	p, s := rm.partitions[0], rm.search
	if s == nil {
		for _, kind := range [...]kvstore.DueKind{kvstore.DueExpired, kvstore.DueDeleted} {
			overdue := spanOf(p.number, kind, 0, int64(now.Wall-rm.usualDelay()))
			read = read.Then(rm.local.PrefetchDue(overdue.from, overdue.to, kvstore.Limit{Keys: 1, Bytes: scanBytes}))
		}
		s = new(search)
	}
	if !rm.leads(p.number) {
		return read
	}
	spans := slices.Clone(s.cursor.spans)
	for kind := s.kind; kind < core.RoundKinds; kind++ {
		if kind > s.kind || s.cursor.isDone() {
			spans = append(spans, rm.dueSpans(now, p, kind)...)
		}
	}
	return read.Then(prefetchSpans(spans))
}

// prefetchSpans returns what Remover.read needs, which ends at the first span with entries.
func prefetchSpans(spans []span) core.Prefetch {
	spans = slices.DeleteFunc(slices.Clone(spans), func(s span) bool { return s.from == nil })
	if len(spans) == 0 {
		return nil
	}
	return func(store core.Reader) {
		found := false
		for i := 0; i < len(spans) && !found; i++ {
			_, _ = store.Scan(spans[i].from, spans[i].to, kvstore.Limit{Keys: scanEntries, Bytes: scanBytes}, func(_, _ []byte) bool {
				found = true
				return true
			})
		}
	}
}
