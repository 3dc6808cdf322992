package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// Two nodes can start from old copies of their disks at the same time, and then confirm each other. The manual forbids
// changes of the cluster until they have reached the other nodes, because a new node cannot recognize them, and because they
// have forgotten their votes. So no other disk is lost meanwhile, and no operator acts.

// pairInterval is the time between two pairs. Tombstones can be removed in this time.
const pairInterval = 16 * time.Minute

// WithOldPairs lets pairs of nodes start from old copies, mostly while they reach only each other. Plans stay as they are if
// they cannot repair lost disks, or have guarded keys or operators that replace disks.
func (p *Plan) WithOldPairs() *Plan {
	if p.HintsOnly || p.AntiEntropy == 0 || p.N < 3 || p.Nodes < 3 || p.Swaps || p.Guarded != nil {
		return p
	}
	p.TTL = max(p.TTL, id.MaxDiskAge+minTTL)
	rng := core.Stream(p.Seed, "sim/old-pairs")
	for pair, at := 1, pairInterval; at+pairInterval/2 <= p.Length; pair, at = pair+1, at+pairInterval {
		p.addOldPair(rng, pair, at+drawTime(rng, time.Minute))
	}
	p.sortFaults()
	return p
}

// addOldPair adds the faults of one pair. It removes those of the last minutes, so that the other nodes remember new stamps.
func (p *Plan) addOldPair(rng *rand.Rand, pair int, at time.Duration) {
	p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return f.For > 0 && f.At < at && f.At+f.For > at-provableAfter })
	order := rng.Perm(p.Nodes)
	first, second := uint32(1)<<order[0], uint32(1)<<order[1]
	apart := 10*time.Second + drawTime(rng, 2*time.Minute)
	age := pairInterval/2 + drawTime(rng, pairInterval/4)
	ages := []time.Duration{age, age}
	oldClocks := rng.IntN(3) == 0 || p.Nodes > 3 // with right clocks, two of four nodes do not serve
	if oldClocks || rng.IntN(2) == 0 {           // two equally wrong clocks would count as right, which the manual tells users
		ages[1] += time.Minute + drawTime(rng, pairInterval/8)
	}
	for i, node := range []uint32{first, second} {
		f := Fault{At: at, For: time.Second + drawTime(rng, time.Second), Kind: Restore, Nodes: node, By: ages[i], Pair: pair}
		p.Faults = append(p.Faults, f)
		if oldClocks && p.Initial > 2*(i+1) { // TTLs need right clocks at most nodes
			p.Faults = append(p.Faults, f.clock(drawTime(rng, 2*apart)))
		}
	}
	for _, f := range []Fault{
		{At: at + time.Millisecond, For: apart, Kind: Halves, Nodes: first | second},
		{At: at + drawTime(rng, apart), For: time.Second, Kind: pick(rng, Crash, Restart), Nodes: pick(rng, first, second, first|second)},
		// The second node meets the first one again, which has set its data aside, before it meets any other node.
		{At: at + apart - time.Second, For: 10 * time.Second, Kind: Isolate, Nodes: second},
		{At: at + apart + 8*time.Second, For: apart / 2, Kind: Halves, Nodes: first | second},
	} {
		if rng.IntN(4) > 0 {
			p.Faults = append(p.Faults, f)
		}
	}
	for _, from := range []time.Duration{at - ages[0], at + 2*time.Second, at + drawTime(rng, apart), at + apart - 2*time.Second} {
		p.Bursts = append(p.Bursts, p.drawBurst(rng, from, time.Second+drawTime(rng, 4*time.Second)))
	}
}

// runsInOldPair reports whether a node has an old copy of its disk that was restored together with that of another node.
func (p *process) runsInOldPair() bool { return p.lostDisk.pair != 0 && p.lostDisk.onOldCopy }

// isPairedWith reports whether the latest old copies of two nodes were restored together.
func (p *process) isPairedWith(q *process) bool {
	return p.lostDisk.pair != 0 && p.lostDisk.pair == q.lostDisk.pair
}

// hasOldPair reports whether a node of a pair still has its old copy.
func (w *facts) hasOldPair() bool { return slices.ContainsFunc(w.nodes, (*process).runsInOldPair) }

// joinOldPair reports whether p gets an old copy as a node of a pair. No other disk may be lost, the cluster must not be
// changing, and the other nodes must remember newer stamps.
func (w *injector) joinOldPair(p *process, f *Fault) bool {
	if slices.ContainsFunc(w.nodes, func(q *process) bool { return q.lostDisk.pair == f.Pair }) {
		joins := w.now-p.born > provableAfter // the first copy of the pair is the only fault of the last minute
		if joins {
			w.report.Stats.LostDisks.OldPairs++
		}
		return joins
	}
	w.updateRestored()
	isLost := func(q *process) bool { return q.lostDisk.notRestored || q.lostDisk.onOldCopy }
	isActive := func(o *operator) bool { return o.state != opDone }
	members := 0
	for range w.members() {
		members++
	}
	stable := members >= 3 && w.allJoined() && !w.layoutChanging() && !slices.ContainsFunc(w.operators, isActive)
	return stable && !slices.ContainsFunc(w.nodes, isLost) && w.isProvablyOld(p, f.By)
}

// changesCluster reports whether an operator changes the members or the layout in a fault of this kind.
func (k FaultKind) changesCluster() bool {
	return slices.Contains([]FaultKind{Grow, Reweigh, Leave, Remove, Cancel, Divide, Lose, Limit}, k)
}
