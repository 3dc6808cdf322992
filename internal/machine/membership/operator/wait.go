package operator

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/layouts"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Waits returns the members that the cluster waits for, with the reasons. If there are none in
// PhaseDone, the layout is as operators have decided, guarded keys have followed it, and nodes that have left may stop.
func Waits(st *telemetry.ClusterStatus) []core.Wait {
	w := waits{st: st}
	w.keeping()
	switch st.Layouts.Phase {
	case core.PhaseCopy:
		w.copying(st.Layouts.Live[0], st.Layouts.Live[1])
	case core.PhaseMoved:
		w.moving(st.Layouts.Live[0])
	case core.PhaseDone:
		w.planning(st.Layouts.Live[0])
		w.leaving()
		for _, wait := range layouts.GuardedWaits(st) {
			w.addOnce(wait)
		}
	case core.PhaseNone:
	}
	return w.all
}

// keeping adds the members whose kept records can hold up the copies of new owners, or their own leave.
func (w *waits) keeping() {
	const why = "keeps damaged tables that an operator must salvage; 'dynamo status' says how"
	for i := range w.st.Members {
		m := &w.st.Members[i]
		if m.Fill.Kept != core.KeptNeeded {
			continue
		}
		awaited := w.st.Layouts.Phase == core.PhaseCopy && layouts.ChangeOf(w.st).Needs(m.ID) != layouts.NeedsNothing
		if awaited || m.State == core.Leaving {
			w.add(m, "it "+why, why)
		}
	}
}

// waits collects the members that the cluster waits for, each once.
type waits struct {
	st  *telemetry.ClusterStatus
	all []core.Wait
}

// add adds a member. silent is the reason if the member does not answer.
func (w *waits) add(m *telemetry.MemberStatus, alive, silent string) {
	why := alive
	if m.Status != core.Alive {
		why = "it does not answer, and " + silent
	}
	w.addOnce(core.Wait{Node: m.ID, Why: why})
}

func (w *waits) addOnce(wait core.Wait) {
	if !slices.ContainsFunc(w.all, func(o core.Wait) bool { return o.Node == wait.Node }) {
		w.all = append(w.all, wait)
	}
}

// members returns those members of a layout that were not removed from the cluster.
func (w *waits) members(l *ring.Layout) []*telemetry.MemberStatus {
	var out []*telemetry.MemberStatus
	for i := range w.st.Members {
		if m := &w.st.Members[i]; l.Has(m.ID) {
			out = append(out, m)
		}
	}
	return out
}

// copying adds the members that have not copied the partitions that they gain, and old owners
// without which they cannot. Then more than half of the nodes must agree that reads may move.
func (w *waits) copying(old, next *ring.Layout) {
	if w.st.Decisions.Cancelled == next.Name() || w.st.Decisions.Moved == next.Name() {
		return // the phase ends in a moment
	}
	// No copy ends before its old owners know the next layout. The live members only wait for the dead owner then.
	copiesWait := slices.ContainsFunc(w.members(next), w.hasMissedChange)
	for _, m := range w.members(next) {
		if m.Fill.IsFilling() && layouts.WaitsForFilled(old, next, &w.st.Decisions) {
			w.add(m, nodestatus.DescribeFilling(m)+", and no node may give its copies away until then", "has a new disk that is not filled")
		}
		if onlyWaits := copiesWait && m.Status == core.Alive; m.Synced != next.Name() && !onlyWaits {
			w.unsynced(m)
		}
	}
	switch {
	case len(w.all) > 0:
		w.sources(old, next)
		w.hints(old)
	case !w.filling(old):
		w.voting()
	}
}

// hasMissedChange reports whether a member is dead, owns a moving partition, and is known to have an earlier layout.
func (w *waits) hasMissedChange(m *telemetry.MemberStatus) bool {
	isBehind := !m.Stamp.IsZero() && m.Stamp.Older(w.st.Layouts.Stamp())
	return m.Status == core.Dead && isBehind && w.st.Layouts.Live[0].Has(m.ID) && layouts.ChangeOf(w.st).Involves(m.ID)
}

