package types

import (
	"iter"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Replace returns the writes that a put or delete of a whole value consists of. set is what the key has, and
// context covers what the write replaces. If there are counters among that, the writes keep which of their shares
// were seen. counts belong to the context.
func Replace(set version.Siblings, context version.Clock, counts version.Counts, w version.Write) []version.Write {
	var counters []part
	for p := range replacedCounters(set, context) {
		counters = append(counters, p)
	}
	// The set lacks the share that the client has read if its node has counted again, or if this node has missed it. Without the
	// client's amount, all that this share has ever counted would survive the write.
	counters = withCounts(counters, counts)
	writes := append(make([]version.Write, 0, 1+len(counters)), w)
	for _, p := range counters {
		switch {
		case len(p.seen) == 0:
		case p.typ == Value && w.Kind == version.Value:
			p.hasText, p.text = !w.Tombstone, w.Data
			writes[0].Kind, writes[0].Data = version.Count, p.encode()
		default:
			writes = append(writes, version.Write{ID: w.ID, Timestamp: w.Timestamp, Tombstone: true, Kind: version.Count, Data: p.encode()})
		}
	}
	return slices.Clip(writes)
}

// replacedCounters yields each counter that context covers, with the amounts that replacing it must keep, and whether it has shares.
func replacedCounters(set version.Siblings, context version.Clock) iter.Seq2[part, bool] {
	return func(yield func(part, bool) bool) {
		counters, next := countersOf(set, context)
		var t tally // one for all counters, so that its memory is used again
		for _, first := range counters {
			t.live, t.seen = t.live[:0], t.seen[:0]
			for i := first; i >= 0; i = next[i] {
				p := partOf(&set.Versions[i])
				if t.seen = append(t.seen, p.seen...); p.counts {
					t.live = append(t.live, p.share)
				}
			}
			v := &set.Versions[first]
			p := part{typ: headOf(v).typ, field: nameOf(v), seen: t.replaced(set.Clock)}
			if len(p.seen) > 0 && !yield(p, len(t.live) > 0) {
				return
			}
		}
	}
}

// countersOf groups the counts that context covers by their type and field. Each counter is a list of indexes of
// versions: counters has the first one, and next the one that follows an index, or -1.
func countersOf(set version.Siblings, context version.Clock) (counters, next []int) {
	next = make([]int, len(set.Versions))
	var byName [MaxType + 1]map[string]int // the index in counters
	for i := range set.Versions {
		v := &set.Versions[i]
		if v.Kind != version.Count || !context.Covers(v.Dot) {
			continue
		}
		typ, name := headOf(v).typ, nameOf(v)
		if byName[typ] == nil {
			byName[typ] = make(map[string]int, min(len(set.Versions)-i, MaxFields))
		}
		if at, found := byName[typ][string(name)]; found {
			next[i], counters[at] = counters[at], i
			continue
		}
		byName[typ][string(name)] = len(counters)
		next[i], counters = -1, append(counters, i)
	}
	return counters, next
}
