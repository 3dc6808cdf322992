package layouts

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// AdvancePhase ends the current phase of a layout change when the members' records allow
// it.
func (pl *Planner) AdvancePhase() {
	t, rev := pl.topology, &pl.topology.Revision
	if !pl.roster.IsDurable() || !pl.phaseInputs.Update(pl.roster.Revision.Records, rev.Layouts, rev.Decisions, rev.Others) {
		return
	}
	switch t.Layouts.Phase {
	case core.PhaseCopy:
		switch next := t.Layouts.Live[1]; {
		case t.Decisions.Moved == next.Name(), t.Decisions.Number == 0 && pl.AllSynced(next):
			t.SetLayouts(core.LayoutState{Live: t.Layouts.Live, Phase: core.PhaseMoved})
		case t.Decisions.Cancelled == next.Name():
			pl.goBack()
		}
	case core.PhaseMoved:
		if pl.readsRetired(t.Layouts.Live[0], t.Layouts.Live[1]) {
			t.SetLayouts(core.LayoutState{Live: t.Layouts.Live[1:], Phase: core.PhaseDone})
		}
	case core.PhaseNone, core.PhaseDone:
	}
}

// goBack ends a cancelled layout change. The next layout has the owners from before the
// change. They have all writes, because a write needs W owners in both live layouts.
func (pl *Planner) goBack() {
	old, cancelled := pl.topology.Layouts.Live[0], pl.topology.Layouts.Live[1]
	back, err := old.Plan(cancelled.Name().Number+1, old.Members(), old.Replicas())
	if err != nil {
		pl.counters.Failed++
		return
	}
	pl.topology.SetLayouts(core.LayoutState{Live: []*ring.Layout{back}, Phase: core.PhaseDone})
}

// AllSynced reports whether each member of the layout has copied all partitions that it
// gained in this layout, and is filled if the change waits for that. It skips the dead members that the change does not need.
func (pl *Planner) AllSynced(l *ring.Layout) bool {
	change := pl.change(pl.topology.Layouts.Live[0], l)
	mustBeFilled := WaitsForFilled(pl.topology.Layouts.Live[0], l, &pl.topology.Decisions)
	for _, member := range l.Members() {
		rec, ok := pl.roster.Record(member.ID)
		if !ok && pl.roster.IsGone(member.ID, l) {
			continue
		}
		if !ok {
			return false
		}

		// The whole name must match, because both sides of a cut may have planned a layout with this number. A member
		// that has copied for the other layout would answer reads without the data.
		hasCopied := rec.Synced == l.Name()
		if !hasCopied && change.Needs(member.ID) != NeedsNothing {
			return false
		}
		if mustBeFilled && rec.Fill.IsFilling() {
			return false
		}
	}
	return true
}

// readsRetired reports whether reads by the old layout can no longer succeed, because
// too few owners of each moving partition would answer them. Owners that were removed are not
// waited for. For the other partitions, reads by both layouts ask the same owners.
func (pl *Planner) readsRetired(old, next *ring.Layout) bool {
	if pl.comesFromOtherDatacentre(old) {
		return true
	}
	need := old.OwnerCount() - pl.filledAnswers(old) + 1
	stamp := pl.topology.Layouts.Stamp()
	gone := slices.ContainsFunc(old.Members(), func(member ring.Member) bool { return pl.roster.IsGone(member.ID, old) })
	var refusing []id.Node // members that refuse such reads, sorted
	for _, member := range old.Members() {
		if rec, ok := pl.roster.Record(member.ID); ok && !rec.Stamp.Older(stamp) {
			refusing = append(refusing, member.ID)
		}
	}
	change := pl.change(old, next)
	for p := range old.Partitions() {
		confirmed := 0
		left := 0
		for _, owner := range old.Owners(ring.Partition(p)) {
			if _, ok := slices.BinarySearch(refusing, owner); ok {
				confirmed++
			}
			if !gone || !pl.roster.IsGone(owner, old) {
				left++
			}
		}
		if confirmed < min(need, left) && change.moves(ring.Partition(p)) {
			// A coordinator with the old layout could still get a read quorum. If writes went only to the new owners
			// already, that read would miss them.
			return false
		}
	}
	return true
}

// filledAnswers returns how many filled owners must answer a strict read by a layout.
func (pl *Planner) filledAnswers(l *ring.Layout) int {
	// Only filled owners can be relied on to refuse an old layout. The rest of the R answers may come from new disks,
	// which have forgotten that their nodes refuse it. Counting on all R would let such a read succeed, and miss the
	// writes to the new owners.
	return min(l.ReadQuorum(pl.cfg.R), l.Overlap(pl.cfg.W))
}

// Blocking returns the suspected and dead members that the layout change waits
// for.
func (pl *Planner) Blocking() []id.Node {
	var blocks func(core.Member) bool
	var members []ring.Member
	live, stamp := pl.topology.Published.Live, pl.topology.Published.Stamp()
	switch pl.topology.Published.Phase {
	case core.PhaseCopy:
		members = live[1].Members()
		blocks = func(rec core.Member) bool {
			return rec.Synced != live[1].Name() && pl.change(live[0], live[1]).Needs(rec.ID) != NeedsNothing
		}
	case core.PhaseMoved:
		members = live[0].Members()
		blocks = func(rec core.Member) bool {
			return rec.Stamp.Older(stamp) && pl.change(live[0], live[1]).Involves(rec.ID)
		}
	case core.PhaseNone, core.PhaseDone:
		return nil
	}
	var blocking []id.Node
	for _, member := range members {
		if p, ok := pl.roster.Peer(member.ID); ok && p.Health.Status != core.Alive && blocks(p.Record) {
			blocking = append(blocking, member.ID)
		}
	}
	return blocking
}
