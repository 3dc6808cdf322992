package sim

import (
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// TreeStats counts events of anti-entropy.
type TreeStats struct {
	Exchanges, Differing, Repaired uint64
	Built, Loaded, Saved           uint64
	// Diverged counts the runs whose owners were not equal when the cluster had settled.
	// ConvergeTime is the longest time that they then needed.
	Diverged     uint64
	ConvergeTime time.Duration
}

// addShardStats adds the counts of a process that ends, and reports hash trees that did not
// match their data.
func (w *facts) addShardStats(p *process) {
	for _, l := range p.shards {
		r, repairs := l.shard.Trees(), l.shard.Repairs()
		add(&w.report.Stats.Trees, &TreeStats{Exchanges: r.Exchanges, Differing: r.Differing, Repaired: r.Repaired, Built: r.Built, Loaded: r.Loaded})
		add(&w.report.Stats.Repairs.RepairReport, &repairs)
		var counters telemetry.Counters
		l.shard.Count(&counters)
		add(&w.report.Stats.Guarded.Work, &counters.Guarded)
		if r.Wrong > 0 {
			w.fail("trees", "%v has found %d hash trees that do not match their data", p.id, r.Wrong)
		}
	}
}

// saveTrees lets the shards save their hash trees in a clean shutdown.
func (w *world) saveTrees(p *process) {
	for _, l := range p.shards {
		for more := true; more; {
			l.out.Reset()
			more = l.shard.Stop(&l.out)
			l.machine.EndBatch()
			if len(l.out.Writes) == 0 {
				continue
			}
			w.report.Stats.Trees.Saved += uint64(len(l.out.Writes))
			if _, err := p.disk.Append(l.out.Writes); err != nil {
				panic(fmt.Sprintf("sim: cannot write to the disk of a running process: %v", err))
			}
		}
	}
}

// convergeTimeout returns how long the owners may need to become equal when the cluster has
// settled and nobody reads or writes. One comparison of all pairs is enough, because each owner
// sends what it has directly to the others. That takes one interval of anti-entropy, and up to
// a second for each peer. An exchange with a peer that was down is repeated until it times out.
// Hash trees that are not ready, and peers that do not count as alive yet, cause one retry
// each. Rows share two partitions, so one exchange may repair all of them, at the low rate of some plans.
func (w *world) convergeTimeout() time.Duration {
	const timeouts, retry, exchange = 3 * 2 * time.Second, 2 * time.Second, time.Second
	peers := time.Duration(w.startedNodes)
	d := w.plan.AntiEntropy + timeouts + 2*retry + peers*exchange + 10*w.plan.Gossip
	if w.plan.Rows {
		d += time.Duration(len(w.history.keys)) * exchange / 2
	}
	return d
}

// waitUntilConverged runs until the owners of all keys are equal, and reports a violation after
// convergeTimeout. There are no reads meanwhile, so only anti-entropy makes the owners equal.
func (w *world) waitUntilConverged() {
	if w.plan.AntiEntropy == 0 || w.whyUnsettled() != "" {
		return
	}
	began := w.now
	why := w.difference()
	if why != "" {
		w.trace.printf(w.now, "settled, but the owners differ: %s", why)
		w.report.Stats.Trees.Diverged++
	}
	for why != "" && w.now < began+w.convergeTimeout() && !w.aborted {
		w.runUntil(w.now + 500*time.Millisecond)
		why = w.difference()
	}
	s := &w.report.Stats.Trees
	s.ConvergeTime = max(s.ConvergeTime, w.now-began)
	if why != "" {
		w.fail("convergence", "%v after the cluster has settled, without reads: %s", w.now-began, why)
	}
}

// difference describes a difference between owners, in the sibling sets or in the roots of the
// hash trees. It returns "" if all owners are equal.
func (w *facts) difference() string {
	all := w.finalLayouts()
	for i, copies := range w.ownerCopies() {
		k := w.history.keys[i]
		if len(copies) == 0 {
			continue
		}
		if owners := ownersIn(all, w.partitionOf(k.position())); len(copies) < len(owners) {
			return fmt.Sprintf("%d of %d owners have %s", len(copies), len(owners), k.key)
		}
		for _, c := range copies[1:] {
			if !c.set.Shape().Equal(copies[0].set.Shape()) {
				return fmt.Sprintf("%s is %v at %v and %v at %v", k.key, copies[0].set.Clock, copies[0].node, c.set.Clock, c.node)
			}
		}
	}
	for partition := range ring.Partition(w.plan.Partitions) {
		var first core.TreeHash
		for i, owner := range ownersIn(all, partition) {
			p := w.nodes[peerIndex(owner)]
			root, ok := p.shards[int(partition)%len(p.shards)].shard.Root(partition)
			switch {
			case !ok:
				return fmt.Sprintf("%v has no hash tree of partition %d", p.id, partition)
			case i == 0:
				first = root
			case root != first:
				return fmt.Sprintf("the owners of partition %d have different roots", partition)
			}
		}
	}
	return ""
}

// partitionOf returns the partition of a ring position.
func (w *facts) partitionOf(position ring.Position) ring.Partition {
	return ring.Partition(position >> (64 - partitionBits(w.plan.Partitions)))
}
