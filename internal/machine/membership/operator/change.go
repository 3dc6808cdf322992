package operator

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/layouts"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Apply returns the decisions after an operator's change, and notes about it. st is the state
// of the cluster, and wall the present time. If the change is not possible, refusal says why.
func Apply(st *telemetry.ClusterStatus, wall time.Duration, c *clientop.Change, s decision.State) (next decision.State, notes []string, refusal string) {
	a := applier{st: st, wall: wall, change: c, state: s, layout: st.Layouts.Newest()}
	switch c.Kind {
	case clientop.LeaveNode:
		a.leave(c.Nodes[0], "")
	case clientop.DrainDatacentre:
		a.drain(c.Datacentre)
	case clientop.RemoveNodes:
		a.remove()
	case clientop.ReplaceNode:
		a.replace(c.Nodes[0], c.Replacement)
	case clientop.StopNode:
		a.stop(c.Nodes[0])
	case clientop.SetReplicas:
		if len(c.Copies) > 0 {
			a.setCopies()
		} else {
			a.setReplicas()
		}
	case clientop.SetFallbacks:
		a.setFallbacks()
	case clientop.SetDatabase0:
		a.setDatabase0()
	case clientop.CancelChange:
		a.cancel()
	case clientop.AcceptLoss:
		a.acceptLoss()
	}
	return a.state, a.notes, a.refusal
}

// Advice returns the commands for lost nodes that a node would accept.
func Advice(st *telemetry.ClusterStatus) nodestatus.Advice {
	return nodestatus.AdviceOf(st, func(c *clientop.Change) bool {
		_, _, refusal := Apply(st, 0, c, st.Decisions) // only the permission to stop depends on the time
		return refusal == ""
	})
}

// StatusOf returns all parts of a node's status that follow from st and its policy. The times are in the location at.
func StatusOf(st *telemetry.ClusterStatus, policy nodestatus.Policy, at *time.Location) nodestatus.Status {
	out := nodestatus.Of(*st, at)
	out.Availability = nodestatus.AvailabilityOf(st, policy)
	out.Advice = Advice(st)
	return out
}

// Preview returns the layout that follows on an operator's change, without changing anything.
// next is nil if the layout stays. The notes and the refusal are those of Apply.
func Preview(st *telemetry.ClusterStatus, wall time.Duration, c *clientop.Change) (next *ring.Layout, notes []string, refusal string) {
	before := st.Decisions
	after, notes, refusal := Apply(st, wall, c, before)
	if refusal != "" || st.Layouts.Newest() == nil {
		return nil, notes, refusal
	}
	current := st.Layouts.Newest()
	if after.Cancelled != before.Cancelled {
		return st.Layouts.Live[0], notes, ""
	}
	a := applier{st: st, state: after, layout: current}
	wanted := a.wanted()
	if layouts.IsWanted(current, wanted, &after) {
		return nil, notes, ""
	}
	next, err := layouts.Next(current, current.Name().Number+1, &after, wanted)
	if err != nil {
		return nil, notes, err.Error()
	}
	return next, notes, ""
}

// applier applies one change. The first refusal ends it.
type applier struct {
	st      *telemetry.ClusterStatus
	wall    time.Duration
	change  *clientop.Change
	state   decision.State
	layout  *ring.Layout // the newest one
	notes   []string
	refusal string
}

func (a *applier) refuse(format string, args ...any) { a.refusal = fmt.Sprintf(format, args...) }

func (a *applier) note(format string, args ...any) {
	a.notes = append(a.notes, fmt.Sprintf(format, args...))
}

// find returns a member. If there is none with this ID, it refuses the change.
func (a *applier) find(n id.Node) (telemetry.MemberStatus, bool) {
	if m := a.st.Member(n); m != nil {
		if self := a.st.Member(a.st.Self); self != nil && m.HomeID != self.HomeID {
			a.refuse("%s belongs to datacentre %s, whose nodes decide about it; %s", n, m.Datacentre, a.referTo(m.HomeID))
			return telemetry.MemberStatus{}, false
		}
		return *m, true
	}
	var names []string
	for _, m := range a.st.Members[:min(len(a.st.Members), 20)] {
		names = append(names, string(m.ID))
	}
	if len(names) < len(a.st.Members) {
		names = append(names, "…")
	}
	a.refuse("there is no node %s in the cluster; its nodes are %s", n, strings.Join(names, ", "))
	return telemetry.MemberStatus{}, false
}

// leave makes a node give away its partitions: to one other node, or to all.
func (a *applier) leave(n, replacement id.Node) {
	if a.isRemovedNode(n) {
		a.note("%s is no longer a member", n)
		return
	}
	m, ok := a.find(n)
	switch {
	case !ok:
	case a.state.IsLeaving(m.Disk()) && replacement == "":
		a.note("%s is already leaving", n)
	case m.Status != core.Alive:
		advice := Advice(a.st)
		a.refuse("%s does not answer, so it cannot hand over its data; %s", n, advice.ForDead(string(n)))
	case replacement == "" && a.countStaying(n) == 0:
		a.refuse("%s is the last node; its data would be lost", n)
	default:
		a.state = a.state.WithLeaving(decision.Leaving{Disk: m.Disk(), Replacement: replacement})
		if replacement == "" {
			a.noteCopies()
		}
		a.noteCut(n)
	}
}

