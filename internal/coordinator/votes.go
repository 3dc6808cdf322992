package coordinator

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/bug"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/quorum"
	"github.com/dynamo-kv/dynamo/internal/ring"
)

// maxFallbacks bounds the fallbacks of one request: in its time no more can be asked one after
// another.
const maxFallbacks = 32

// fallbacks are the nodes that may still be asked to vote for owners, the next one first. They are
// looked up when the first one is needed.
type fallbacks struct {
	nodes []id.Node
	known bool
}

func (f *fallbacks) reset() { *f = fallbacks{} }

// tally counts the votes of l's owners, and how many of them came from fallbacks. Each owner has
// one vote. It votes itself, or a fallback that has stored a hint for this owner votes for it.
// After the fallback has delivered the hint, the owner has the write too, but this is still one
// vote.
func (r *request) tally(l *ring.Layout) (t quorum.Tally, byFallbacks int) {
	owners := l.Owners(r.partition)
	t = quorum.Tally{Need: r.need(l), Total: len(owners)}
	if r.task == &r.write && bug.On(bug.SuccessBelowW) {
		t.Need--
	}
	open, twice := 0, 0 // owners without a vote so far; for a seeded bug
	for _, owner := range owners {
		st := r.stateOf(owner)
		lost := st == failed || st == skipped
		switch {
		case st == done:
			t.Yes++
		case !r.sloppy || !r.unreachable(owner):
			if lost {
				t.No++
			}
		default:
			switch r.votedFor(l, owner) {
			case done:
				t.Yes++
				byFallbacks++
				twice++
			case asked:
			default:
				open++
				if lost {
					t.No++
				}
			}
		}
	}
	if bug.On(bug.CountFallbackTwice) {
		twice = min(twice, open)
		t.Yes, byFallbacks, t.No = t.Yes+twice, byFallbacks+twice, max(0, t.No-twice)
	}
	if open == 0 {
		return t, byFallbacks
	}
	if r.votesHere(l) {
		t.No = max(0, t.No-1)
		if r.local == done {
			t.Yes++
			byFallbacks++
		}
	}
	t.No = max(0, t.No-r.mayVote(l, t.No))
	return t, byFallbacks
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

// votedFor returns how far other nodes are in voting for an owner in l: done, asked where one may
// still do it, otherwise idle.
func (r *request) votedFor(l *ring.Layout, owner id.Node) state {
	best := idle
	for i := range r.peers {
		p := &r.peers[i]
		if p.owner != owner || l.Owns(p.node, r.partition) {
			continue
		}
		switch p.state {
		case done:
			return done
		case idle, asked, stale:
			best = asked
		case waiting, failed, skipped:
		}
	}
	return best
}

// votesHere reports whether this node votes for an owner in l without being one: it has written
// into its hints, or reads them, or has the key by another layout.
func (r *request) votesHere(l *ring.Layout) bool {
	return (r.local == done || r.local == asked) && !l.Owns(r.c.shard.Self, r.partition)
}

// mayVote returns how many fallbacks, up to most, may still vote in l.
func (r *request) mayVote(l *ring.Layout, most int) (n int) {
	if most == 0 {
		return 0
	}
	for _, node := range r.findFallbacks() {
		if !l.Owns(node, r.partition) {
			n++
		}
	}
	for i := range r.peers { // those that have failed and are asked once more
		if p := &r.peers[i]; p.owner != "" && p.state == waiting && !l.Owns(p.node, r.partition) {
			n++
		}
	}
	return min(n, most)
}

// findFallbacks returns the nodes that may still be asked to vote for an owner: members on a
// preference list that are no owners in one layout at least. Those that are alive come first. Dead
// ones are left out, so that a request that cannot succeed ends at once.
func (r *request) findFallbacks() []id.Node {
	f := &r.fallbacks
	if f.known {
		return f.nodes
	}
	f.known = true
	live := r.layouts()
	for _, status := range [...]core.Status{core.Alive, core.Suspected} {
		for _, l := range live {
			l.Preference(r.partition, func(n id.Node) bool {
				if r.c.status(n) == status && r.mayStandIn(live, n) {
					f.nodes = append(f.nodes, n)
				}
				return len(f.nodes) < maxFallbacks
			})
		}
	}
	return f.nodes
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
func (r *request) votes() (verdict quorum.Verdict, worst quorum.Tally, byFallbacks int) {
	verdict = quorum.Won
	for i, l := range r.layouts() {
		t, fallbacks := r.tally(l)
		if i == 0 || t.Missing() > worst.Missing() {
			worst, byFallbacks = t, fallbacks
		}
		verdict = quorum.Both(verdict, r.verdict(l, t))
	}
	return verdict, worst, byFallbacks
}

// mayStandIn reports whether a node can vote for an owner in a layout, and was not asked to.
func (r *request) mayStandIn(live []*ring.Layout, n id.Node) bool {
	if r.task == &r.write && n == r.c.shard.Self {
		return false // it has the write
	}
	foreign := slices.ContainsFunc(live, func(l *ring.Layout) bool { return !l.Owns(n, r.partition) })
	return foreign && r.fallback(n) == nil && !slices.Contains(r.fallbacks.nodes, n) && !r.lacksRoom(n)
}

// takeFallback returns the next fallback in l.
func (r *request) takeFallback(l *ring.Layout) (id.Node, bool) {
	for i, n := range r.findFallbacks() {
		if !l.Owns(n, r.partition) {
			r.fallbacks.nodes = slices.Delete(r.fallbacks.nodes, i, i+1)
			return n, true
		}
	}
	return "", false
}

// withoutVote returns the owners in l that cannot be reached and have no fallback.
func (r *request) withoutVote(l *ring.Layout) []id.Node {
	var owners []id.Node
	for _, owner := range l.Owners(r.partition) {
		if r.unreachable(owner) && r.votedFor(l, owner) == idle {
			owners = append(owners, owner)
		}
	}
	if len(owners) > 0 && r.votesHere(l) {
		return owners[1:] // this node votes for one of them
	}
	return owners
}

// skips reports whether an owner is not asked while there are other nodes to ask. A strict
// request also asks owners that look dead, unless their breaker is open.
func (r *request) skips(owner id.Node) bool {
	return r.sloppy && r.c.status(owner) == core.Dead || r.c.caller.Open(owner)
}

// askSkipped asks the owners that were skipped, because there is no other node to ask. It
// reports whether there are any.
func (r *request) askSkipped(now core.Now, out *core.Out) bool {
	found := false
	for i := range r.peers {
		if p := &r.peers[i]; p.state == skipped {
			r.ask(now, p, out)
			found = true
		}
	}
	return found
}
