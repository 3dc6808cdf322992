package sim

import (
	"math/rand/v2"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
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
	p.RepairBytes = pick[uint64](rng, clientop.DefaultRepairBytes, clientop.DefaultRepairBytes, 1<<10, 0)
	p.BlockingShare = pick(rng, 0, 0.1, 0.5)
	if p.HintsOnly {
		p.RepairBytes, p.BlockingShare = 0, 0
	}
}

// commonLayout returns the layout that all event loops of all members use, or nil during a
// layout change. A layout never returns after it has changed.
func (w *facts) commonLayout() *ring.Layout {
	if len(w.datacentres) > 1 {
		return nil // each datacentre has its own one
	}
	var l *ring.Layout
	newest := w.datacentres[0].stamp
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
	l := h.commonLayout()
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
		h.report.Stats.Repairs.Checked++
	}
}