// countStaying returns how many members keep partitions without the given ones.
func (a *applier) countStaying(without ...id.Node) int {
	n := 0
	for _, m := range a.wanted() {
		if !slices.Contains(without, m.ID) {
			n++
		}
	}
	return n
}

// wanted returns the members of the next layout after the change so far.
func (a *applier) wanted() []ring.Member {
	return layouts.WantedByStatus(a.st, &a.state, a.layout)
}

// noteCopies says if the cluster will have fewer nodes than copies.
func (a *applier) noteCopies() {
	replicas, _ := layouts.WantedCopies(a.layout, &a.state)
	if n := len(a.wanted()); n < replicas {
		a.note("each key will have %d copies instead of %d, because there are no more nodes", n, replicas)
	}
}

// isLeaving reports whether a member gives its data away at the moment.
func (a *applier) isLeaving(d decision.Disk) bool {
	return slices.ContainsFunc(a.st.Members, func(m telemetry.MemberStatus) bool { return m.Disk() == d && m.State != core.Left })
}

// isRemovedNode reports whether a node was a member and is none any more.
func (a *applier) isRemovedNode(n id.Node) bool {
	return a.state.HasRemoved(n) && a.st.Member(n) == nil
}

// remove removes nodes that are lost.
func (a *applier) remove() {
	if a.change.Datacentre != "" {
		a.removeDatacentre(a.change.Datacentre)
		return
	}
	for _, n := range a.change.Nodes {
		if a.isRemovedNode(n) {
			a.note("%s is no longer a member", n)
			continue
		}
		m, ok := a.find(n)
		if !ok {
			return
		}
		if !a.removeDisk(m, "") {
			return
		}
	}
	if a.countStaying() == 0 {
		a.refuse("no node would be left")
		return
	}
	if a.mayLose() {
		a.noteCopies()
	}
}

// removeDisk removes the disk of one lost node, and reports whether that is possible.
func (a *applier) removeDisk(m telemetry.MemberStatus, replacement id.Node) bool {
	switch {
	case m.ID == a.st.Self:
		a.refuse("%s is the node that got this command; ask another one", m.ID)
	case m.Status == core.Alive || m.Status == core.Suspected:
		a.refuse("%s is %v; use 'dynamo leave %s', or stop it first and wait until 'dynamo status' shows it as dead", m.ID, m.Status, m.ID)
	default:
		a.state = a.state.WithRemoved(decision.Removal{Disk: m.Disk()}).WithTakenOver(a.layout).WithoutLeaving(m.ID)

		// The node may still be a voter with an earlier disk. Later decisions could wait for that vote for ever.
		a.state = a.state.WithoutVoter(m.ID)
		if replacement != "" {
			a.state = a.state.WithLeaving(decision.Leaving{Disk: m.Disk(), Replacement: replacement})
		}
		return true
	}
	return false
}

// mayLose reports whether the cluster can lose what it has lost now.
func (a *applier) mayLose() bool {
	partitions := 0
	worst := 0
	for _, l := range a.st.Layouts.Live {
		for p := range l.Partitions() {
			lost := 0
			for _, o := range l.Owners(ring.Partition(p)) {
				if a.isLost(o) {
					lost++
				}
			}
			if lost >= l.WriteQuorum(a.st.Quorums.W) {
				// It is not enough that some owner remains. An acknowledged write may be on the W lost owners alone.
				partitions++
			}
			worst = max(worst, lost)
		}
	}
	if partitions == 0 {
		return a.mayLoseGuarded()
	}
	text := fmt.Sprintf("%d partitions lose up to %d of their copies, so some acknowledged writes may be lost", partitions, worst)
	if !a.change.Force {
		a.refuse("%s%s; start the missing nodes again, or use --force if they are permanently lost", text, a.describeUnfilled())
		return false
	}
	a.note("%s", text)
	return a.mayLoseGuarded()
}

