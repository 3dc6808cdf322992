package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// availabilityChecker checks that requests are answered in time, and succeed without faults.
type availabilityChecker struct{ *facts }

func (c availabilityChecker) observe(e event) {
	switch e := e.(type) {
	case answered:
		c.checkAvailable(e.by, e.attempt, e.result)
		c.checkReduced(e.by, e.attempt, e.result)
	case timedOut:
		c.checkDeadline(e.attempt)
	case burstBegan:
		c.checkServing()
	}
}

// checkAvailable checks that requests succeed while no fault is active. The only allowed
// failures are too many siblings, R or W above the number of owners, and what only values with an
// expiry need.
func (c availabilityChecker) checkAvailable(p *process, a *attempt, r *core.Result) {
	o := a.operation
	if o.isEach() && c.plan.Datacentres != nil {
		return // the link loses messages, and is cut
	}
	if o.op == core.OpList || o.isSliced() {
		return // it may wait for a slot until its deadline
	}
	if p.view == nil || !c.undisturbedSince(a.began) || !p.joined || p.joinedAt+time.Second > a.began || c.plan.Noise.Share > 0 {
		return
	}
	if c.awaitsKept(a, r.Code) {
		return
	}
	c.report.Stats.Undisturbed++
	if succeeded(r) || r.Code == core.CodeTooManySiblings || r.Code == core.CodeQuorum && c.mayLackFilled(a) ||
		r.Code == core.CodeWrongClock || r.Code == core.CodeWrongType && (o.key.isTyped() || o.key.mixed != nil) ||
		r.Code == core.CodeStale && c.plan.Datacentres != nil { // what its client has seen may not have crossed the link
		return
	}
	for _, l := range p.view.Layouts.Live {
		if max(o.options.R, o.options.W) > l.OwnerCount() {
			return
		}
	}
	c.fail("availability", "%v answers %v of %s with %v (%d of %d votes) without a fault", p.id, o.op, o.key.key, r.Code, r.Acknowledged, r.Required)
}

// checkReduced checks an answer when it leaves the node. A quorum is reduced only if the client has not
// chosen it, and only while some nodes cannot be reached.
func (c availabilityChecker) checkReduced(p *process, a *attempt, r *core.Result) {
	if !isReduced(r) {
		return
	}
	o := a.operation
	if !c.mayReduce(o) || r.Acknowledged == 0 {
		c.fail("reduced quorum", "%v answers %v of %s with %d of %d votes", p.id, o.op, o.key.key, r.Acknowledged, r.Required)
	}
	if c.plan.Noise.Share == 0 && p.joinedAt+c.recoveryTime() < a.began && c.undisturbedSince(a.began-c.breakerTimeout()) {
		c.fail("reduced quorum", "%v answers %v of %s with %d of %d votes without a fault", p.id, o.op, o.key.key, r.Acknowledged, r.Required)
	}
}

// checkServing checks that nodes which have started long ago serve, also while their datacentre is cut off.
func (c availabilityChecker) checkServing() {
	since := c.now - c.recoveryTime()
	if !c.apart || !c.undisturbedSince(since) {
		return
	}
	for _, p := range c.nodes {
		if p.up && p.joined && p.born < since && p.view == nil {
			c.fail("availability", "%v does not serve: it waits for %s", p.id, p.ctl.control.Status().WaitsFor)
		}
	}
}

// checkDeadline reports a node that was up all the time, and has not answered when its client gives up.
func (c availabilityChecker) checkDeadline(a *attempt) {
	p := a.node
	if a.sent && !a.answered && p.up && p.gen == a.gen && p.lastStallEnd < a.deadline-a.operation.timeout {
		c.fail("deadline", "%v has not answered %v of %s, request %d, by its deadline", p.id, a.operation.op, a.operation.key.key, a.number)
	}
}

// awaitsKept reports whether a request may have failed because damage is not repaired yet: a strict one for lack of filled
// owners, or one whose client has seen a kept version.
func (c availabilityChecker) awaitsKept(a *attempt, code core.Code) bool {
	damaged := c.lastKeeping > 0 && a.began <= c.lastKeeping+c.recoveryTime()
	return damaged && (code == core.CodeStale || code == core.CodeQuorum && a.operation.strict)
}

// mayLackFilled reports whether a strict request may fail without a fault: an owner was not filled meanwhile, and reads
// need all owners to be.
func (c availabilityChecker) mayLackFilled(a *attempt) bool {
	filling := a.began <= c.lastFilling || slices.ContainsFunc(c.nodes, (*process).isFilling)
	return filling && a.operation.strict && (c.plan.W == 1 || c.allOwners() == 1)
}
