package sim

import (
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// drawAdmission chooses the limits of background work. Some latency targets are near the usual
// latency, so that the number of slots changes all the time, and some are below it, so that one
// slot remains. The rates are low enough to matter for the few keys of a simulated node.
func (p *Plan) drawAdmission(rng *rand.Rand) {
	p.LimitBackground = rng.IntN(8) > 0
	p.Admission = admission.SlotLimits{
		Target:         pick(rng, 100*time.Millisecond, 100*time.Millisecond, 4*p.Latency+2*p.Fsync, time.Millisecond),
		MinSlots:       pick(rng, 1, 1, 1, 2),
		MaxSlots:       pick(rng, 10, 10, 4, 2),
		Window:         pick(rng, 1000, 100, admission.MinSamples),
		BytesPerSecond: pick[int64](rng, 0, 1<<20, 256<<10),
	}
}

// noteSlots checks that the budget in a view is within the node's limits, and counts views with
// fewer slots than the maximum.
func (w *world) noteSlots(v *core.View) {
	if v.Budget == nil {
		return
	}
	limits := &w.plan.Admission
	rate := int64(v.Budget.Slots) * v.Budget.BytesPerSlot
	if rate > limits.BytesPerSecond && limits.BytesPerSecond != 0 {
		w.fail("slots", "%v: the shards may move %d bytes a second together; the limit is %d", v.Self, rate, limits.BytesPerSecond)
	}
	if v.Budget.Slots < limits.MaxSlots {
		w.report.Stats.Throttled++
	}
}

// checkSlots checks that the shards of a process do not use more slots than the node has. When
// the number of slots shrinks, work that has begun may continue.
func (w *world) checkSlots(p *process) {
	if !w.plan.LimitBackground {
		return
	}
	held, limit := 0, max(w.plan.Admission.MaxSlots, w.plan.Shards)
	for _, l := range p.shards {
		held += l.shard.SlotsHeld()
	}
	if held > limit {
		w.fail("slots", "%v: the shards use %d slots; the limit is %d", p.id, held, limit)
	}
}
