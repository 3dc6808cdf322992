package guarded

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// A list whose client needs only the number of keys first asks the owners for their counts. If that fails, it lists the keys.

// mayCount reports whether the list should ask for counts now.
func (l *listing) mayCount() bool {
	q, v := l.request, l.m.view
	isWholePartition := q.Guarded.After.IsZero() && len(q.List.Prefix) == 0 && q.Guarded.Database != kvstore.AnyDatabase
	// While the owners change, the new ones still lack keys.
	return q.Guarded.MayCount && isWholePartition && !l.hasCounted && !v.Guard.IsChanging() && v.Agreed >= core.FormatKeyCounts
}

// askForCounts asks all owners for their counts.
func (l *listing) askForCounts(now core.Now, out *core.Out) {
	m, g := l.m, l.m.view.Guard
	l.hasCounted = true
	l.awaitsCounts = true
	question := &core.Scan{Guard: g.Name, Database: l.request.Guarded.Database, ListOptions: l.request.List.Bounded(), Counts: true}
	wait := m.ask(now, &l.ticket, &l.poll, g.Live, question, 0, 0, out)
	m.wakeAt(&l.ticket, min(now.Mono+wait, l.request.Deadline))
}

// settleCounts is settle while awaitsCounts is set.
func (l *listing) settleCounts(now core.Now, out *core.Out) {
	for i := range l.voters {
		if count, ok := l.counts[l.voters[i].node]; ok && l.isAgreed(count) {
			l.end(clientop.Result{Code: contract.CodeOK, GuardedPage: &clientop.GuardedPage{Counted: true, Keys: count.Keys, Done: true}}, out)
			return
		}
	}
	switch {
	case !l.has(awaited) || !l.majority(mayVote):
		l.scan(now, out)
	case l.majority(hasVoted):
		// One of the answers may come from an owner that has missed a write, so the others get a moment.
		l.m.wakeAt(&l.ticket, min(l.due, now.Mono+minPatience+l.m.longestTrip(l.partition)))
	}
}

// isAgreed reports whether a majority of the owners has the same keys with the same versions. Each acknowledged write is at one of
// them, and so at all of them. Equal numbers would not show that, because each owner may have missed another write.
func (l *listing) isAgreed(count core.KeyCount) bool {
	return l.majority(func(v *voter) bool {
		own, ok := l.counts[v.node]
		return ok && own == count
	})
}
