package sim

import "github.com/dynamo-kv/dynamo/internal/model/core"

// slotChecker checks that background work stays within its limits.
type slotChecker struct{ *facts }

func (c slotChecker) observe(e event) {
	switch e := e.(type) {
	case viewChanges:
		c.noteSlots(e.view)
	case shardStepped:
		c.checkSlots(e.of)
	}
}

// noteSlots checks that the budget in a view is within the node's limits, and counts views with
// fewer slots than the maximum.
func (c slotChecker) noteSlots(v *core.View) {
	if v.Budget == nil {
		return
	}
	limits := &c.plan.Admission
	rate := int64(v.Budget.Slots) * v.Budget.BytesPerSlot
	if rate > limits.BytesPerSecond && limits.BytesPerSecond != 0 {
		c.fail("slots", "%v: the shards may move %d bytes a second together; the limit is %d", v.Self, rate, limits.BytesPerSecond)
	}
	if v.Budget.Slots < limits.MaxSlots {
		c.report.Stats.Throttled++
	}
}

// checkSlots checks that the shards of a process do not use more slots than the node has. When
// the number of slots shrinks, work that has begun may continue.
func (c slotChecker) checkSlots(p *process) {
	if !c.plan.LimitBackground {
		return
	}
	held, limit := 0, max(c.plan.Admission.MaxSlots, c.plan.Shards)
	for _, l := range p.shards {
		held += l.shard.SlotsHeld()
	}
	if held > limit {
		c.fail("slots", "%v: the shards use %d slots; the limit is %d", p.id, held, limit)
	}
}
