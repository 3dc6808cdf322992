package handoff

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// isLeaving reports whether this node leaves, and has no partitions in the newest layout. Then
// it must get rid of everything that it stores, so that it can be stopped. Before that, other
// nodes that leave would still give it their hints.
func (h *Handoff) isLeaving() bool {
	newest := h.view.Layouts.Newest()
	return h.view.Leaving && newest != nil && !newest.Has(h.config.Self)
}

// mustPassOn reports whether another node must keep the hints for an owner, because this node
// leaves and a receiver of the hints cannot be reached.
func (h *Handoff) mustPassOn(p ring.Partition, owner id.Node) bool {
	peers, _ := h.receivers(p, owner)
	return h.isLeaving() && slices.ContainsFunc(peers, func(n id.Node) bool { return !h.isReachable(n) })
}

// successorCount returns how many nodes must take a hint before this node may remove it. Each of them may have
// the write already, so it takes W of them to be sure that as many copies remain (scenario one-successor).
func (h *Handoff) successorCount() (count int) {
	if bug.On(bug.PassToFewer) {
		return 1
	}
	for _, l := range h.view.Layouts.Live {
		count = max(count, l.WriteQuorum(h.config.W))
	}
	return count
}

// successors returns the nodes that will keep the hints of a partition for an owner, or none if too few can be
// reached. Fallbacks come before owners, and nodes that refuse hints come last.
func (h *Handoff) successors(now core.Now, p ring.Partition, owner id.Node) []id.Node {
	want := h.successorCount()
	nodes := h.keepers(now, p, owner, want)
	for _, n := range h.liveOwners(p) {
		if n != owner && h.view.Layouts.Newest().Has(n) && h.canCallNow(now, n) {
			nodes = append(nodes, n)
		}
	}
	if len(nodes) < want {
		return nil
	}
	refusing := slices.DeleteFunc(slices.Clone(nodes), h.accepts)
	nodes = append(slices.DeleteFunc(nodes, func(n id.Node) bool { return !h.accepts(n) }), refusing...)
	return nodes[:min(want, len(nodes))]
}

// isStored reports whether this node may remove an unowned key: all owners have stored it. A
// node that leaves does not wait for owners that cannot be reached, if W others have stored the
// key in each live layout, as after a write. Anti-entropy repairs the rest.
func (h *Handoff) isStored(p ring.Partition, peers []target) bool {
	if allAcked(peers) {
		return true
	}
	if !h.isLeaving() || slices.ContainsFunc(peers, func(t target) bool { return !t.acked && h.isReachable(t.node) }) {
		return false
	}
	return h.hasWriteQuorums(p, peers)
}

// hasWriteQuorums reports whether W owners of a partition in each live layout have acknowledged a set.
func (h *Handoff) hasWriteQuorums(p ring.Partition, peers []target) bool {
	return !slices.ContainsFunc(h.view.Layouts.Live, func(l *ring.Layout) bool {
		stored := 0
		for _, n := range l.Owners(p) {
			if t := findTarget(peers, n); t != nil && t.acked {
				stored++
			}
		}
		return stored < l.WriteQuorum(h.config.W)
	})
}
