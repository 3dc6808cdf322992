package sim

import (
	"math/rand/v2"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// RepairStats counts read repairs.
type RepairStats struct {
	core.RepairReport
	Blocking uint64 // answered blocking reads
	Checked  uint64 // reads that had to find the result of an earlier blocking read
}

// drawRepair chooses the memory for read repairs: enough in most runs, little in some, and none
// if other repairs are to be tested.
func (p *Plan) drawRepair(rng *rand.Rand) {
	p.RepairBytes = pick[uint64](rng, core.DefaultRepairBytes, core.DefaultRepairBytes, 1<<10, 0)
	p.BlockingShare = pick(rng, 0, 0.1, 0.5)
	if p.HintsOnly {
		p.RepairBytes, p.BlockingShare = 0, 0
	}
}

// commonLayout returns the layout that all event loops of all members use, or nil during a
// layout change. A layout never returns after it has changed.
func (w *world) commonLayout() *ring.Layout {
	if len(w.sites) > 1 {
		return nil // each site has its own one
	}
	var l *ring.Layout
	newest := w.sites[0].stamp
	for _, p := range w.nodes {
		if !p.created || !p.joined {
			continue
		}
		if p.stamp != newest || newest.Phase != core.PhaseDone {
			return nil
		}
		for _, loop := range p.shards {
			if loop.view == nil || loop.view.Stamp() != newest {
				return nil
			}
			l = loop.view.Layouts.Live[0]
		}
	}
	return l
}

// blockingReads has the mints that blocking reads of a key have returned under one layout, by
// their R.
type blockingReads struct {
	layout ring.Name
	seen   [maxReplicas + 1]audit.Set
}

// noteEarlierReads records what a get must find because an earlier blocking read has returned
// it. R owners have each of these results, so a read of enough owners meets one of them.
func (h *history) noteEarlierReads(o *operation) {
	l := h.w.commonLayout()
	if l == nil {
		return
	}
	o.layout = l.Name()
	if o.layout != o.key.blockingReads.layout {
		return
	}
	owners := l.OwnerCount()
	for r := range o.key.blockingReads.seen {
		if r+min(o.r, owners) > owners {
			o.mustSeeBlocking.AddAll(o.key.blockingReads.seen[r])
		}
	}
	if !o.mustSeeBlocking.IsEmpty() {
		h.w.report.Stats.Repairs.Checked++
	}
}

// checkMonotonic checks that a get finds what earlier blocking reads have returned. It records
// what a blocking get returns itself.
func (h *history) checkMonotonic(o *operation, seen audit.Set) {
	blocking := o.options.Repair == core.RepairBlocking
	if blocking {
		h.w.report.Stats.Repairs.Blocking++
	}
	l, k := h.w.commonLayout(), o.key
	if l == nil || l.Name() != o.layout || o.lossEvents != h.w.lossEvents {
		return // the owners have changed, or one has lost its disk
	}
	o.mustSeeBlocking.Minus(seen).Minus(k.forgotten).Minus(k.ended(h.w.endedBy())).Each(func(i int) {
		m := &k.mints[i]
		h.w.fail("monotonic reads", "a get of %s with R=%d misses %v of write %d, which a blocking get had returned before it began",
			k.key, o.r, m.dot, m.write.number)
	})
	if !blocking {
		return
	}
	if k.blockingReads.layout != o.layout {
		k.blockingReads = blockingReads{layout: o.layout}
	}
	k.blockingReads.seen[min(o.r, l.OwnerCount())].AddAll(seen)
}

// checkBlockingRead checks the answer of a blocking read when it leaves the node: R owners
// durably have all of it.
func (w *world) checkBlockingRead(p *process, o *operation, r *core.Result) {
	l := w.commonLayout()
	if o.lossEvents != w.lossEvents {
		return // an owner may have acknowledged it before it lost its disk
	}
	if l == nil || o.options.Repair != core.RepairBlocking || !succeeded(r) {
		return
	}
	k, holders := o.key, 0
	found, _ := k.CoveredBy(r.Set.Clock)
	for _, owner := range l.Owners(l.At(k.position())) {
		q := w.nodes[peerIndex(owner)]
		if !q.created {
			continue
		}
		durable, _ := k.CoveredBy(q.durable[k.index].Clock)
		if found.Minus(durable).Minus(k.forgotten).IsEmpty() {
			holders++
		}
	}
	if need := min(o.r, l.OwnerCount()); holders < need {
		w.fail("blocking reads", "%v answers a blocking get of %s with %v, which is durable at %d owners; R is %d", p.id, o.key.key, r.Set.Clock, holders, need)
	}
}
