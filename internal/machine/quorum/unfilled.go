package quorum

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// An owner that is not filled may lack writes that its earlier disk has acknowledged (contributing/design.md, "New disks"). Its
// vote on a write counts, and its answer to a read is merged. But only N−W+1 filled owners are certain to have each
// acknowledged write.

// surplus returns how many answers from owners in l do not count for a quorum of size need. Of such a quorum, N−W+1 answers
// must come from filled owners, and only the rest may come from others.
func (q *Quorum) surplus(l *ring.Layout, need int) int {
	unfilled := 0
	for _, n := range l.Owners(q.Partition) {
		if owner := q.owner(n); owner.State == Done && owner.Unfilled {
			unfilled++
		}
	}
	if unfilled == 0 || !q.Cluster.AnswersReads(l) {
		return 0
	}
	return max(0, unfilled-max(0, need-l.Overlap(q.W)))
}

// FilledAnswers returns how many filled owners in l have answered.
func (q *Quorum) FilledAnswers(l *ring.Layout) (n int) {
	for _, node := range l.Owners(q.Partition) {
		if owner := q.owner(node); owner.State == Done && !owner.Unfilled {
			n++
		}
	}
	return n
}

// readSurplus returns the surplus of a read, and 0 for other kinds of votes.
func (q *Quorum) readSurplus(l *ring.Layout) int {
	if q.Kind != Read {
		return 0
	}

	// An owner with a new disk may lack a write that its earlier disk has acknowledged. If its answer counted like any
	// other, the read could miss that write.
	return q.surplus(l, q.Need(l))
}

// discount takes the surplus of answers out of the yes votes of a read. In a strict quorum they are no votes. In a
// sloppy one they count as those of fallbacks, when no other owner is left to ask.
func (q *Quorum) discount(l *ring.Layout, t *Tally) {
	surplus := q.readSurplus(l)
	t.Yes -= surplus
	switch {
	case surplus == 0:
	case !q.Sloppy:
		t.No += surplus
	case !q.awaitsOwner(l):
		t.Unfilled = min(surplus, t.Missing())
		t.Yes, t.Fallbacks = t.Yes+t.Unfilled, t.Fallbacks+t.Unfilled
	}
}

// awaitsOwner reports whether an owner in l may still answer.
func (q *Quorum) awaitsOwner(l *ring.Layout) bool {
	return slices.ContainsFunc(l.Owners(q.Partition), q.mayAnswer)
}