// mayHaveHints is why a change that lacks a copy waits for a dead member.
const mayHaveHints = "its hints may have the only copy of writes that were on a lost disk"

// unsynced adds a member that has not reported its copies of the next layout, if the change needs that member.
func (w *waits) unsynced(m *telemetry.MemberStatus) {
	switch layouts.ChangeOf(w.st).Needs(m.ID) {
	case layouts.NeedsOwner:
		doing := "it is copying its partitions"
		if m.ID == w.st.Self && w.st.Pulls > 0 {
			doing = fmt.Sprintf("it has copied %d of %d partitions", w.st.Pulls-w.st.PullsLeft, w.st.Pulls)
		}
		w.add(m, doing, "has not copied its partitions")
	case layouts.NeedsAnswer:
		w.add(m, "it has not confirmed the next layout", "has not confirmed the next layout")
	case layouts.NeedsHints:
		w.add(m, "", mayHaveHints)
	case layouts.NeedsVote:
		w.add(m, "", "more than half of the nodes in the next layout must be running")
	case layouts.NeedsNothing:
	}
}

// hints adds the dead members of the old layout, if others cannot finish copying without their hints.
func (w *waits) hints(old *ring.Layout) {
	if !layouts.ChangeOf(w.st).LacksCopy() {
		return
	}
	self := w.st.Member(w.st.Self)
	for _, m := range w.members(old) {
		if m.Status == core.Dead && m.HomeID == self.HomeID {
			w.add(m, "", mayHaveHints)
		}
	}
}

// filling adds the nodes of a new datacentre that still copies its data from the owners in a layout. It returns false if
// there is none.
func (w *waits) filling(l *ring.Layout) bool {
	dc, ok := topology.FilledDatacentre(l, &w.st.Decisions, func(name string) core.LayoutState {
		for i := range w.st.OtherDatacentres {
			if w.st.OtherDatacentres[i].ID == name {
				return w.st.OtherDatacentres[i].Layouts
			}
		}
		return core.LayoutState{}
	})
	for _, d := range dc.Founders {
		if m := w.st.Member(d.Node); m != nil {
			w.add(m, "it is copying its first data from this datacentre", "has not copied its first data from this datacentre")
		}
	}
	return ok
}

// sources adds the old owners that do not answer, if too few others have all writes of a
// partition that moves. Package handoff needs N-W+1 old owners that are filled, or else all.
func (w *waits) sources(old, next *ring.Layout) {
	need := old.Overlap(w.st.Quorums.W)
	known := make(map[id.Node]*telemetry.MemberStatus)
	for _, m := range w.members(old) {
		known[m.ID] = m
	}
	for _, move := range old.Moves(next) {
		if len(move.To) == 0 {
			continue
		}
		var silent []*telemetry.MemberStatus
		filled := 0
		for _, o := range old.Owners(move.Partition) {
			m := known[o]
			if m == nil {
				continue // it was removed, and nobody waits for it
			}
			if m.Status != core.Alive {
				silent = append(silent, m)
			} else if !m.Fill.IsFilling() {
				filled++
			}
		}
		if filled >= need {
			continue
		}
		for _, m := range silent {
			w.add(m, "", "has writes that others must copy")
		}
	}
}

// voting adds the voters that do not answer, if the others are too few for a decision.
func (w *waits) voting() {
	var silent []*telemetry.MemberStatus
	voters := w.st.Decisions.Voters
	for i := range w.st.Members {
		if m := &w.st.Members[i]; m.Status != core.Alive && slices.Contains(voters, m.Disk()) {
			silent = append(silent, m)
		}
	}
	w.majority(silent, len(voters))
}

// majority adds the silent ones of some nodes, if they are half of them or more.
func (w *waits) majority(silent []*telemetry.MemberStatus, of int) {
	if 2*(of-len(silent)) > of {
		return
	}
	for _, m := range silent {
		w.add(m, "", fmt.Sprintf("more than half of the %d nodes must agree", of))
	}
}

