package coordinator

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
)

// awaitingClock holds a request that has found a TTL in its key before this node has compared its clock. The request has changed
// nothing, and begins again after the comparison. It keeps its slot, so the limits on running requests also bound those that wait.
type awaitingClock struct {
	defaults
	r *request
	// origin is Wall minus Mono at the beginning of the wait. It changes if the clock is set.
	origin time.Duration
}

func (t *awaitingClock) begin(now core.Now, out *core.Out) outcome {
	r := t.r
	invariant.Require(!r.minted, "a write that was stored does not wait for the clock")
	t.origin = now.Wall - now.Mono
	r.awaitedClock = true
	r.trace.giveUp(now, r.calls.peers, out)
	r.calls.release(out)
	r.renew()
	return then(settle)
}

// settle restarts the request once the clock is compared, or refuses it if that takes too long.
func (t *awaitingClock) settle(now core.Now, out *core.Out) outcome {
	r := t.r
	uncompared := r.c.clockCode(now) == contract.CodeNotReady
	switch {
	case uncompared && now.Mono < compareBy(r.Request):
		return then(wait)
	case uncompared, wasSetSince(now, t.origin):
		return t.expire(now, out)
	}
	r.Timing.Charge(now.Mono, clientop.CauseQueue)
	r.Context = r.given // the new read decides what else the write replaces
	return r.readAgain()
}

func (t *awaitingClock) due() time.Duration {
	return min(compareBy(t.r.Request), t.r.c.clock.givenUpAt())
}

func (*awaitingClock) expire(core.Now, *core.Out) outcome {
	return finishWith(clientop.NotExecuted(contract.CodeNotReady))
}

func (*awaitingClock) message(core.Now, *peer) (core.Message, int) {
	panic("a request that waits for the clock asks no peer")
}

func (*awaitingClock) answered(core.Now, *peer, core.Message, *core.Out) outcome { return then(wait) }

// readNeedsComparison reports whether a request decides by the TTLs that it has read, and the clock is not compared yet.
func (r *request) readNeedsComparison(now core.Now) bool {
	getsByClock := r.Op == clientop.OpGet && r.Options.ByClock && !r.replied
	return (getsByClock || r.maySkip()) && r.c.readClockCode(now, r.found.merged, true) == contract.CodeNotReady
}
