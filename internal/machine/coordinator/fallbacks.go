package coordinator

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// maxFallbacks bounds the fallbacks of one request: in its time no more can be asked one after
// another.
const maxFallbacks = 32

// fallbacks has the nodes that may still be asked to vote for owners.
type fallbacks struct {
	// nodes has the next one first.
	nodes []id.Node
	// known is set once the nodes were looked up, which happens when the first one is needed.
	known bool
}

// Fallbacks returns the nodes that may still be asked to vote for an owner: members on a
// preference list that are no owners in one layout at least. Those that are alive come first. Dead
// ones are left out, so that a request that cannot succeed ends at once. Last come the fallbacks
// that were asked, and are no longer needed for their owner.
func (r *request) Fallbacks() []id.Node {
	f := &r.fallbacks
	if !f.known {
		r.lookUpFallbacks()
	}
	f.nodes = slices.DeleteFunc(f.nodes, func(n id.Node) bool { return r.calls.fallback(n) != nil }) // they may have failed since
	for i := range r.calls.peers {
		if p := &r.calls.peers[i]; r.isUnneeded(p) {
			f.nodes = append(f.nodes, p.Node)
		}
	}
	return f.nodes
}

// lookUpFallbacks finds the fallbacks that were not asked yet.
func (r *request) lookUpFallbacks() {
	f := &r.fallbacks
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
}

// isUnneeded reports whether p is a working fallback for an owner that has voted itself, or is an owner no longer. The
// answer to a forward is no vote, so a forward frees no fallback.
func (r *request) isUnneeded(p *peer) bool {
	if p.For == "" || p.State == quorum.Failed || r.calls.policy.executes {
		return false
	}
	return r.stateOf(p.For) == quorum.Done || !r.c.view.Layouts.Owns(p.For, r.partition)
}

// mayStandIn reports whether a node can vote for an owner in a layout, and was not asked to.
func (r *request) mayStandIn(live []*ring.Layout, n id.Node) bool {
	if r.minted && n == r.c.shard.Self {
		return false // it has the write
	}
	isNoOwner := slices.ContainsFunc(live, func(l *ring.Layout) bool { return !l.Owns(n, r.partition) })
	return isNoOwner && r.calls.fallback(n) == nil && !slices.Contains(r.fallbacks.nodes, n) && !r.lacksSpace(n)
}

// holds reports whether this node may store keys of a partition.
func (c *Coordinator) holds(p ring.Partition) bool {
	// Removal rounds ask only the holders. A value on another node could outlast its tombstone, and the deleted key would
	// come back.
	return c.view.IsHolder(c.shard.Self, p)
}

// takeFallback returns the next fallback in l.
func (r *request) takeFallback(l *ring.Layout) (id.Node, bool) {
	invariant.Check(r.rule.Sloppy, "only a sloppy quorum asks fallbacks")
	for i, n := range r.Fallbacks() {
		if !l.Owns(n, r.partition) {
			r.fallbacks.nodes = slices.Delete(r.fallbacks.nodes, i, i+1)
			return n, true
		}
	}
	return "", false
}

// askAsFallback asks a node from takeFallback to vote for an owner.
func (r *request) askAsFallback(now core.Now, n, owner id.Node, out *core.Out) {
	p := r.calls.fallback(n)
	if p == nil {
		r.ask(now, r.calls.add(newFallback(n, owner)), out)
		return
	}
	invariant.Check(r.isUnneeded(p), "a fallback votes for one owner")
	p.For = owner
	p.State = quorum.Idle
	r.trace.answered(now, p, "given up", out)
	if r.minted {
		// The acknowledgement of a hint does not name its owner, so answers to the earlier question must not count.
		// Otherwise a late one would be a vote for this owner, who has no hint, and the write would have fewer than W
		// copies.
		r.repeatQuestions(now, out)
	}
	r.ask(now, p, out)
}

// skips reports whether an owner is not asked while there are other nodes to ask. A strict
// request also asks owners that look dead, unless their breaker is open.
func (r *request) skips(owner id.Node) bool {
	return r.rule.Sloppy && r.c.status(owner) == core.Dead || r.c.caller.Open(owner)
}
