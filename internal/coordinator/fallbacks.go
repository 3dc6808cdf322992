package coordinator

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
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

// spareFallbacks returns how many fallbacks may still be asked in l, for the first time or again.
func (r *request) spareFallbacks(l *ring.Layout) (n int) {
	for _, node := range r.findFallbacks() {
		if !l.Owns(node, r.partition) {
			n++
		}
	}
	for i := range r.peers {
		if p := &r.peers[i]; p.owner != "" && p.state == waiting && !l.Owns(p.node, r.partition) {
			n++
		}
	}
	return n
}

// lackFallback returns the owners in l that cannot be reached, and for which no other node votes.
func (r *request) lackFallback(l *ring.Layout) (owners []id.Node) {
	for _, owner := range l.Owners(r.partition) {
		if r.unreachable(owner) && r.fallbackVote(l, owner) == no {
			owners = append(owners, owner)
		}
	}
	return owners
}

// withoutVote returns the owners in l for which a fallback must be asked.
func (r *request) withoutVote(l *ring.Layout) []id.Node {
	owners := r.lackFallback(l)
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
