package sim

import (
	"bytes"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// stopQuestion is what was true when an operator asked whether a node may stop. A permission must take all of it into account.
type stopQuestion struct {
	down  map[*process]uint32 // the nodes that were down, with their latest starts
	gen   uint32              // the start of the node that wants to stop
	hints table               // its durable hints, if it was running and filled
}

// newStopQuestion records the state of the cluster for a question about p.
func (w *facts) newStopQuestion(p *process) stopQuestion {
	q := stopQuestion{down: map[*process]uint32{}, gen: p.gen}
	for _, other := range w.nodes {
		if !other.up {
			q.down[other] = other.gen
		}
	}
	if p.up && p.joined && !p.isFilling() && !p.willFill() {
		q.hints = slices.Clone(p.disk.durable().between(kvstore.AllHints()))
	}
	return q
}

// checkPermission checks that the node by may let p stop. Neither a node that has been down since before the question, nor a hint that
// p has had all that time, may be overlooked.
func (w *facts) checkPermission(q *stopQuestion, p, by *process) {
	st := by.ctl.control.Status()
	l := st.Layouts.Newest()
	if l == nil || len(st.Layouts.Live) > 1 {
		return
	}
	need := max(st.Quorums.R, st.Quorums.W)
	for partition := range ring.Partition(l.Partitions()) {
		left := 0
		for _, owner := range l.Owners(partition) {
			other := w.nodes[peerIndex(owner)]
			if gen, wasDown := q.down[other]; other != p && (!wasDown || other.up || other.gen != gen) {
				left++
			}
		}
		if l.Owns(p.id, partition) && left < need {
			w.fail("may stop", "%v lets %v stop, although only %d other owners of partition %d have run since the question", by.id, p.id, left, partition)
			return
		}
	}
	for _, hint := range q.hints {
		if !p.up || p.gen != q.gen {
			return
		}
		if value, err := p.disk.Get(hint.key); err == nil && bytes.Equal(value, hint.value) {
			w.fail("may stop", "%v lets %v stop, which has had a hint for %q since before the question", by.id, p.id, kvstore.ClientKey(hint.key))
			return
		}
	}
}
