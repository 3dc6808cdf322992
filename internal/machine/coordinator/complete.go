package coordinator

import (
	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Backups, counts, and the deletes of prefixes and ranges all read lists, and take them for all keys. So a list is complete
// or fails, unless its client asks for less. This file chooses the quorum for that.

// chooseQuorum sets how many answers a list needs, and whether fallbacks may give them.
func (l *listing) chooseQuorum(at *ring.Layout) {
	r, o := l.r, &l.r.Options
	r.countVotesAs(quorum.Read)
	// A client that deletes what it reads would report success and leave keys, so its options apply only to its deletes.
	acceptsGaps := !o.ForWrite && (o.Quorum == clientop.QuorumSloppy || o.R != 0)
	switch {
	case o.Partial:
		r.rule.Sloppy = true
		r.rule.Chosen = max(1, l.reachable(at))
	case acceptsGaps:
		r.rule.Sloppy = o.Quorum == clientop.QuorumSloppy
	default:
		// A fallback has only the writes that an owner has missed, and a new disk may have none. If their answers counted,
		// the list would lack the other keys, and nobody could tell.
		r.rule.Sloppy = false
		r.rule.Chosen = l.completeQuorum(at)
	}
}

// completeQuorum returns the number of owners that must answer a complete list.
func (l *listing) completeQuorum(at *ring.Layout) int {
	r, config := l.r, &l.r.c.config
	wanted, least := r.rule.Need(at), l.enoughOwners(at)
	isStrict := r.c.quorumKind(r.Options.Quorum) != clientop.QuorumSloppy
	if isStrict || r.Options.R != 0 || config.MinW > 0 { // with MinW, fewer than W owners may store a write
		least = max(least, wanted)
	}
	if r.Options.ForWrite && config.MinW == 0 { // fewer than W answers would confirm nothing
		wanted = max(wanted, r.writeQuorum(at))
	}

	// The answers beyond the least number only help, so the list does not fail for lack of them.
	usable := 0
	for _, owner := range at.Owners(r.partition) {
		if r.c.status(owner) == core.Alive && l.looksFilled(owner) {
			usable++
		}
	}
	return max(least, min(wanted, usable))
}

// enoughOwners returns the number of filled owners whose answers make a list complete.
func (l *listing) enoughOwners(at *ring.Layout) int {
	n := at.OwnerCount()
	// With W=1 only all owners together are certain to have each write. Such a cluster has chosen to risk a write with each
	// node, so its lists may do without one owner, as long as a majority answers.
	return min(at.Overlap(l.r.c.config.W), max(n-1, n/2+1))
}

// looksFilled reports whether an owner has copied the partition, as far as this node knows before it asks.
func (l *listing) looksFilled(owner id.Node) bool {
	c := l.r.c
	if owner == c.shard.Self {
		return c.local.IsFilled(l.r.partition)
	}
	peer, _ := c.view.Peer(owner)
	return !peer.Filling
}

// reachable returns the number of owners and fallbacks that look alive.
func (l *listing) reachable(at *ring.Layout) (n int) {
	at.Preference(l.r.partition, func(node id.Node) bool {
		if l.r.c.status(node) == core.Alive {
			n++
		}
		return n < at.OwnerCount()
	})
	return n
}

// isComplete reports whether enough filled owners have answered.
func (l *listing) isComplete(at *ring.Layout) bool {
	return l.r.quorum().FilledAnswers(at) >= l.enoughOwners(at)
}
