package layouts

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Next plans the layout after the current one. A replacement comes first and alone, so
// that nothing else moves with it.
func Next(current *ring.Layout, number uint64, d *decision.State, wanted []ring.Member) (*ring.Layout, error) {
	for _, l := range d.Leaving {
		if l.Replacement == "" || !current.Has(l.Node) || current.Has(l.Replacement) {
			continue
		}
		i := slices.IndexFunc(wanted, func(m ring.Member) bool { return m.ID == l.Replacement })
		if i >= 0 {
			return current.Replace(number, l.Node, wanted[i])
		}
	}
	replicas, quorums := WantedCopies(current, d)
	next, err := current.Plan(number, wanted, replicas)
	if err == nil {
		next, err = next.WithFallbackLimit(d.Fallbacks.Limit)
	}
	if err != nil || next.Quorums() == quorums {
		return next, err
	}
	return next.WithQuorums(quorums)
}

// WantedCopies returns N, R and W of the layout after the current one.
func WantedCopies(current *ring.Layout, d *decision.State) (replicas int, q ring.Quorums) {
	if d.Replicas == 0 {
		return current.Replicas(), current.Quorums()
	}
	return d.Replicas, d.Quorums
}

// IsWanted reports whether a layout has the members, copies and fallbacks that the next one must have.
func IsWanted(l *ring.Layout, wanted []ring.Member, d *decision.State) bool {
	replicas, quorums := WantedCopies(l, d)
	return slices.Equal(wanted, l.Members()) && replicas == l.Replicas() && quorums == l.Quorums() && d.Fallbacks.Limit == l.FallbackLimit()
}

// wantedMembers returns the members that the layout after the current one must have. Nodes
// that leave are not among them, nor spare nodes that replace no other one. Without auto, only
// replacements can become members, and the others keep their zones and weights.
func wantedMembers(all []core.Member, homeID string, d *decision.State, current *ring.Layout, auto bool) []ring.Member {
	var wanted []ring.Member
	for _, rec := range all {
		if rec.HomeID != homeID || d.Home != "" && rec.Datacentre != d.Home {
			continue
		}
		replaces := slices.ContainsFunc(d.Leaving, func(l decision.Leaving) bool { return l.Replacement == rec.ID })
		member := Member(rec)
		known, isMember := ring.Member{}, false
		if current != nil {
			known, isMember = current.Member(rec.ID)
		}
		wants := auto && (rec.State == core.Joining || rec.State == core.Active)
		if isMember && !auto {
			member = known
		}
		if _, removed := d.FindRemoved(rec.Disk()); (wants || replaces || isMember) && !removed && !d.IsLeaving(rec.Disk()) {
			wanted = append(wanted, member)
		}
	}
	return wanted
}

// WantedByStatus returns the members that the next layout must have, by what a node's status shows.
func WantedByStatus(st *telemetry.ClusterStatus, d *decision.State, current *ring.Layout) []ring.Member {
	all := make([]core.Member, len(st.Members))
	homeID := ""
	for i, m := range st.Members {
		all[i] = m.Member
		if m.ID == st.Self {
			homeID = m.HomeID
		}
	}
	return wantedMembers(all, homeID, d, current, !st.FixedMembers)
}

// Member returns a member as layouts describe it.
func Member(m core.Member) ring.Member {
	return ring.Member{ID: m.ID, Zone: m.Zone, Weight: m.Weight}
}
