package handoff

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// After a write with a reduced quorum, fewer than W nodes have the key. The other owners may be
// down for long. So the first fallbacks that return get copies, as hints for these owners, until
// W nodes have the key. core.HintOwner.Since shows how many nodes that are: an owner for which it is
// not set has stored the key, or a fallback keeps it for this owner.
//
// Only the coordinator of a write sets this time, and each copy removes one. Otherwise fallbacks
// could give hints to each other for ever.

// copies is what this node knows about the copies of one of its keys.
type copies struct {
	missing   int // number of further nodes that must store the key, so that W have it; 0 or less: none
	fallbacks int // maximum number of fallbacks that have it already
}

// countCopies counts the nodes that have a key. hasMissed is that of core.HintItem. An owner that
// accepts its hint counts as if it had the key.
func (h *Handoff) countCopies(p ring.Partition, hasMissed, accepts func(id.Node) bool) (c copies) {
	for _, l := range h.view.Layouts.Live {
		stored, fallbacks := 1, 0 // this node has it
		for _, n := range l.Owners(p) {
			switch {
			case n == h.config.Self:
			case accepts(n):
				stored++
			case !hasMissed(n):
				stored++
				fallbacks++
			}
		}
		c.missing = max(c.missing, l.WriteQuorum(h.config.W)-stored)
		c.fallbacks = max(c.fallbacks, fallbacks)
	}
	return c
}

// accepts reports whether a node will probably store its hints soon: it can be reached, and has not
// failed to do so twice in a row.
func (h *Handoff) accepts(n id.Node) bool {
	return h.isReachable(n) && h.hints.pauses[n].tries < 2
}

// moreKeepers returns the fallbacks that get a key as a hint for an owner, because too few nodes have
// it. It returns nothing if there are enough copies, or no further fallback.
func (h *Handoff) moreKeepers(now core.Now, p ring.Partition, owner id.Node, known *copies) []id.Node {
	if known.missing <= 0 || h.accepts(owner) || !slices.Contains(h.liveOwners(p), owner) {
		return nil
	}
	// This node does not remember which fallbacks have the key. It asks one more than there can be.
	keepers := h.keepers(now, p, owner, known.fallbacks+1)
	if len(keepers) <= known.fallbacks {
		return nil
	}
	known.missing--
	known.fallbacks++
	return keepers
}

// keepers returns up to most fallbacks that can keep the hints of a partition for an owner: the first
// ones of the preference list. Those that have refused their latest hints come last. Members that
// are not in the newest layout leave, and take none.
func (h *Handoff) keepers(now core.Now, p ring.Partition, owner id.Node, most int) []id.Node {
	newest, owners := h.view.Layouts.Newest(), h.liveOwners(p)
	var first, last []id.Node
	h.view.ReadLayout().Preference(p, func(n id.Node) bool {
		switch {
		case n == owner || slices.Contains(owners, n) || !newest.Has(n) || !h.canCallNow(now, n):
		case h.accepts(n):
			first = append(first, n)
		default:
			last = append(last, n)
		}
		return len(first) < most
	})
	all := append(first, last...)
	return all[:min(most, len(all))]
}

// mayCopy reports whether a partition may have keys that a fallback must get now, as far as the
// numbers of its hints show.
func (h *Handoff) mayCopy(now core.Now, p ring.Partition, pending []core.HintsPending) bool {
	known := h.countCopies(p, func(n id.Node) bool {
		return slices.ContainsFunc(pending, func(hints core.HintsPending) bool { return hints.Target == n })
	}, h.accepts)
	return known.missing > 0 && len(h.keepers(now, p, "", known.fallbacks+1)) > known.fallbacks
}
