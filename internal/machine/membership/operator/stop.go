package operator

import (
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// stopTime is how long a node may take from the permission to stop until its end. If it still
// runs then, others may stop.
const stopTime = 2 * time.Minute

// stop lets a node stop for a short time, if the cluster can be without it. The node may return with an empty disk, so
// it must not have the last copy of anything.
func (a *applier) stop(n id.Node) {
	m, ok := a.find(n)
	if !ok {
		return
	}
	if by := a.state.Stop; by.Node != "" && by.Node != n && a.mayStillStop(by) {
		a.refuse("%s may stop until %s; wait until it is back", by.Node, time.Unix(0, by.Until).UTC().Format(time.RFC3339))
		return
	}
	permission := decision.Stop{Node: n, Start: m.Start, Until: int64(a.wall + stopTime)}
	switch {
	case m.DiskHangs:
		a.refuse("the disk of %s hangs, so the cluster already works without it; if the disk does not recover, stop the node without this check", n)
	case m.Status != core.Alive && !m.Stopped:
		a.refuse("%s does not answer", n)
	case m.Fill.Kept != core.KeptNone:
		// The other owners may have lost the same records. If this node returned with an empty disk, they would be gone
		// for good.
		a.refuse("%s keeps damaged tables, which may have the only copy of some writes; 'dynamo status' says what to do", n)
	case m.Fill.IsFilling():
		if a.isOnlyUnfilled(n) && a.hasQuorumsWithout(n) && a.hasMajoritiesWithout(n) {
			a.state.Stop = permission
		}
	case a.st.Layouts.Phase != core.PhaseDone:
		a.refuse("partitions are being copied to new owners; wait until the layout is stable")
	case !m.Delivered:
		a.refuse("%s stores writes that other nodes have missed, and may be the only one that has them; wait until the others have received them", n)
	case !a.hasQuorumsWithout(n), !a.hasMajoritiesWithout(n), !a.hasCompared(&m), !a.hasNoSilentFallback(n):
	default:
		a.state.Stop = permission
	}
}

// isOnlyUnfilled reports whether no other member of the layout is unfilled.
func (a *applier) isOnlyUnfilled(n id.Node) bool {
	for _, o := range a.st.Layouts.Reading().Members() {
		if m := a.st.Member(o.ID); o.ID != n && m != nil && m.Fill.IsFilling() {
			// The two may have acknowledged a write alone, as owners or as fallbacks. If both could stop and get empty
			// disks again, it would be lost.
			a.refuse("%s and %s both have new disks, and may be the only nodes that have some writes; wait until one of them is filled", n, o.ID)
			return false
		}
	}
	return true
}

// hasNoSilentFallback reports whether all members answer that last said that they store writes for others.
func (a *applier) hasNoSilentFallback(n id.Node) bool {
	if !a.layout.HasFallbacks() || !a.layout.Has(n) {
		return true
	}
	for _, o := range a.layout.Members() {
		if m := a.st.Member(o.ID); o.ID != n && m != nil && m.Status != core.Alive && !m.Delivered {
			// The quorums count only owners. A write may be on this fallback and on n alone, and the fallback may be lost.
			a.refuse("%s does not answer, and stores writes for other nodes, of which %s may have the only other copy; start %[1]s, or remove it", o.ID, n)
			return false
		}
	}
	return true
}

// hasCompared reports whether a member has compared its partitions with the other owners since a disk was last lost.
func (a *applier) hasCompared(m *telemetry.MemberStatus) bool {
	disks := core.DisksDigest(a.layout, func(n id.Node) uint64 {
		if member := a.st.Member(n); member != nil {
			return member.DiskState()
		}
		return 0
	})
	isOutdated := m.Compared != 0 && m.Compared != disks
	if !isOutdated || !a.layout.HasFallbacks() || !a.layout.Has(m.ID) {
		return true
	}

	// The lost disk may have had the only other copy of a write, as a hint. If this member stopped and returned with an
	// empty disk, the write would be lost.
	a.refuse("%s has not compared its data with the other owners since the nodes or their disks have changed, and may be the only one that has some writes; wait until it has done so", m.ID)
	return false
}

// mayStillStop reports whether a node that may stop has not returned yet. It has returned when it can
// be reached too: its name may still lead to the address that it had before.
func (a *applier) mayStillStop(s decision.Stop) bool {
	m := a.st.Member(s.Node)
	if m == nil {
		return false
	}
	if m.Start != s.Start { // it has restarted
		return m.Status != core.Alive || !m.Reached
	}
	return int64(a.wall) < s.Until || m.Stopped
}

// hasQuorumsWithout reports whether each partition keeps its quorums without a node. Owners that are not filled count as
// missing.
func (a *applier) hasQuorumsWithout(n id.Node) bool {
	verdict := nodestatus.Judge(a.st, nodestatus.Question{Policy: nodestatus.Policy{Strict: true}, Stopping: n})
	if len(verdict.Failing) == 0 {
		return true
	}
	l, p := a.layout, verdict.Failing[0]
	var silent, reasons []string
	for _, o := range l.Owners(p) {
		switch m := a.st.Member(o); {
		case o == n:
		case m != nil && nodestatus.Doubt(a.st, m) != "":
			reasons = append(reasons, nodestatus.Doubt(a.st, m))
		case m == nil || m.Status != core.Alive:
			silent = append(silent, string(o))
		}
	}
	left := l.OwnerCount() - 1 - len(silent) - len(reasons)
	need := max(l.ReadQuorum(a.st.Quorums.R), l.WriteQuorum(a.st.Quorums.W))
	a.refuse("partition %d would have %d of the %d owners that requests need%s", p, left, need, because(silent, reasons))
	return false
}

// because returns the end of a sentence that says why owners are missing.
func because(silent, reasons []string) string {
	switch len(silent) {
	case 0:
	case 1:
		reasons = append(reasons, silent[0]+" does not answer")
	default:
		reasons = append(reasons, "these nodes do not answer: "+strings.Join(silent, ", "))
	}
	if len(reasons) == 0 {
		return ""
	}
	return ", because " + strings.Join(reasons, ", and ")
}