// describeUnfilled names the members that count as lost because they are not filled, or returns "".
func (a *applier) describeUnfilled() string {
	var names []string
	for i := range a.st.Members {
		if m := &a.st.Members[i]; m.Fill.IsFilling() {
			names = append(names, string(m.ID))
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf(" (a new disk does not count as a copy until it is filled: %s)", strings.Join(names, ", "))
}

// isLost reports whether an owner was removed, does not answer, or is not filled.
func (a *applier) isLost(n id.Node) bool {
	m := a.st.Member(n)
	if m == nil {
		return true
	}
	if m.Fill.IsFilling() {
		// A new disk may lack what the earlier one has acknowledged. If it counted as a copy, an operator could remove
		// the last node with a write, and get no warning.
		return true
	}
	_, removed := a.state.FindRemoved(m.Disk())
	return removed || m.Status == core.Dead
}

// replace gives the partitions of one node to another one, which must have none.
func (a *applier) replace(old, replacement id.Node) {
	if l, ok := a.state.FindLeaving(old); ok && l.Replacement == replacement {
		a.note("%s is already being replaced by %s", old, replacement)
		return
	}
	from, ok := a.find(old)
	if !ok {
		return
	}
	to, ok := a.find(replacement)
	if !ok {
		return
	}
	switch {
	case old == replacement:
		a.refuse("a node cannot replace itself")
	case !a.layout.Has(old):
		a.refuse("%s has no partitions; use 'dynamo leave %s'", old, old)
	case a.layout.Has(replacement):
		a.refuse("%s has partitions of its own; start a new node with --spare", replacement)
	case to.Status != core.Alive:
		a.refuse("%s does not answer", replacement)
	default:
		a.state = a.state.WithoutLeaving(replacement)
		if from.Status == core.Dead {
			_ = a.removeDisk(from, replacement) && a.mayLose()
		} else {
			a.leave(old, replacement)
		}
		a.noteZones(old, to)
	}
}

// noteZones says if the copies are spread over fewer zones after a replacement.
func (a *applier) noteZones(old id.Node, to telemetry.MemberStatus) {
	if a.refusal != "" {
		return
	}
	next, err := a.layout.Replace(a.layout.Name().Number+1, old, layouts.Member(to.Member))
	if err != nil {
		a.refuse("%v", err)
		return
	}
	if before, after := a.layout.Uneven(), next.Uneven(); after > before {
		a.note("the copies of %d partitions will be in fewer zones than possible, because %s is in zone %q", after, to.ID, to.Zone)
	}
}

// setReplicas changes the number of copies.
func (a *applier) setReplicas() {
	c := a.change
	q := c.Quorums
	majority := ring.Majority(c.Replicas)
	if q.R == 0 {
		q.R = majority.R
	}
	if q.W == 0 {
		q.W = majority.W
	}
	switch {
	case c.Replicas < 1 || c.Replicas > ring.MaxReplicas:
		a.refuse("%d replicas; 1 to %d are allowed", c.Replicas, ring.MaxReplicas)
	case q.R < 1 || q.R > c.Replicas || q.W < 1 || q.W > c.Replicas:
		a.refuse("R is %d and W is %d; both must be from 1 to the number of replicas, %d", q.R, q.W, c.Replicas)
	default:
		a.state.Replicas, a.state.Quorums = c.Replicas, q
		if q.R+q.W <= c.Replicas {
			a.note("reads may miss acknowledged writes, because R + W is not above the number of replicas")
		}
		a.noteCopies()
	}
}

// cancel goes back to the owners before the current layout change, and keeps nodes that are
// leaving.
func (a *applier) cancel() {
	if a.state.Drain != 0 {
		a.cancelDrain()
		return
	}
	if a.getsFirstCopies() {
		a.refuse("this datacentre is getting its first copies, and has no earlier owners to go back to; wait until 'dynamo status' shows the layout as stable")
		return
	}
	before := a.state
	live := a.st.Layouts.Live
	stable := live[0]
	if a.mayCancelLayout() {
		if !a.state.HasReplaced(a.layout.Name()) {
			a.state.Cancelled = a.layout.Name()
		}
		for _, m := range a.st.Members {
			if a.layout.Has(m.ID) && !stable.Has(m.ID) {
				a.state = a.state.WithLeaving(decision.Leaving{Disk: m.Disk()})
				a.note("%s gets no partitions; stop it, or repeat this command to let it join", m.ID)
			}
		}
	}
	// Nodes that have left already come back only if there is nothing else to cancel.
	back := a.state.Cancelled == before.Cancelled && !slices.ContainsFunc(before.Leaving, func(l decision.Leaving) bool { return a.isLeaving(l.Disk) })
	for _, l := range before.Leaving {
		if !a.isLeaving(l.Disk) && !back {
			continue
		}
		if _, removed := a.state.FindRemoved(l.Disk); !removed {
			a.state = a.state.WithoutLeaving(l.Node)
		}
	}
	a.state.Fallbacks = a.state.Fallbacks.WithLimit(stable.FallbackLimit())
	if a.state.Replicas != 0 {
		a.state.Replicas = stable.Replicas()
		a.state.Quorums = stable.Quorums()
	}
	switch {
	case a.state.Equal(&before):
		a.note("there is nothing to cancel: no node is leaving, and the layout is not changing")
	case a.state.Cancelled != before.Cancelled && layouts.IsWanted(a.layout, layouts.WantedByStatus(a.st, &a.state, stable), &a.state):
		// The operator would get "ok", and the copying would only begin again from the start.
		a.refuse("the same change would begin again, because cancelling does not undo a removal, a node's weight or zone, or the copies of a datacentre; " +
			"'dynamo layout' shows what the change waits for")
	}
}

// mayCancelLayout reports whether a layout change is under way whose new owners answer no reads yet.
func (a *applier) mayCancelLayout() bool {
	// This node may still show the phase of copying after the voters have moved the reads. Other nodes may write only to
	// the new owners by then, and going back would lose these writes.
	readsMoved := a.state.Moved.Compare(a.layout.Name()) >= 0
	return a.st.Layouts.Phase == core.PhaseCopy && !readsMoved
}
