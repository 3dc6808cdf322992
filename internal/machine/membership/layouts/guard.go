package layouts

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// GuardedWaits returns the members that the move of guarded keys waits for. A member may occur more than once.
func GuardedWaits(st *telemetry.ClusterStatus) (all []core.Wait) {
	if !st.GuardedKeysMove() {
		return nil
	}
	g := st.Guarded()
	for _, n := range g.Copying {
		switch m := st.Member(n); {
		case m == nil || !st.HasDisk(st.Guard.Newest().DiskOf(n)): // the next guard replaces it
		case m.Status != core.Alive:
			all = append(all, core.Wait{Node: n, Why: "it does not answer, and has not copied its guarded keys"})
		case g.Lost > 0 && !st.Guard.Forced:
			all = append(all, core.Wait{Node: n, Why: "it cannot copy guarded keys, because too many disks of their owners are lost"})
		default:
			all = append(all, core.Wait{Node: n, Why: "it is copying guarded keys"})
		}
	}
	if len(all) == 0 {
		return deciders(st)
	}
	return append(all, silentSources(st)...)
}

// silentSources returns the old owners that do not answer, in the partitions that cannot be copied without them.
func silentSources(st *telemetry.ClusterStatus) (all []core.Wait) {
	old := st.Guard.Live[0]
	for p := range ring.Partition(st.Guard.Partitions()) {
		disks := slices.DeleteFunc(slices.Clone(old.Owners(p)), func(d decision.Disk) bool { return !st.HasDisk(d) })
		silent := slices.DeleteFunc(slices.Clone(disks), func(d decision.Disk) bool { return st.Member(d.Node).Status == core.Alive })
		copied := slices.ContainsFunc(st.Guard.Newest().Owners(p), func(d decision.Disk) bool { return st.Guard.Copies(d, p) })
		if !copied || len(disks)-len(silent) >= old.Sources(p) {
			continue
		}
		for _, d := range silent {
			all = append(all, core.Wait{Node: d.Node, Why: "it does not answer, and has guarded keys that others must copy"})
		}
	}
	return all
}

// deciders returns who must decide on the next guard: a member of the first datacentre, or its silent members if the others are
// too few.
func deciders(st *telemetry.ClusterStatus) []core.Wait {
	first := st.Layouts.Newest()
	if self := st.Member(st.Self); self != nil && len(st.OtherDatacentres) > 0 && st.OtherDatacentres[0].ID < self.HomeID {
		first = st.OtherDatacentres[0].Layouts.Newest()
	}
	var alive, silent []core.Wait
	for _, member := range first.Members() {
		switch m := st.Member(member.ID); {
		case m == nil:
		case m.Status == core.Alive:
			alive = append(alive, core.Wait{Node: m.ID, Why: "it is deciding on the next owners of guarded keys"})
		default:
			silent = append(silent, core.Wait{Node: m.ID, Why: "it does not answer, and must agree on the next owners of guarded keys"})
		}
	}
	if len(alive) > len(silent) {
		return alive[:1]
	}
	return silent
}

// WaitsForOtherDatacentre reports whether guarded keys cannot move because a member of another datacentre is dead.
func WaitsForOtherDatacentre(st *telemetry.ClusterStatus) bool {
	self := st.Member(st.Self)
	return self != nil && slices.ContainsFunc(GuardedWaits(st), func(w core.Wait) bool {
		m := st.Member(w.Node)
		return m.Status == core.Dead && m.HomeID != self.HomeID
	})
}

