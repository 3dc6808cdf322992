package operator

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// maxDatacentreBytes limits the name of a datacentre with its own copies, like that in the settings of a node.
const maxDatacentreBytes = ring.MaxZoneBytes

// setCopies changes the number of copies in each datacentre. The first time it divides the cluster.
func (a *applier) setCopies() {
	all := slices.Clone(a.change.Copies)
	slices.SortFunc(all, func(x, y clientop.Copies) int { return strings.Compare(x.Datacentre, y.Datacentre) })
	for i, c := range all {
		switch {
		case c.Datacentre == "":
			a.refuse("a datacentre has no name; write, for example, eu=3,us=3")
		case len(c.Datacentre) > maxDatacentreBytes:
			a.refuse("the name of datacentre %.20s… has %d bytes; at most %d are allowed", c.Datacentre, len(c.Datacentre), maxDatacentreBytes)
		case !utf8.ValidString(c.Datacentre):
			a.refuse("the name of datacentre %q is not valid UTF-8", c.Datacentre)
		case c.Replicas < 1 || c.Replicas > ring.MaxReplicas:
			a.refuse("%d copies in %s; 1 to %d are allowed", c.Replicas, c.Datacentre, ring.MaxReplicas)
		case i > 0 && all[i-1].Datacentre == c.Datacentre:
			a.refuse("datacentre %s is named twice", c.Datacentre)
		case i == decision.MaxDatacentres:
			a.refuse("%d datacentres; at most %d are allowed", len(all), decision.MaxDatacentres)
		}
	}
	if a.refusal != "" || !a.allPlaced(all) {
		return
	}
	if a.state.Home == "" {
		a.state.Home = a.largestDatacentre(all)
		if len(all) > 1 {
			a.noteGuardedDatabase0()
		}
	}
	for _, c := range all {
		a.setCopiesOf(c)
	}
}

// setCopiesOf changes the number of copies in one datacentre.
func (a *applier) setCopiesOf(c clientop.Copies) {
	if c.Datacentre == a.state.Home {
		a.state.Replicas, a.state.Quorums = c.Replicas, ring.Majority(c.Replicas)
		a.noteCopies()
		return
	}
	self := a.st.Member(a.st.Self)
	switch copies, has := a.copiesIn(c.Datacentre); {
	case self == nil || len(a.st.OtherDatacentres) > 0 && a.st.OtherDatacentres[0].ID < self.HomeID:
		a.refuse("%s is a node of %s, and the nodes of the first datacentre decide this; %s", a.st.Self, a.state.Home, a.referTo(a.st.OtherDatacentres[0].ID))
	case has && copies != c.Replicas:
		a.refuse("the nodes of %s decide on its copies; ask one of them", c.Datacentre)
	case has:
		a.note("%s already has its own copies", c.Datacentre)
	default:
		a.state = a.state.WithDatacentre(decision.Datacentre{Name: c.Datacentre, Replicas: c.Replicas, Quorums: ring.Majority(c.Replicas)})
		if n := a.countIn(c.Datacentre); n < c.Replicas {
			a.note("%s has %d nodes and needs %d; it gets its copies when it has them", c.Datacentre, n, c.Replicas)
		}
	}
}

// copiesIn returns the number of copies in another datacentre. has is false if it has none of its own yet, or any more.
func (a *applier) copiesIn(datacentre string) (copies int, has bool) {
	if s := a.st.DatacentreNamed(datacentre); s != nil {
		return s.Decisions.Replicas, true
	}
	s, _ := a.state.DatacentreNamed(datacentre)
	return s.Replicas, len(s.Founders) > 0 && !a.st.IsRemovedDatacentre(s.ID())
}

// allPlaced reports whether each member belongs to a datacentre that has copies or gets them.
func (a *applier) allPlaced(all []clientop.Copies) bool {
	self := a.st.Member(a.st.Self)
	for _, m := range a.st.Members {
		_, removed := a.state.FindRemoved(m.Disk())
		if removed || a.state.IsLeaving(m.Disk()) || self != nil && m.HomeID != self.HomeID {
			continue
		}
		if m.Datacentre == "" {
			a.refuse("%s has no datacentre; start it with --datacentre", m.ID)
			return false
		}
		_, known := a.state.DatacentreNamed(m.Datacentre)
		known = known || a.st.DatacentreNamed(m.Datacentre) != nil
		if !known && m.Datacentre != a.state.Home && !slices.ContainsFunc(all, func(c clientop.Copies) bool { return c.Datacentre == m.Datacentre }) {
			a.refuse("%s is in datacentre %s, which would have no copies; name it too, or let the node leave", m.ID, m.Datacentre)
			return false
		}
	}
	return true
}

// largestDatacentre returns the datacentre whose nodes own the most partitions. It keeps the present layout, so the
// least data moves.
func (a *applier) largestDatacentre(all []clientop.Copies) (home string) {
	most := -1
	for _, c := range all {
		load := 0
		for _, m := range a.st.Members {
			if m.Datacentre == c.Datacentre {
				load += a.layout.Load(m.ID)
			}
		}
		if load > most {
			home, most = c.Datacentre, load
		}
	}
	return home
}

