package coordinator

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/bug"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/ring"
)

// A request has a reduced quorum if it succeeds with fewer votes than it needs, because no more nodes can be
// reached (docs/design.md, "Reduced quorums").

// least returns the votes with which the task succeeds if no more nodes can be reached; 0: it needs its
// whole quorum, as do lists and requests whose clients have chosen one.
func (r *request) least() int {
	switch o := &r.Options; {
	case r.Op == core.OpList, o.R != 0, o.W != 0, o.Quorum == core.QuorumStrict, o.Quorum == core.QuorumEach:
		return 0
	case r.reads:
		return r.c.config.MinR
	}
	return r.c.config.MinW
}

// verdict returns the state of the quorum in l. A quorum can be reduced when nobody else may vote.
func (r *request) verdict(l *ring.Layout, t tally) verdict {
	whole, least := t.verdict(), r.least()
	switch {
	case whole == won || least == 0:
		return whole
	case (r.awaitsVotes() || r.mayAsk(l)) && !bug.On(bug.ReduceAtOnce):
		return undecided
	case t.yes >= least && !r.refusedByOwner():
		return won
	}
	return whole
}

// awaitsVotes reports whether a node may soon answer, this one included. Those that look dead, or have
// already failed to answer this request, are not waited for.
func (r *request) awaitsVotes() bool {
	return r.local == asked || slices.ContainsFunc(r.peers, func(p peer) bool {
		return p.state == stale || p.state == asked && !p.missed && r.c.status(p.node) != core.Dead
	})
}

// mayAsk reports whether there is another node to ask for a vote in l: an owner, or a fallback for an owner
// that cannot be reached.
func (r *request) mayAsk(l *ring.Layout) bool {
	if r.nextNotDead() != nil {
		return true
	}
	return r.sloppy && len(r.withoutVote(l)) > 0 &&
		slices.ContainsFunc(r.findFallbacks(), func(n id.Node) bool { return !l.Owns(n, r.partition) })
}

// refusedByOwner reports whether an owner that can be reached does not do what it is asked, for example
// because its disk is full.
func (r *request) refusedByOwner() bool {
	return slices.ContainsFunc(r.peers, func(p peer) bool { return p.owner == "" && p.state == failed && !p.missed })
}
