package membership

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/decision"
)

// admission says whether this node can trust its layouts. A new disk has them from the first member that it has reached, and
// that member may have been away since any earlier layout.
type admission struct {
	admitted   bool   // see core.View.Unadmitted
	votersLost bool   // see core.View.VotersLost
	revision   uint64 // counts the changes of both
}

// advanceAdmission notes when this disk is admitted, and when this node loses or finds its voters.
func (m *Machine) advanceAdmission() {
	a := &m.admission
	before := *a
	// A disk stays admitted, because it remembers all later layout changes that it takes part in.
	a.admitted = a.admitted || m.isAdmitted()
	switch {
	case m.voting.VotersLost():
		a.votersLost = true
	case a.votersLost && m.hasCaughtUp():
		a.votersLost = false
	}
	if *a != before {
		a.revision++
	}
}

// isAdmitted reports whether the voters have admitted this disk, and whether it has the layouts of their decisions.
func (m *Machine) isAdmitted() bool {
	decisions := &m.topology.Decisions
	if decisions.Number == 0 {
		// The disks of release 0.1 have no decisions until their layout change has ended, and that may wait for this disk.
		return true
	}
	// A decision that names this disk is younger than the disk, and so follows all decisions that the lost disk has known.
	return decisions.IsVoter(m.roster.Self.Disk()) && m.hasCaughtUp()
}

// hasCaughtUp reports whether the next view has the layouts and members that belong to this node's decisions. The decisions can
// arrive first, and reach the view before the layouts are durable.
func (m *Machine) hasCaughtUp() bool {
	decisions := &m.topology.Decisions
	isUnknown := func(voter decision.Disk) bool {
		return !m.roster.IsKnown(voter.Node) && !decisions.HasRemoved(voter.Node)
	}
	return m.roster.IsDurable() && !m.planner.LacksLayouts() && !slices.ContainsFunc(decisions.Voters, isUnknown)
}