// GuardedNeed says why guarded keys need a member's vote, or returns "". The member stops for good, or for a short time,
// after which it may return with an empty disk.
//
// A partition that has a majority must keep it. One that has none, as during a cut, must keep a majority of the owners in
// the member's datacentre. The other datacentres follow the same rule, so together they have a majority when the cut ends.
func GuardedNeed(st *telemetry.ClusterStatus, n id.Node, forGood bool) string {
	for p := range ring.Partition(st.Guard.Partitions()) {
		available := !slices.ContainsFunc(st.Guard.Live, func(g *decision.Group) bool { return !hasMajority(st, g, p) })
		for _, g := range st.Guard.Live {
			if d := g.DiskOf(n); !g.Owns(d, p) || !st.HasDisk(d) {
				continue
			}
			owners, harm := g.Owners(p), "would lose their majority"
			if !available {
				owners, harm = datacentreOwners(g, n, p), "have no majority at present, and might never get one back"
			}
			if why := missingVotes(st, owners, n, forGood); why != "" {
				return fmt.Sprintf("guarded keys %s without %s, because %s", harm, n, why)
			}
		}
	}
	return ""
}

// hasMajority reports whether more than half of a partition's owners in a group may vote.
func hasMajority(st *telemetry.ClusterStatus, g *decision.Group, p ring.Partition) bool {
	votes := 0
	for _, d := range g.Owners(p) {
		if st.HasDisk(d) && st.Member(d.Node).Status != core.Dead {
			votes++
		}
	}
	return votes >= g.Majority(p)
}

// datacentreOwners returns the owners of a partition in the datacentre of one of them.
func datacentreOwners(g *decision.Group, n id.Node, p ring.Partition) []decision.Disk {
	l := g.Layouts[slices.IndexFunc(g.Layouts, func(l *ring.Layout) bool { return l.Owns(n, p) })]
	return slices.DeleteFunc(slices.Clone(g.Owners(p)), func(d decision.Disk) bool { return !l.Owns(d.Node, p) })
}

// missingVotes says why some owners have no majority without one of them, or returns "". Two owners or one pause at each
// restart, so for a short stop all others are enough.
func missingVotes(st *telemetry.ClusterStatus, owners []decision.Disk, n id.Node, forGood bool) string {
	var reasons []string
	for _, d := range owners {
		switch m := st.Member(d.Node); {
		case d.Node == n:
		case m == nil || m.State == core.Left:
			reasons = append(reasons, fmt.Sprintf("%s is no longer an owner", d.Node))
		case !st.HasDisk(d):
			reasons = append(reasons, fmt.Sprintf("%s has not copied them to its new disk", d.Node))
		case m.Status != core.Alive:
			reasons = append(reasons, fmt.Sprintf("%s does not answer", d.Node))
		case forGood && (m.State == core.Leaving || st.Decisions.IsLeaving(m.Disk())):
			reasons = append(reasons, fmt.Sprintf("%s is leaving too", d.Node))
		}
	}
	switch {
	case len(owners)-1-len(reasons) > len(owners)/2, len(reasons) == 0 && !forGood:
		return ""
	case len(reasons) == 0:
		return "too few other owners are left"
	}
	return strings.Join(reasons, ", and ")
}

// mayTakeVoteAway reports whether this node may leave although it votes on guarded keys. Usually it stays until they have
// moved, but it does not wait for another datacentre unless they need it.
func (pl *Planner) mayTakeVoteAway() bool {
	t, self := pl.topology, pl.roster.Self
	st := &telemetry.ClusterStatus{Self: self.ID, Layouts: t.Published, OtherDatacentres: t.OthersView(), Decisions: t.Decisions}
	t.AnyDecisions(func(s *decision.State) bool {
		if s.Guard.NameOrZero().Compare(st.Guard.NameOrZero()) > 0 {
			st.Guard = s.Guard
		}
		return false
	})
	st.Members = []telemetry.MemberStatus{{Member: self, Status: core.Alive}}
	for _, p := range pl.roster.Peers {
		st.Members = append(st.Members, p.Health.MemberStatus())
	}
	slices.SortFunc(st.Members, func(a, b telemetry.MemberStatus) int { return strings.Compare(string(a.ID), string(b.ID)) })
	return WaitsForOtherDatacentre(st) && GuardedNeed(st, self.ID, true) == ""
}