// moving adds the old owners of moving partitions that may still answer reads by the old layout.
func (w *waits) moving(old *ring.Layout) {
	stamp := w.st.Layouts.Stamp()
	for _, m := range w.members(old) {
		if m.Stamp.Older(stamp) && layouts.ChangeOf(w.st).Involves(m.ID) {
			w.add(m, "it still answers reads using the old layout", "may still answer reads using the old layout")
		}
	}
}

// planning adds who plans the next layout, if it must differ from the present one.
func (w *waits) planning(current *ring.Layout) {
	d := &w.st.Decisions
	wanted := layouts.WantedByStatus(w.st, d, current)
	if len(wanted) == 0 || layouts.IsWanted(current, wanted, d) || w.filling(current) {
		return
	}
	var silent []*telemetry.MemberStatus
	members := w.members(current)
	for _, m := range members {
		if m.Status != core.Alive {
			silent = append(silent, m)
		}
	}
	w.majority(silent, len(members))
	i := slices.IndexFunc(members, func(m *telemetry.MemberStatus) bool { return m.Status == core.Alive })
	if len(w.all) == 0 && i >= 0 {
		w.add(members[i], "it plans the next layout when the members have not changed for some time", "")
	}
}

// leaving adds the nodes that have no partitions any more, and still store what others need, or vote on guarded keys.
func (w *waits) leaving() {
	for i := range w.st.Members {
		m := &w.st.Members[i]
		if !w.st.Decisions.IsLeaving(m.Disk()) || w.st.Layouts.HasPartitions(m.ID) || m.State == core.Left {
			continue
		}
		if m.Delivered && w.st.Guard.Has(m.ID) {
			w.add(m, w.describeVote(m.ID), "votes on guarded keys until they have moved")
			continue
		}
		keeps := "it still stores writes for other nodes"
		if m.ID == w.st.Self {
			keeps = w.describeRest()
		}
		w.add(m, keeps, "may store writes that other nodes have missed")
		w.successors(m.ID, w.st.Layouts.Live[0])
	}
}

// describeVote says why a node that leaves still votes on guarded keys.
func (w *waits) describeVote(n id.Node) string {
	text := "it votes on guarded keys until they have moved"
	if why := layouts.GuardedNeed(w.st, n, true); why != "" && layouts.WaitsForOtherDatacentre(w.st) {
		text += "; " + why
	}
	return text
}

// successors adds the members that do not answer, if fewer than W others can take the writes of a node that leaves.
func (w *waits) successors(leaving id.Node, l *ring.Layout) {
	members, need := w.members(l), l.WriteQuorum(w.st.Quorums.W)
	silent := slices.DeleteFunc(slices.Clone(members), func(m *telemetry.MemberStatus) bool { return m.Status == core.Alive })
	if len(members)-len(silent) >= need {
		return
	}
	for _, m := range silent {
		w.add(m, "", fmt.Sprintf("%s must give each write that it still stores to its owner or to %d other nodes", leaving, need))
	}
}

// describeRest says what this node must still give to others.
func (w *waits) describeRest() string {
	var rest []string
	if n := w.st.UnownedPartitions; n > 0 {
		rest = append(rest, fmt.Sprintf("keys of %d partitions for their new owners", n))
	}
	if n := w.st.Hints.Records; n > 0 {
		var targets []string
		for _, p := range w.st.Hints.Pending {
			targets = append(targets, w.st.HintTarget(p.Target))
		}
		rest = append(rest, fmt.Sprintf("%d keys with writes that %s missed", n, strings.Join(targets, ", ")))
	}
	if len(rest) == 0 {
		return "it is checking whether it stores anything for other nodes"
	}
	return "it still stores " + strings.Join(rest, ", and ")
}

// Stopping returns which node may stop at present. Its Node is empty if none may.
func Stopping(st *telemetry.ClusterStatus, wall time.Duration) decision.Stop {
	a := applier{st: st, wall: wall}
	if s := st.Decisions.Stop; s.Node != "" && a.mayStillStop(s) {
		return s
	}
	return decision.Stop{}
}
