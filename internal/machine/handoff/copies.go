package handoff

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// After a write with a reduced quorum, fewer than W nodes have the key. The other owners may be
// down for long. So the first fallbacks that return get copies, as hints for these owners, until
// W nodes have the key. clientop.HintOwner.Since lets this node count them: if it is not set for an
// owner, that owner has stored the key, or a fallback keeps the key for it.
//
// Only the coordinator of a write sets this time, and each copy removes one. Otherwise fallbacks
// could give hints to each other for ever.

// copies is what this node knows about the copies of one of its keys.
type copies struct {
	missing   int // number of further nodes that must store the key, so that W have it; 0 or less: none
	fallbacks int // maximum number of fallbacks that have it already
}

// countCopies counts the nodes that have a key. hasMissed is that of clientop.HintItem. An owner that
// accepts its hint counts as if it had the key.
func (r *router) countCopies(p ring.Partition, hasMissed, accepts func(id.Node) bool) (c copies) {
	for _, l := range r.view.Layouts.Live {
		stored, fallbacks := 1, 0 // this node has it
		for _, n := range l.Owners(p) {
			switch {
			case n == r.config.Self:
			case accepts(n):
				stored++
			case !hasMissed(n):
				stored++
				fallbacks++
			}
		}
		c.missing = max(c.missing, l.WriteQuorum(r.config.W)-stored)
		c.fallbacks = max(c.fallbacks, fallbacks)
	}
	return c
}

// accepts reports whether a node will probably store its hints soon: it can be reached, and has not
// failed to do so twice in a row.
func (r *router) accepts(n id.Node) bool {
	return r.caller.IsReachable(n) && r.pauses[n].tries < 2
}

// moreKeepers returns the fallbacks that get a key as a hint for an owner, because too few nodes have
// it. It returns nothing if there are enough copies, or no further fallback.
func (r *router) moreKeepers(now core.Now, p ring.Partition, owner id.Node, known *copies) []id.Node {
	if known.missing <= 0 || r.accepts(owner) || !slices.Contains(r.liveOwners(p), owner) {
		return nil
	}
	// This node does not remember which fallbacks have the key. It asks one more than there can be.
	keepers := r.keepers(now, p, r.liveOwners(p), known.fallbacks+1)
	if len(keepers) <= known.fallbacks {
		return nil
	}
	known.missing--
	known.fallbacks++
	return keepers
}

// keepers returns up to most nodes that can keep the hints of a partition: the first ones of the
// preference list that are not excluded. Those that have refused their latest hints come last.
func (r *router) keepers(now core.Now, p ring.Partition, excluded []id.Node, most int) (nodes []id.Node) {
	r.view.ReadLayout().Preference(p, func(n id.Node) bool {
		if !slices.Contains(excluded, n) && r.canKeep(now, n) {
			nodes = append(nodes, n)
		}
		return countFunc(nodes, r.accepts) < most
	})
	return r.refusingLast(nodes)[:min(most, len(nodes))]
}

// canKeep reports whether a node can take hints for others now. Members that are not in the newest layout leave, and take none.
func (r *router) canKeep(now core.Now, n id.Node) bool {
	return r.view.Layouts.Newest().Has(n) && r.canCallNow(now, n)
}

// refusingLast moves the nodes that have refused their latest hints behind the others.
func (r *router) refusingLast(nodes []id.Node) []id.Node {
	refusing := slices.DeleteFunc(slices.Clone(nodes), r.accepts)
	return append(slices.DeleteFunc(nodes, func(n id.Node) bool { return !r.accepts(n) }), refusing...)
}

// mayCopy reports whether a partition may have keys that a fallback must get now, as far as the
// numbers of its hints show.
func (r *router) mayCopy(now core.Now, p ring.Partition, pending []core.HintsPending) bool {
	known := r.countCopies(p, func(n id.Node) bool {
		return slices.ContainsFunc(pending, func(hints core.HintsPending) bool { return hints.Target == n })
	}, r.accepts)
	return known.missing > 0 && len(r.keepers(now, p, r.liveOwners(p), known.fallbacks+1)) > known.fallbacks
}
