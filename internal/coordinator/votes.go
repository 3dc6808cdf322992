package coordinator

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/bug"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/ring"
)

// vote is the answer of one owner to a request.
type vote uint8

const (
	pending vote = iota
	yes
	no
)

// verdict is the state of a quorum. That of several quorums is the lowest of theirs.
type verdict int8

const (
	lost      verdict = iota - 1 // the quorum cannot be met any more
	undecided                    // pending votes decide
	won
)

// tally has the votes of the owners in one layout.
type tally struct {
	need, total int // of yes votes; of owners
	yes, no     int
	fallbacks   int // yes votes that fallbacks have given
	unfilled    int // of these, those of owners that are not filled
}

func (t tally) verdict() verdict {
	switch {
	case t.yes >= t.need:
		return won
	case t.total-t.no < t.need:
		return lost
	}
	return undecided
}

// missing returns how many yes votes the quorum still needs.
func (t tally) missing() int { return max(0, t.need-t.yes) }

// result returns a result with these votes.
func (t tally) result(code core.Code, outcome core.Outcome) core.Result {
	return core.Result{Code: code, Outcome: outcome, Acknowledged: t.yes, Fallbacks: t.fallbacks, Unfilled: t.unfilled, Required: t.need}
}

// voteOf returns the vote of an owner in l, and changes nothing. Each owner has one vote. It votes itself, or a
// fallback that has stored a hint for this owner votes for it. After the fallback has delivered the hint, the owner
// has the write too, but this is still one vote.
func (r *request) voteOf(l *ring.Layout, owner id.Node) vote {
	own := r.stateOf(owner)
	if own == done {
		return yes
	}
	if v := r.fallbackVote(l, owner); v != no && r.sloppy && r.unreachable(owner) {
		return v
	}
	if own == failed || own == skipped {
		return no
	}
	return pending
}

// fallbackVote returns the best vote of the fallbacks that were asked for an owner in l; no if there are none.
func (r *request) fallbackVote(l *ring.Layout, owner id.Node) vote {
	best := no
	for i := range r.peers {
		switch p := &r.peers[i]; {
		case p.owner != owner || l.Owns(p.node, r.partition):
		case p.state == done:
			return yes
		case p.state == idle || p.state == asked || p.state == stale:
			best = pending
		}
	}
	return best
}

// count counts the votes of the owners in l.
func (r *request) count(l *ring.Layout) tally {
	owners := l.Owners(r.partition)
	t := tally{need: r.need(l), total: len(owners)}
	if r.task == &r.write && bug.On(bug.SuccessBelowW) {
		t.need--
	}
	for _, owner := range owners {
		switch r.voteOf(l, owner) {
		case yes:
			t.yes++
			if r.stateOf(owner) != done {
				t.fallbacks++
			}
		case no:
			t.no++
		case pending:
		}
	}
	if r.sloppy && (t.no > 0 || t.fallbacks > 0 || r.votesHere(l)) {
		r.countSpare(l, &t)
	}
	r.discount(l, &t)
	return t
}

// countSpare counts the nodes that can vote for any owner that lacks a fallback: this node if it is no owner, and the
// fallbacks that may still be asked. Each of them takes back one no.
func (r *request) countSpare(l *ring.Layout, t *tally) {
	lacking := len(r.lackFallback(l))
	if bug.On(bug.CountFallbackTwice) {
		twice := min(t.fallbacks, lacking)
		t.yes, t.fallbacks, t.no = t.yes+twice, t.fallbacks+twice, max(0, t.no-twice)
	}
	if lacking == 0 {
		return
	}
	if r.votesHere(l) {
		t.no = max(0, t.no-1)
		if r.local == done {
			t.yes++
			t.fallbacks++
		}
	}
	if t.no > 0 {
		t.no = max(0, t.no-r.spareFallbacks(l))
	}
}

// unreachable reports whether an owner has failed, or is believed to be about to: fallbacks vote
// for it.
func (r *request) unreachable(owner id.Node) bool {
	switch r.stateOf(owner) {
	case failed, waiting, skipped:
		return true
	case idle, asked:
		p := r.owner(owner)
		return r.c.status(owner) != core.Alive || p != nil && p.missed
	case stale, done:
	}
	return false
}

// votesHere reports whether this node votes for an owner in l without being one: it has written
// into its hints, or reads them, or has the key by another layout.
func (r *request) votesHere(l *ring.Layout) bool {
	return (r.local == done || r.local == asked) && !l.Owns(r.c.shard.Self, r.partition)
}

// layouts returns the layouts in which the task needs a quorum.
func (r *request) layouts() []*ring.Layout {
	all := r.c.view.Layouts.Live
	if r.task != &r.write {
		i := slices.Index(all, r.c.view.ReadLayout())
		all = all[i : i+1]
	}
	if !r.each {
		return all
	}
	all = slices.Clone(all)
	for i := range r.c.view.Sites {
		// A read needs all live layouts, too. Another site may have ended its change since, and have newer writes. While it
		// copied its first data, the owners in its older layout were those of this site.
		if s := &r.c.view.Sites[i]; !r.c.view.Fills(s) {
			all = append(all, s.Layouts.Live...)
		}
	}
	return all
}

// votes counts the votes in each layout in which the task needs a quorum. It returns those of the layout that is
// furthest from its quorum.
func (r *request) votes() (all verdict, worst tally) {
	all = won
	for i, l := range r.layouts() {
		t := r.count(l)
		if i == 0 || t.missing() > worst.missing() {
			worst = t
		}
		all = min(all, r.verdict(l, t))
	}
	return all, worst
}

// need returns how many votes the task needs by a layout.
func (r *request) need(l *ring.Layout) int {
	switch {
	case r.reads && r.Options.R != 0:
		return min(r.Options.R, l.OwnerCount())
	case r.reads:
		return l.ReadQuorum(r.c.config.R)
	case r.Options.W != 0:
		return min(r.Options.W, l.OwnerCount())
	}
	return l.WriteQuorum(r.c.config.W)
}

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