// countIn returns the number of members in a datacentre.
func (a *applier) countIn(datacentre string) (n int) {
	for _, m := range a.st.Members {
		if m.Datacentre == datacentre && !a.state.IsLeaving(m.Disk()) {
			n++
		}
	}
	return n
}

// removeDatacentre removes a datacentre that is lost for good, with all disks that ever belonged to it, and those
// of its nodes that wait in this one.
func (a *applier) removeDatacentre(name string) {
	lost := a.st.DatacentreNamed(name)
	dc, planned := a.state.DatacentreNamed(name)
	before := len(a.state.Removed)
	for i := range a.st.Members {
		m := &a.st.Members[i]
		usesLostLayout := lost != nil && m.HomeID == lost.ID
		if m.Datacentre != name && !usesLostLayout {
			continue
		}
		if reason := a.removalBlocker(m, name, lost); reason != "" {
			a.refuse("%s", reason)
			return
		}
		if m.Datacentre == name {
			a.state = a.state.WithRemoved(decision.Removal{Disk: m.Disk()})
		}
	}
	switch {
	case lost == nil && !planned && a.isRemovedDatacentre(name):
		a.note("%s has already been removed", name)
		return
	case lost == nil && !planned:
		a.refuse("there is no datacentre %s with its own copies", name)
		return
	case !a.change.Force && a.isDrained(name):
		a.refuse("%s", nodestatus.ForDrainedDatacentre(name))
		return
	case !a.change.Force && (lost != nil || len(a.state.Removed) > before):
		a.refuse("writes that only %s has would be lost, and its nodes could not return with their data; start them again, or use --force if they are permanently lost", name)
		return
	case lost != nil:
		a.state = a.state.WithRemovedDatacentre(decision.RemovedDatacentre{ID: lost.ID, Name: name})
		a.inheritDecisions(&lost.Decisions)
	}
	if len(dc.Founders) > 0 {
		a.state = a.state.WithRemovedDatacentre(decision.RemovedDatacentre{ID: dc.ID(), Name: name})
	}
	a.state = a.state.WithoutDatacentre(name)
	a.mayLoseGuarded()
}

// inheritDecisions takes over the decisions of a removed datacentre that must outlast it.
func (a *applier) inheritDecisions(lost *decision.State) {
	// A disk that only that datacentre has removed could otherwise return, and bring back values whose tombstones are
	// gone.
	a.state = a.state.WithRemovalsOf(lost)
	a.state.Format = max(a.state.Format, lost.Format) // the other datacentres have data in this format too
}

// isRemovedDatacentre reports whether the nodes of this datacentre have removed a datacentre.
func (a *applier) isRemovedDatacentre(name string) bool {
	return slices.ContainsFunc(a.state.RemovedDatacentres, func(r decision.RemovedDatacentre) bool { return r.Name == name })
}

// removalBlocker returns why a member prevents the removal of the named datacentre, or "". lost is nil if that datacentre
// has no replicas of its own.
func (a *applier) removalBlocker(m *telemetry.MemberStatus, name string, lost *core.Datacentre) string {
	// A member can be configured for one datacentre and still use the layout of another. If it uses that of this node,
	// its removal would drop replicas of this datacentre.
	usesLostLayout := lost != nil && m.HomeID == lost.ID
	if !usesLostLayout && (a.layout.Has(m.ID) || name == a.state.Home) {
		return fmt.Sprintf("%s has the same copies as this node; remove its nodes one by one", m.ID)
	}

	// A node of a further datacentre may wait in the lost one for replicas of its own. It stores nothing and joins again
	// by itself, so it may keep running.
	isGuest := m.Datacentre != name
	if isGuest && m.Delivered && !lost.Layouts.HasPartitions(m.ID) {
		return ""
	}

	// Any other running member could still accept writes, which would be lost.
	if m.Status == core.Alive || m.Status == core.Suspected {
		return fmt.Sprintf("%s is %v; a datacentre can be removed when none of its nodes answers", m.ID, m.Status)
	}
	return ""
}

func (a *applier) isDrained(datacentre string) bool {
	return slices.Contains(nodestatus.DrainedDatacentres(a.st), datacentre)
}

// referTo tells the operator how to get a decision of another datacentre: from a node there that answers, if there is one.
func (a *applier) referTo(datacentreID string) string {
	for _, m := range a.st.Members {
		if m.HomeID == datacentreID && m.Status != core.Dead {
			return "ask one of them, for example at " + m.Addr
		}
	}
	for i := range a.st.OtherDatacentres {
		switch s := &a.st.OtherDatacentres[i]; {
		case s.ID != datacentreID:
		case a.isDrained(s.Name()):
			return "none of them answers; " + nodestatus.ForDrainedDatacentre(s.Name())
		default:
			return "none of them answers; " + nodestatus.ForSilentDatacentre(s.Name())
		}
	}
	return "none of them answers"
}

// getsFirstCopies reports whether the datacentre of this node still copies its first layout from another one.
func (a *applier) getsFirstCopies() bool {
	self := a.st.Member(a.st.Self)
	return self != nil && len(a.st.Layouts.Live) == 2 && !slices.ContainsFunc(a.st.Layouts.Live[0].Members(), func(member ring.Member) bool {
		m := a.st.Member(member.ID)
		return m == nil || m.HomeID == self.HomeID
	})
}
