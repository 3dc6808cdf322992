package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// An absentee is a member that is off while the layout changes. When it returns, another node starts with an empty disk, and at
// first reaches only the absentee. Random faults seldom meet like that, so some runs plan it.

// absencesPerHour is the number of absences that WithAbsentees adds.
const absencesPerHour = 6

// spareNode is the index of the spare node, in plans that have one.
const spareNode = 1

// AbsenteeStats counts what new disks have learnt from outdated members.
type AbsenteeStats struct {
	OutdatedJoins uint64 // new disks that have joined with a layout whose owners answer no reads any more
	VotersLost    uint64 // times that a node has found all voters lost
	Accepted      uint64 // times that an operator has accepted their loss
}

// String lists the counts.
func (s *AbsenteeStats) String() string {
	return fmt.Sprintf("%d new disks joined with an outdated layout; nodes found all voters lost %d times, and operators accepted that %d times",
		s.OutdatedJoins, s.VotersLost, s.Accepted)
}

// WithAbsentees adds absentees to a plan that can lose disks. In a single datacentre, the first absentee is a spare node, which
// has seen only the first layouts.
func (p *Plan) WithAbsentees() *Plan {
	if p.HintsOnly || p.AntiEntropy == 0 || p.N == 1 || p.Swaps {
		return p
	}
	rng := core.Stream(p.Seed, "sim/absentees")
	count := max(1, p.times(absencesPerHour))
	period := p.Length / time.Duration(count)
	for i := range count {
		at := time.Duration(i) * period
		length := period/4 + drawTime(rng, period/2)
		if i == 0 && p.Datacentres == nil {
			p.beginWithSpare(rng)
			p.addAbsence(rng, spareNode, 0, at, length)
			continue
		}
		nodes := rng.Perm(p.Nodes)
		if p.HasSpare && rng.IntN(2) == 0 { // no layout change waits for the spare node
			nodes = slices.Insert(slices.DeleteFunc(nodes, func(n int) bool { return n == spareNode }), 0, spareNode)
		}
		if p.mayDivide(at, at+length) {
			// A new disk beside a former owner is a known limit of strict reads (docs/guarantees.md), which the audit does not excuse.
			continue
		}
		p.addAbsence(rng, nodes[0], nodes[1], at, length)
		p.Faults = append(p.Faults, Fault{At: at, For: drawTime(rng, time.Second), Kind: Reweigh, Nodes: 1 << nodes[2]})
	}
	p.sortFaults()
	slices.SortStableFunc(p.Bursts, func(a, b Burst) int { return cmp.Compare(a.At, b.At) })
	return p
}

// mayDivide reports whether the datacentres may get their own copies in some time. Either of them can be the one that leaves the layout.
func (p *Plan) mayDivide(from, until time.Duration) bool {
	const usualDivision = 2 * time.Minute
	divides := func(f Fault) bool { return f.Kind == Divide && from < f.At+usualDivision && f.At < until }
	return slices.ContainsFunc(p.Faults, divides)
}

// beginWithSpare lets the cluster begin with a spare node and one or two others. It grows when the faults have begun.
func (p *Plan) beginWithSpare(rng *rand.Rand) {
	p.Faults = append(p.Faults, Fault{At: time.Second, For: p.joinTime(), Kind: Grow, Count: p.Initial - 1})
	if p.Nodes <= p.N {
		p.growToMost(time.Second)
	}
	p.HasSpare = true
	p.Seeds[spareNode] = joinBySeeds
	p.Initial = pick(rng, 2, 2, 3)
	p.NoWarmup = false
	p.Warmup = time.Minute
}

// addAbsence switches the absentee off for some time. At its end, another node loses its disk, and both are cut off from the rest.
func (p *Plan) addAbsence(rng *rand.Rand, absentee, wiped int, at, length time.Duration) {
	away := Fault{At: at, For: length, Kind: Away, Nodes: 1 << absentee}
	if absentee != spareNode || !p.HasSpare {
		away.On = pick(rng, noTrigger, onCopy, onMoved)
	}
	end := at + length
	cut := 40*time.Second + drawTime(rng, 2*time.Minute)
	p.Faults = append(p.Faults, away,
		Fault{At: end - time.Second, For: time.Second, Kind: Wipe, Nodes: 1 << wiped},
		Fault{At: end - time.Second, For: cut, Kind: Halves, Nodes: 1<<absentee | 1<<wiped})
	for _, after := range []time.Duration{-10 * time.Second, 0, cut / 2, cut - 5*time.Second, cut + p.Gossip} {
		p.Bursts = append(p.Bursts, p.drawBurst(rng, min(max(0, end+after), p.Length), 2*time.Second+drawTime(rng, 4*time.Second)))
	}
}

// isSpare reports whether a node starts as a spare. When the faults end, it gets partitions like the others.
func (w *facts) isSpare(p *process) bool {
	return w.plan.HasSpare && p.index == spareNode && !w.healing
}

// watchVoters calls an operator if a node finds all voters lost in its next view.
func (w *crew) watchVoters(p *process, next *core.View) {
	if !next.VotersLost || p.view != nil && p.view.VotersLost {
		return
	}
	w.report.Stats.Absentees.VotersLost++
	if !w.manual {
		w.inProcess(p, w.now+lossPause, func() { w.acceptLostVoters(p) })
	}
}

// acceptLostVoters does what the status of a node advises: it accepts the loss, but only when no member is missing.
func (w *crew) acceptLostVoters(p *process) {
	st := p.ctl.control.Status()
	if !st.VotersLost {
		return
	}
	w.inProcess(p, w.now+lossPause, func() { w.acceptLostVoters(p) })
	if !w.listsAllMembers(&st) {
		return
	}
	w.report.Stats.Absentees.Accepted++
	for _, voter := range st.Decisions.Voters {
		w.faults.discardCopies(w.nodes[peerIndex(voter.Node)])
	}
	w.askWithoutWaiting(p, &clientop.Change{Kind: clientop.AcceptLoss, Force: true})
}

// listsAllMembers reports whether a status shows each member as alive.
func (w *facts) listsAllMembers(st *telemetry.ClusterStatus) bool {
	for p := range w.members() {
		m := st.Member(p.id)
		if !p.up || m == nil || m.Status != core.Alive || m.Disk() != (decision.Disk{Node: p.id, Instance: p.instance}) {
			return false
		}
	}
	return true
}

// refusedStrictWrites reports whether the manual has let an owner that is not filled refuse a strict write.
func (w *facts) refusedStrictWrites(p *process, a *attempt) bool {
	return slices.ContainsFunc(p.viewsSince(a.began), func(v *core.View) bool {
		needsOneVote := a.operation.options.W == 1 || v.ReadLayout().WriteQuorum(w.plan.W) == 1
		return v.VotersLost || v.Unadmitted && needsOneVote
	})
}

// viewsWithoutVoters returns the views in which a node has found all voters lost during an operation: the node p that has answered it,
// or one to which its write was forwarded.
func viewsWithoutVoters(nodes []*process, p *process, o *operation) (views []*core.View) {
	for _, q := range nodes {
		if q == p || o.write != nil && q.isIn(o.write.forwardedTo) {
			views = append(views, q.viewsSince(o.began)...)
		}
	}
	return slices.DeleteFunc(views, func(v *core.View) bool { return v == nil || !v.VotersLost })
}

// knowsTooFewMembers reports whether the operation is a write, and a view has fewer than its W members.
func knowsTooFewMembers(v *core.View, o *operation) bool {
	return o.write != nil && len(v.Peers)+1 < o.write.required
}
