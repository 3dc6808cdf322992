package quorum

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Verdict is the state of a quorum. That of several quorums is the lowest of theirs.
type Verdict int8

// The states of a quorum.
const (
	Lost      Verdict = iota - 1 // The quorum cannot be met any more.
	Undecided                    // Votes that are still open decide.
	Won                          // The quorum is met.
)

// Decide returns the verdict of a request that needs a quorum in each of some layouts, and the votes in the layout that is
// furthest from its quorum.
func (q *Quorum) Decide(layouts []*ring.Layout) (all Verdict, worst Tally) {
	all = Won
	for i, l := range layouts {
		t := q.Count(l)
		if i == 0 || t.Missing() > worst.Missing() {
			worst = t
		}
		all = min(all, q.reduce(l, t))
	}
	return all, worst
}

// reduce returns the verdict in l. A quorum with a least size is met with that many votes when nobody else may vote
// (contributing/design.md, "Reduced quorums").
func (q *Quorum) reduce(l *ring.Layout, t Tally) Verdict {
	whole := t.Verdict()
	switch {
	case whole == Won || q.Least == 0:
		return whole
	case q.AwaitsVotes() || q.mayAsk(l):
		// A slow node may still vote. Without this wait, a write could be acknowledged with one copy and be lost with one
		// disk, although a second copy was possible.
		return Undecided
	case t.Yes >= q.Least && !q.isRefusedByOwner():
		return Won
	}
	return whole
}

// AwaitsVotes reports whether a node may soon answer, the coordinator included. Nobody waits for nodes that look dead, or
// have already failed to answer this request.
func (q *Quorum) AwaitsVotes() bool {
	return q.Self.State == Asked || slices.ContainsFunc(q.Peers, func(p Voter) bool {
		return p.State == Stale || p.State == Asked && !p.Missed && q.Cluster.Status(p.Node) != core.Dead
	})
}

// mayAsk reports whether there is another node to ask for a vote in l: an owner, or a fallback for an owner that cannot be
// reached.
func (q *Quorum) mayAsk(l *ring.Layout) bool {
	if slices.ContainsFunc(q.Peers, func(p Voter) bool { return p.State == Idle && q.Cluster.Status(p.Node) != core.Dead }) {
		return true
	}
	return q.Sloppy && len(q.WithoutVote(l)) > 0 &&
		slices.ContainsFunc(q.Cluster.Fallbacks(), func(n id.Node) bool { return !l.Owns(n, q.Partition) })
}

// isRefusedByOwner reports whether an owner that can be reached does not do what it is asked, for example because its
// disk is full.
func (q *Quorum) isRefusedByOwner() bool {
	return slices.ContainsFunc(q.Peers, func(p Voter) bool { return p.For == "" && p.State == Failed && !p.Missed })
}
