package sim

import (
	"cmp"
	"math/bits"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// A bystander is a member that neither owns nor gains a partition that a layout change moves. Random faults seldom hit one
// before it has heard of the change, so some runs have faults that wait for this moment.

// bystanderChangesPerHour is the number of layout changes that WithBystanders adds.
const bystanderChangesPerHour = 12

// BystanderStats counts the layout changes that have gone on without a bystander.
type BystanderStats struct {
	Missed uint64 // changes that have moved reads, once for each bystander that had not heard of them
	Again  uint64 // those of them whose member had missed the change before too
}

// WithBystanders adds small layout changes to a plan, and cuts off or crashes their bystanders while clients work. The cluster
// gets many nodes and few partitions, so that there are bystanders.
func (p *Plan) WithBystanders() *Plan {
	if p.HintsOnly {
		return p
	}
	rng := core.Stream(p.Seed, "sim/bystanders")
	if p.Nodes < maxNodes {
		p.growToMost(drawTime(rng, p.Length/10))
	}
	p.Partitions = defaultPartition
	for range p.times(bystanderChangesPerHour) {
		at, length := drawTime(rng, p.Length), time.Minute+drawTime(rng, 5*time.Minute)
		p.Faults = append(p.Faults, Fault{At: at, For: drawTime(rng, time.Second), Kind: Reweigh, Nodes: 1 << rng.IntN(p.Nodes)})
		for i := range p.Nodes {
			p.Faults = append(p.Faults, Fault{At: at, For: length, Kind: pick(rng, Isolate, Isolate, Crash), Nodes: 1 << i, On: onBystander})
		}
		for _, after := range []time.Duration{0, drawTime(rng, length), length} {
			p.Bursts = append(p.Bursts, p.drawBurst(rng, min(at+after, p.Length), time.Second+drawTime(rng, 5*time.Second)))
		}
	}
	p.sortFaults()
	slices.SortStableFunc(p.Bursts, func(a, b Burst) int { return cmp.Compare(a.At, b.At) })
	return p
}

// growToMost adds nodes until there are maxNodes. Faults of the whole cluster, or of a whole datacentre, hit these nodes too.
func (p *Plan) growToMost(at time.Duration) {
	p.Faults = append(p.Faults, Fault{At: at, For: p.joinTime(), Kind: Grow, Count: maxNodes - p.Nodes})
	for added := p.Nodes; added < maxNodes; added++ {
		for i := range p.Faults {
			f := &p.Faults[i]
			losesDatacentre := f.Kind == Lose && p.datacentreOf(bits.TrailingZeros32(f.Nodes)) == p.datacentreOf(added)
			if losesDatacentre || f.Kind == Blackout {
				f.Nodes |= 1 << added
			}
		}
	}
	p.Nodes = maxNodes
}

// maxFailedBystanders is how many bystanders of one change fail. With more, the others would seldom have a majority.
const maxFailedBystanders = 2

// failBystanders starts the faults that wait for the bystanders of a layout change, which its planner has just begun.
func (w *injector) failBystanders(planner *process, old, next *ring.Layout) {
	failed := 0
	for _, p := range w.nodes {
		if p != planner && failed < maxFailedBystanders && isBystander(p.id, old, next) {
			w.fireTrigger(onBystander, p, 0)
			failed++
		}
	}
}

func isBystander(n id.Node, old, next *ring.Layout) bool {
	return next.Has(n) && !slices.ContainsFunc(old.Moves(next), func(m ring.Move) bool {
		return old.Owns(n, m.Partition) || next.Owns(n, m.Partition)
	})
}

// countBystanders counts the members that have not heard of a layout whose owners begin to answer reads.
func (w *world) countBystanders(old, next *ring.Layout) {
	s := &w.report.Stats.Bystanders
	for p := range w.members() {
		if !p.joined || p.stamp.Layout.Compare(next.Name()) >= 0 || !isBystander(p.id, old, next) {
			continue
		}
		w.trace.printf(w.now, "reads move to layout %v without the bystander %v", next.Name(), p.id)
		s.Missed++
		if p.stamp.Layout.Compare(old.Name()) < 0 {
			s.Again++
		}
	}
}
