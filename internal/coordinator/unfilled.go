package coordinator

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/bug"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/ring"
)

// An owner that is not filled may lack writes that its earlier disk has acknowledged (docs/design.md, "New disks"). Its
// vote on a write counts, and its answer to a read is merged. But only N−W+1 filled owners are certain to have each
// acknowledged write.

// surplus returns how many answers from owners in l do not count for a quorum of size need. Of such a quorum, N−W+1 answers
// must come from filled owners, and only the rest may come from others.
func (r *request) surplus(l *ring.Layout, need int) int {
	unfilled := 0
	for _, owner := range l.Owners(r.partition) {
		if r.answeredUnfilled(owner) {
			unfilled++
		}
	}
	if unfilled == 0 || !r.c.answersReads(l) {
		return 0
	}
	return max(0, unfilled-max(0, need-l.Overlap(r.c.config.W)))
}

// readSurplus is surplus for the present task. Only reads have one.
func (r *request) readSurplus(l *ring.Layout) int {
	if !r.anyUnfilled || !r.reads || r.task == &r.repair || bug.On(bug.CountUnfilled) {
		return 0
	}
	return r.surplus(l, r.need(l))
}

// answeredUnfilled reports whether an owner has answered, and was not filled then.
func (r *request) answeredUnfilled(owner id.Node) bool {
	if owner == r.c.shard.Self {
		return r.local == done && r.localUnfilled
	}
	p := r.owner(owner)
	return p != nil && p.state == done && p.unfilled
}

// noteAnswer notes whether a peer was filled when it answered.
func (r *request) noteAnswer(p *peer, unfilled bool) {
	p.unfilled, r.anyUnfilled = unfilled, r.anyUnfilled || unfilled
}

// noteOwnAnswer notes whether this node is filled, when its replica is read or written.
func (r *request) noteOwnAnswer() {
	r.localUnfilled = !r.c.local.IsFilled(r.partition)
	r.anyUnfilled = r.anyUnfilled || r.localUnfilled
}

// answersReads reports whether a layout is the one whose owners answer reads, in this site or in another one. The
// new owners in any other layout are still copying, or have been replaced.
func (c *Coordinator) answersReads(l *ring.Layout) bool {
	return l == c.view.ReadLayout() || slices.ContainsFunc(c.view.Sites, func(s core.Site) bool { return l == s.Layouts.Reading() })
}

// discount takes the surplus of answers out of the yes votes of a read. In a strict quorum they are no votes. In a
// sloppy one they count as those of fallbacks, when no other owner is left to ask.
func (r *request) discount(l *ring.Layout, t *tally) {
	surplus := r.readSurplus(l)
	t.yes -= surplus
	switch {
	case surplus == 0:
	case !r.sloppy:
		t.no += surplus
	case !r.awaitsOwner(l):
		t.unfilled = min(surplus, t.missing())
		t.yes, t.fallbacks = t.yes+t.unfilled, t.fallbacks+t.unfilled
	}
}

// awaitsOwner reports whether an owner in l may still answer. One that looks dead, or has failed once, does not count.
func (r *request) awaitsOwner(l *ring.Layout) bool {
	return slices.ContainsFunc(l.Owners(r.partition), func(owner id.Node) bool {
		state, p := r.stateOf(owner), r.owner(owner)
		open := state == idle || state == asked || state == stale
		return open && r.c.status(owner) != core.Dead && (p == nil || !p.missed)
	})
}
