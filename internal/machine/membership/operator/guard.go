package operator

import (
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/layouts"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// acceptGuardedLoss lets the new owners of guarded keys copy whatever is left.
func (a *applier) acceptGuardedLoss() {
	g, lost := a.state.Guard, a.st.Guarded().Lost
	self := a.st.Member(a.st.Self)
	keeper := slices.IndexFunc(a.st.Members, func(m telemetry.MemberStatus) bool { return m.Fill.Kept != core.KeptNone })
	switch {
	case lost == 0:
		a.note("no partition has lost its guarded keys; nothing was changed")
	case self == nil || len(a.st.OtherDatacentres) > 0 && a.st.OtherDatacentres[0].ID < self.HomeID:
		a.refuse("the nodes of datacentre %s decide about guarded keys; %s", a.st.OtherDatacentres[0].Name(), a.referTo(a.st.OtherDatacentres[0].ID))
	case keeper >= 0:
		a.refuse("%s keeps damaged tables, which may have guarded keys; stop it and use 'dynamo salvage' first", a.st.Members[keeper].ID)
	case !a.change.Force:
		a.refuse("%d partitions have lost too many disks: their guarded keys may get older values back or be missing, so a lock "+
			"may get a second holder; members that this node does not know may still serve these keys, so check that 'dynamo status' "+
			"lists all members, stop the programs that hold locks, and use --force", lost)
	case !g.IsChanging() || !g.Live[0].Equal(a.st.Guard.Live[0]) || g.Name.Number+decision.LossGap >= decision.MaxGuardNumber:
		a.refuse("the next owners of the guarded keys are not decided yet; try again in a moment")
	case g.Forced:
		a.note("the loss has already been accepted; the new owners are copying what is left")
	default:
		a.state.Guard = decision.NewGuard(g.Name.Number+decision.LossGap, true, g.Live...)
		a.note("the guarded keys of %d partitions continue with the remaining data; versions keep increasing", lost)
	}
}

// hasMajoritiesWithout reports whether guarded keys can be without a node for a short time.
func (a *applier) hasMajoritiesWithout(n id.Node) bool {
	if a.st.Guard == nil || a.st.Guarded().Lost > 0 {
		return true
	}
	why := layouts.GuardedNeed(a.st, n, false)
	if why != "" {
		a.refuse("%s; wait until 'dynamo status' shows all nodes alive and the layout stable", why)
	}
	return why == ""
}

// mayLoseGuarded reports whether guarded keys can lose the disks that the change removes.
func (a *applier) mayLoseGuarded() bool {
	after := *a.st
	after.Members = slices.DeleteFunc(slices.Clone(after.Members), func(m telemetry.MemberStatus) bool {
		_, removed := a.state.FindRemoved(m.Disk())
		return removed
	})
	lost := after.Guarded().Lost
	if lost == a.st.Guarded().Lost {
		return true
	}
	text := fmt.Sprintf("the guarded keys of %d partitions lose too many disks, and stay unavailable until you accept the loss", lost)
	if !a.change.Force {
		a.refuse("%s; start the missing nodes again, or use --force if they are permanently lost", text)
		return false
	}
	a.note("%s", text)
	return true
}

// noteCut says what guarded keys risk if one of their owners leaves while another datacentre is cut off.
func (a *applier) noteCut(n id.Node) {
	for i := range a.st.OtherDatacentres {
		s := &a.st.OtherDatacentres[i]
		answers := slices.ContainsFunc(a.st.Members, func(m telemetry.MemberStatus) bool { return m.HomeID == s.ID && m.Status != core.Dead })
		if !answers && a.st.Guard.Has(n) {
			a.note("%s does not answer, so %s may leave before its guarded keys have moved; if %[1]s is permanently lost, remove it first, "+
				"or these keys may be lost", s.Name(), n)
		}
	}
}
