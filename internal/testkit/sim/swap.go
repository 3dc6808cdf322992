package sim

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// In some runs operators replace the disks of one node after the other, each as soon as the cluster lets this node stop.
// They know nothing of the simulator's state, so only the cluster's answer protects the data. Background work is slow in
// these runs, and no old copy of a disk is restored. So the checkers excuse no lost write and no missed strict read, if
// the write had the configured W.

// maxStopRequests limits how often an operator asks whether a node may stop.
const maxStopRequests = 90

// drawSwaps adds these operators to a third of the runs in which a node may stop and one lost disk loses nothing. It has
// random numbers of its own, so that the other runs do not change.
func (p *Plan) drawSwaps(rng *rand.Rand) {
	if p.Swaps = rng.IntN(3) == 0 && p.allowsSwaps(); p.Swaps {
		p.addSwaps(rng)
	}
}

// WithSwaps adds these operators to a plan, and changes its settings if they do not allow that.
func (p *Plan) WithSwaps() *Plan {
	if p.Swaps {
		return p
	}
	if !p.allowsSwaps() {
		p.N, p.R, p.W, p.HintsOnly, p.AntiEntropy = 3, 2, 2, false, time.Minute
	}
	p.Swaps = true
	p.addSwaps(core.Stream(p.Seed, "sim/more-swaps"))
	p.sortFaults()
	return p
}

func (p *Plan) allowsSwaps() bool {
	return !p.HintsOnly && p.AntiEntropy > 0 && p.W > 1 && max(p.R, p.W) < p.N
}

// addSwaps adds rounds over all nodes. The operators of a round begin together, so they ask all the time.
func (p *Plan) addSwaps(rng *rand.Rand) {
	p.LimitBackground, p.Admission.BytesPerSecond = true, pick[int64](rng, 64<<10, 256<<10)
	p.TTL = max(p.TTL, id.MaxDiskAge+minTTL)
	p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return f.Kind == Restore || f.Kind == Lose })
	for range max(1, p.times(pick(rng, 4, 8))) {
		at := drawTime(rng, p.Length)
		if len(p.Faults) > 0 && rng.IntN(2) == 0 { // a round meets another fault
			at = p.Faults[rng.IntN(len(p.Faults))].At
		}
		for i := range p.Nodes {
			p.Faults = append(p.Faults, Fault{At: at, For: pick(rng, 0, 0, drawDuration(rng)), Kind: Swap, Nodes: 1 << i})
		}
	}
}

// startSwap lets an operator begin to ask whether a node may stop.
func (w *crew) startSwap(i int, f *Fault) bool {
	for p := range w.membersIn(f.Nodes) {
		if !w.isOperated(p) {
			w.addOperator(&operator{fault: i, kind: Swap, node: p, within: f.For, questions: map[*clientop.Change]stopQuestion{}})
			return true
		}
	}
	return false
}

// isOperated reports whether an operator is at work on a node.
func (w *crew) isOperated(p *process) bool {
	return slices.ContainsFunc(w.operators, func(o *operator) bool { return o.node == p && o.state != opDone })
}

// operateSwap does the next step of such an operator.
func (w *crew) operateSwap(o *operator) {
	p := o.node
	switch o.state {
	case opAsking:
		if w.healing || o.asked > maxStopRequests {
			o.state = opDone
			return
		}
		w.askChange(o)
	case opStopped:
		if w.now >= o.next || w.healing {
			o.state, w.lastDisturbance = opReturning, w.now
			if !p.up {
				w.restart(p)
			}
			w.burstNow()
		}
	default:
		if p.joined {
			w.endOperator(o)
		}
	}
}

// swapDisk stops a node that may stop, and mostly gives it an empty disk. by has allowed it.
func (w *crew) swapDisk(o *operator, by *process) {
	p := o.node
	if o.state != opAsking || !p.up || !p.joined || !p.created || w.healing || w.overlooksLoss(by) {
		return
	}
	seeds := knownAddrs(p)
	w.stop(p)
	p.downBy, o.state, o.next = o.fault, opStopped, w.now+o.within
	if w.rng.IntN(4) > 0 {
		w.trace.printf(w.now, "an operator replaces the disk of %v", p.id)
		w.report.Stats.LostDisks.Swapped++
		w.startEmpty(p, seeds, nil)
		p.lostDisk.planned = true
	}
	w.burstNow()
}

// overlooksLoss reports whether a node has not noticed yet that another one has lost its disk by a fault. For some
// seconds no cluster can know that.
func (w *crew) overlooksLoss(by *process) bool {
	if !by.up {
		return true
	}
	st := by.ctl.control.Status()
	return slices.ContainsFunc(w.nodes, func(q *process) bool {
		m := st.Member(q.id)
		return w.faults.overlooksDiscard(q, m) || m != nil && m.Status == core.Alive && (w.awaitsRemoval(q) || m.Instance != q.instance && !q.lostDisk.planned)
	})
}

// burstNow lets the clients work for some seconds.
func (w *crew) burstNow() {
	if !w.healing {
		w.load.startBurst(w.plan.drawBurst(w.rng, w.now-w.plan.Warmup, time.Second+drawTime(w.rng, 3*time.Second)))
	}
}

// isFilling reports whether a running node has partitions that are not filled.
func (p *process) isFilling() bool {
	return p.up && slices.ContainsFunc(p.shards, func(l *loop) bool { return l.filling })
}

// willFill reports whether a node has lost its disk, or a part of it, and does not report its unfilled partitions yet. It is
// down, waits for the confirmation of its disk, or still copies them for a layout change that its old disk has let move on.
func (p *process) willFill() bool {
	return p.lostDisk.notRestored && (!p.up || slices.ContainsFunc(p.shards, func(l *loop) bool { return !l.reported || l.copying }))
}

// fillTimeout returns how long the pulls of one node may take without faults. Each partition needs two messages for each
// member and a few for its keys, and a busy node has only one slot.
func (w *facts) fillTimeout() time.Duration {
	p := w.plan
	if !p.LimitBackground {
		return 0
	}
	cost := p.Partitions * (2*p.Nodes + 2*p.N) * admission.MessageCost
	return time.Duration(cost) * time.Second / time.Duration(cmp.Or(p.Admission.BytesPerSecond, 32<<20)/int64(p.Admission.MaxSlots))
}

// noteFill handles a shard's report of its pulls.
func (w *facts) noteFill(l *loop, r *core.ShardReport) {
	if l.filling || r.Fill.IsFilling() {
		l.filledAt = w.now
	}
	l.reported, l.filling, l.copying = true, r.Fill.IsFilling(), r.PullsLeft > 0
}
