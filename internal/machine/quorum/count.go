package quorum

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// vote is the answer of one owner to a request.
type vote uint8

const (
	pending vote = iota
	yes
	no
)

// Tally has the votes of the owners in one layout.
type Tally struct {
	// Need is the size of the quorum, and Total the number of owners.
	Need, Total int
	// Yes counts the votes that were given, and No those that cannot be given any more.
	Yes, No int
	// Fallbacks counts the yes votes of fallbacks, and the answers to a sloppy read that count as such.
	Fallbacks int
	// Unfilled counts those among Fallbacks that come from owners which are not filled.
	Unfilled int
}

// Verdict returns the state of the whole quorum, without a reduction.
func (t Tally) Verdict() Verdict {
	switch {
	case t.Yes >= t.Need:
		return Won
	case t.Total-t.No < t.Need:
		return Lost
	}
	return Undecided
}

// Missing returns how many yes votes the quorum still needs.
func (t Tally) Missing() int { return max(0, t.Need-t.Yes) }

// Result returns a result with these votes.
func (t Tally) Result(code contract.Code, outcome clientop.Outcome) clientop.Result {
	return clientop.Result{Code: code, Outcome: outcome, Acknowledged: t.Yes, Fallbacks: t.Fallbacks, Unfilled: t.Unfilled, Required: t.Need}
}

// Count counts the votes of the owners in l.
func (q *Quorum) Count(l *ring.Layout) Tally {
	owners := l.Owners(q.Partition)
	// Read and write quorums overlap only at their full sizes. With one vote less, a read of the other owners could miss
	// an acknowledged write.
	t := Tally{Need: q.Need(l), Total: len(owners)}
	for _, n := range owners {
		owner := q.owner(n)
		switch q.voteOf(l, owner) {
		case yes:
			t.Yes++
			if owner.State != Done {
				t.Fallbacks++
			}
		case no:
			t.No++
		case pending:
		}
	}
	if q.Sloppy && (t.No > 0 || t.Fallbacks > 0 || q.selfStandsIn(l)) {
		q.countSpare(l, &t)
	}
	q.discount(l, &t)
	return t
}

// voteOf returns the vote of an owner in l. It votes itself, or a fallback that has stored a hint for this owner votes
// for it. After the fallback has delivered the hint, the owner has the write too, but this is still one vote.
func (q *Quorum) voteOf(l *ring.Layout, owner Voter) vote {
	if owner.State == Done {
		return yes
	}
	if v := q.fallbackVote(l, owner.Node); v != no && q.Sloppy && q.isUnreachable(owner) {
		return v
	}
	if owner.State == Failed || owner.State == Skipped {
		return no
	}
	return pending
}

// fallbackVote returns the best vote of the fallbacks that were asked for an owner in l, or no if there are none.
func (q *Quorum) fallbackVote(l *ring.Layout, owner id.Node) vote {
	best := no
	for i := range q.Peers {
		switch p := &q.Peers[i]; {
		case p.For != owner || l.Owns(p.Node, q.Partition):
		case p.State == Done:
			return yes
		case p.State == Idle || p.State == Asked || p.State == Stale:
			best = pending
		}
	}
	return best
}

// isUnreachable reports whether an owner has failed, or is believed to be about to. Fallbacks vote for such an owner.
func (q *Quorum) isUnreachable(owner Voter) bool {
	switch owner.State {
	case Failed, Waiting, Skipped:
		return true
	case Idle, Asked:
		return owner.Missed || q.Cluster.Status(owner.Node) != core.Alive
	case Stale, Done:
	}
	return false
}

// selfStandsIn reports whether the coordinator votes for an owner in l without being one: it has written into its hints,
// or reads them, or has the key by another layout.
func (q *Quorum) selfStandsIn(l *ring.Layout) bool {
	return (q.Self.State == Done || q.Self.State == Asked) && !l.Owns(q.Self.Node, q.Partition)
}

// countSpare counts the nodes that can vote for any owner that lacks a fallback: the coordinator if it is no owner, and
// the fallbacks that may still be asked. Each of them takes back one no.
func (q *Quorum) countSpare(l *ring.Layout, t *Tally) {
	// A fallback that votes for one owner is not spare. It stores only one copy, so a second vote would let a write
	// succeed with fewer than W copies.
	lacking := len(q.lackFallback(l))
	if lacking == 0 {
		return
	}
	if q.selfStandsIn(l) {
		t.No = max(0, t.No-1)
		if q.Self.State == Done {
			t.Yes++
			t.Fallbacks++
		}
	}
	if t.No > 0 {
		t.No = max(0, t.No-q.spareFallbacks(l))
	}
}

// spareFallbacks returns how many fallbacks may still be asked in l, for the first time or again. A fallback is asked again
// after a failed call, or for another owner if its owner answers itself.
func (q *Quorum) spareFallbacks(l *ring.Layout) (n int) {
	for _, node := range q.Cluster.Fallbacks() {
		if !l.Owns(node, q.Partition) {
			n++
		}
	}
	for i := range q.Peers {
		p := &q.Peers[i]
		works := p.For != "" && p.State != Failed && !l.Owns(p.Node, q.Partition)
		if works && (p.State == Waiting || q.mayAnswer(p.For)) {
			n++
		}
	}
	return n
}

// mayAnswer reports whether an owner may still answer. One that looks dead, or has failed once, does not count.
func (q *Quorum) mayAnswer(n id.Node) bool {
	owner := q.owner(n)
	open := owner.State == Idle || owner.State == Asked || owner.State == Stale
	return open && !owner.Missed && q.Cluster.Status(n) != core.Dead
}

// lackFallback returns the owners in l that cannot be reached, and for which no peer votes.
func (q *Quorum) lackFallback(l *ring.Layout) (owners []id.Node) {
	for _, n := range l.Owners(q.Partition) {
		if owner := q.owner(n); q.isUnreachable(owner) && q.fallbackVote(l, n) == no {
			owners = append(owners, n)
		}
	}
	return owners
}

// WithoutVote returns the owners in l for which a fallback must be asked.
func (q *Quorum) WithoutVote(l *ring.Layout) []id.Node {
	owners := q.lackFallback(l)
	if len(owners) > 0 && q.selfStandsIn(l) {
		return owners[1:] // the coordinator votes for one of them
	}
	return owners
}

// Expected counts the nodes that have answered or may soon, without those whose answers do not count in l. A node that
// has failed once is not expected to answer a retry, so that it keeps no other node from being asked.
func (q *Quorum) Expected(l *ring.Layout) (n int) {
	spare := q.selfStandsIn(l) && len(q.lackFallback(l)) == 0
	if (q.Self.State == Asked || q.Self.State == Done) && !spare {
		n++
	}
	for i := range q.Peers {
		p := &q.Peers[i]
		if answers := p.State == Done || p.State == Asked && !p.Missed; answers && !q.hasOwnerReturned(p) {
			n++
		}
	}
	return n - q.readSurplus(l)
}

// hasOwnerReturned reports whether p is a fallback for an owner that can be reached again, and so must vote itself.
func (q *Quorum) hasOwnerReturned(p *Voter) bool {
	if p.For == "" {
		return false
	}
	owner := q.owner(p.For)
	return !q.isUnreachable(owner)
}
