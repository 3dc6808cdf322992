package coordinator

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// compareWithin is for how long a node does not act on expiries after its start, or after its clock was set, unless it has
// compared its clock. After that it has reached nobody, and must stay writable.
const compareWithin = 10 * time.Second

// maxUncompared limits the requests that wait until the clock is compared. A pool of clients may send them
// all at once after the start of a node.
const maxUncompared = maxRequests

// ownClock is what a coordinator knows about the wall clock beside the view.
type ownClock struct {
	// unknownSince is the Mono since which the clock has not been compared, or core.Never if its state is known.
	unknownSince time.Duration
	// uncompared has the writes that set a TTL, and wait for the comparison.
	uncompared queue
	// origin is Wall minus Mono at the time when their expiry was computed. It changes if the clock is set.
	origin time.Duration
	// releasedAt is the Mono at which such writes were last submitted again.
	releasedAt time.Duration
}

// readySince returns the Mono from which a request has waited for nothing but its turn. A node that was not busy must not refuse a write as
// overloaded because it has waited for the comparison.
func (o *ownClock) readySince(q *clientop.Request) time.Duration {
	if q.NeedsClock() {
		return max(q.Arrived, o.releasedAt)
	}
	return q.Arrived
}

// givenUpAt returns the Mono from which this node uses its clock without a comparison, or core.Never if the state is known.
func (o *ownClock) givenUpAt() time.Duration {
	if o.unknownSince == core.Never {
		return core.Never
	}
	return o.unknownSince + compareWithin
}

// due returns when a write that waits for the comparison may have to begin or fail.
func (o *ownClock) due() time.Duration {
	if len(o.uncompared.waiting) == 0 {
		return core.Never
	}
	return min(o.uncompared.due(), o.givenUpAt())
}

// compareBy returns the Mono until which a request waits for the comparison. That can take a whole gossip interval, which by default
// is more than half of a request's time. In the last quarter the request runs, or its refusal reaches the node that has forwarded it.
func compareBy(q *clientop.Request) time.Duration { return q.Deadline - (q.Deadline-q.Arrived)/4 }

// wasSetSince reports whether the wall clock was set since Wall minus Mono was origin. A comparison then says nothing about the
// time that an earlier request has computed its expiry from.
func wasSetSince(now core.Now, origin time.Duration) bool {
	return (now.Wall - now.Mono - origin).Abs() > core.NormalClockError
}

// clockCode returns why this node must not act on expiries, or CodeOK.
func (c *Coordinator) clockCode(now core.Now) contract.Code {
	state := c.view.Clock.At(now)
	if state != core.ClockUnknown {
		c.clock.unknownSince = core.Never
	} else {
		c.clock.unknownSince = min(c.clock.unknownSince, now.Mono)
	}
	awaitsComparison := state == core.ClockUnknown && now.Mono < c.clock.givenUpAt()
	switch {
	case state == core.ClockWrong:
		// With a clock that is behind, this node would acknowledge a value that has already expired for all others.
		return contract.CodeWrongClock
	case awaitsComparison:
		// The clock may be just as wrong before it is compared with those of the peers. The wait is limited, so that a
		// node that is cut off still accepts writes.
		return contract.CodeNotReady
	}
	return contract.CodeOK
}

// writeClockCode returns why this node must not begin a write that needs its clock, or CodeOK.
func (c *Coordinator) writeClockCode(now core.Now, q *clientop.Request) contract.Code {
	onlySetsTTL := q.Options.Expires != 0 && q.Restore == nil && !q.Options.ByClock
	if onlySetsTTL && c.view.Clock.TieAt(now).AllowsTTL(time.Duration(q.Options.Expires)-now.Wall) {
		return contract.CodeOK
	}
	return c.clockCode(now)
}

// commonWall returns the wall time of most members. Changes get this time, because a count that seems older than an expiry
// expires with it. For the same reason, both halves of a tie take the later time.
func (c *Coordinator) commonWall(now core.Now) time.Duration {
	if tie := c.view.Clock.TieAt(now); !tie.IsZero() {
		return tie.Later
	}
	if c.view.Clock.At(now) == core.ClockWrong {
		return now.Wall - c.view.Clock.Offset
	}
	return now.Wall
}

// readClockCode returns why this node must not answer a read with what it has found, or CodeOK.
func (c *Coordinator) readClockCode(now core.Now, found version.Siblings, byClock bool) contract.Code {
	code := c.clockCode(now)
	if c.view.Clock.TieAt(now).AgreesOn(found) {
		return contract.CodeOK
	}
	if code == contract.CodeOK || byClock && expiry.DependsOnTime(found) {
		return code
	}
	if code != contract.CodeWrongClock {
		return contract.CodeOK
	}
	unexpiredHere := expiry.CountUnexpired(found, int64(now.Wall))
	unexpiredElsewhere := expiry.CountUnexpired(found, int64(now.Wall-c.view.Clock.Offset))
	if unexpiredHere != unexpiredElsewhere {
		// The other clocks disagree about whether something has expired. The client would replace a value that it was not
		// shown, or write one again that has expired.
		return code
	}
	return contract.CodeOK
}

// unlessWrongClock returns a result that shows some rows, or the error of readClockCode for one of them.
func (c *Coordinator) unlessWrongClock(now core.Now, rows []clientop.Item, result clientop.Result) clientop.Result {
	for i := range rows {
		if code := c.readClockCode(now, rows[i].Set, false); code != contract.CodeOK {
			return clientop.NotExecuted(code)
		}
	}
	return result
}

// queueForClock lets a request that has not begun wait until the clock is compared, which usually takes one exchange of gossip.
func (c *Coordinator) queueForClock(now core.Now, q *clientop.Request, out *core.Out) {
	if len(c.clock.uncompared.waiting) >= maxUncompared {
		c.refuseRequest(q, contract.CodeNotReady, out)
		return
	}
	if len(c.clock.uncompared.waiting) == 0 {
		c.clock.origin = now.Wall - now.Mono
	}
	c.clock.uncompared.add(q)
}

// submitCompared submits the requests that wait for the clock again, if it was compared. It refuses them if the clock was
// set meanwhile.
func (c *Coordinator) submitCompared(now core.Now, out *core.Out) {
	if c.clockCode(now) == contract.CodeNotReady {
		return
	}
	waiting := c.clock.uncompared.waiting
	c.clock.uncompared.waiting = nil
	for _, q := range waiting {
		c.clock.releasedAt = now.Mono
		if wasSetSince(now, c.clock.origin) {
			c.refuseRequest(q, contract.CodeNotReady, out)
		} else {
			c.Submit(now, q, out)
		}
	}
}

// resumeCompared continues the running requests that wait for the clock, after its state has changed.
func (c *Coordinator) resumeCompared(now core.Now, out *core.Out) {
	for _, r := range c.slots {
		if r.isRunning() && r.awaitedClock {
			r.run(now, then(settle), out)
		}
	}
	c.admitQueued(now, out)
}
