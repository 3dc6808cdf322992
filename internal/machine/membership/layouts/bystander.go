package layouts

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Need says why PhaseCopy waits until a member has reported the next layout as Synced.
type Need uint8

// The reasons to wait for a member. All but NeedsOwner concern bystanders, which neither own nor gain a moving partition.
const (
	NeedsNothing Need = iota // the member is a dead bystander, and the change ends without it
	NeedsOwner               // the member owns or gains a moving partition
	NeedsAnswer              // the member is not dead, or the cluster is too old to decide without it
	NeedsHints               // a copy is lost, and the member's hints may have the only other one
	NeedsVote                // half of the next layout's members or more are dead
)

// Change is a layout change under way, as one node sees it. The planner and the status both ask it whom the change waits for.
type Change struct {
	old, next *ring.Layout
	decisions *decision.State
	condition func(id.Node) condition
}

// condition is what a node knows about a member. It is zero if the member was removed, or its record has not arrived.
type condition struct{ known, dead, filling bool }

// ChangeOf returns the change that a status shows. The status must have two live layouts.
func ChangeOf(st *telemetry.ClusterStatus) Change {
	return Change{st.Layouts.Live[0], st.Layouts.Live[1], &st.Decisions, func(n id.Node) condition {
		m := st.Member(n)
		if m == nil {
			return condition{}
		}
		return condition{known: true, dead: m.Status == core.Dead, filling: m.Fill.IsFilling()}
	}}
}

// change returns the change from one layout to the next.
func (pl *Planner) change(old, next *ring.Layout) Change {
	return Change{old, next, &pl.topology.Decisions, func(n id.Node) condition {
		rec, known := pl.roster.Record(n)
		return condition{known: known, dead: pl.roster.IsDead(n), filling: rec.Fill.IsFilling()}
	}}
}

// Needs returns why the change waits for a member of the next layout.
func (c Change) Needs(n id.Node) Need {
	switch {
	case c.Involves(n):
		// The member owns or gains a moving partition, so it counts even if it is dead. If reads moved before it has
		// copied, too few owners would have the acknowledged writes.
		return NeedsOwner
	case !c.condition(n).dead, c.decisions.Number == 0:
		return NeedsAnswer
	case c.LacksCopy():
		// A moving partition has lost a copy, so the dead member's hints may have the last copy of a write. After the
		// change, nothing would show that the owners lack it.
		return NeedsHints
	case !c.keepsMajority():
		// The members of the next layout become the voters. With half of them dead, the cluster could decide nothing.
		return NeedsVote
	}
	return NeedsNothing
}

// Involves reports whether a member owns or gains a moving partition.
func (c Change) Involves(n id.Node) bool {
	return c.anyPartition(func(p ring.Partition) bool { return (c.old.Owns(n, p) || c.next.Owns(n, p)) && c.moves(p) })
}

// moves reports whether a partition gets other owners, or another N, R or W.
func (c Change) moves(p ring.Partition) bool {
	otherQuorums := c.old.Quorums() != c.next.Quorums()
	if otherQuorums || c.old.OwnerCount() != c.next.OwnerCount() {
		// Owners that stay may have to copy, and must stop using the old quorums. If R became 1 without a dead owner,
		// that owner could return and answer a strict read alone, without the writes that it has missed.
		return true
	}
	return slices.ContainsFunc(c.old.Owners(p), func(n id.Node) bool { return !c.next.Owns(n, p) })
}

// LacksCopy reports whether the change depends on a lost copy, which is only made up for with the hints of dead members:
// an owner of a moving partition was removed, an owner gives a partition away before its refill has ended, or the change
// waits for a refill.
func (c Change) LacksCopy() bool {
	awaitsRefills := WaitsForFilled(c.old, c.next, c.decisions)
	return slices.ContainsFunc(c.old.Members(), func(m ring.Member) bool {
		member := c.condition(m.ID)
		if !member.known {
			return c.Involves(m.ID)
		}
		return member.filling && (awaitsRefills || c.takesFrom(m.ID))
	})
}

// takesFrom reports whether a member loses a partition.
func (c Change) takesFrom(n id.Node) bool {
	return c.anyPartition(func(p ring.Partition) bool { return c.old.Owns(n, p) && !c.next.Owns(n, p) })
}

// keepsMajority reports whether the members of the next layout, who become the voters, can decide without the dead ones.
func (c Change) keepsMajority() bool {
	voters, dead := 0, 0
	for _, m := range c.next.Members() {
		member := c.condition(m.ID)
		if member.known {
			voters++
		}
		if member.dead {
			dead++
		}
	}
	return 2*dead < voters
}

func (c Change) anyPartition(has func(ring.Partition) bool) bool {
	for p := range ring.Partition(c.old.Partitions()) {
		if has(p) {
			return true
		}
	}
	return false
}
