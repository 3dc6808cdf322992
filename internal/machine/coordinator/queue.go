package coordinator

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// newLimiter returns the limiter for the requests of this node's clients. Forwarded writes neither wait nor count, because the
// limiter of their sender has admitted them. If they counted, they could keep this node's clients waiting for ever.
func newLimiter(c Config) *admission.RequestLimiter[*clientop.Request] {
	return admission.NewRequestLimiter[*clientop.Request](admission.MinRunning, cmp.Or(c.MaxRunning, maxRequests), c.Running)
}

// queue has requests of clients that wait for something else than the limiter, in the order of their arrival. Nothing of
// them is done, and only their clients know of them.
type queue struct {
	// limit returns the Mono at which a request has waited for too long. If it is nil, a request waits for half of its time.
	limit   func(*clientop.Request) time.Duration
	waiting []*clientop.Request
	// earliest is the earliest Mono at which one of the requests may be late.
	earliest time.Duration
}

func (q *queue) add(r *clientop.Request) {
	q.earliest = min(q.due(), q.lateAt(r))
	q.waiting = append(q.waiting, r)
}

// lateAt returns the Mono at which a request has waited for too long.
func (q *queue) lateAt(r *clientop.Request) time.Duration {
	if q.limit != nil {
		return q.limit(r)
	}
	return r.Arrived + (r.Deadline-r.Arrived)/2 + 1
}

// due returns when a request may be late.
func (q *queue) due() time.Duration {
	if len(q.waiting) == 0 {
		return core.Never
	}
	return q.earliest
}

// Submit takes a client's request: it begins, waits or is refused.
func (c *Coordinator) Submit(now core.Now, q *clientop.Request, out *core.Out) {
	switch {
	case q.Op == clientop.OpWatch:
		c.submitStep(now, q, out)
	case mayCombine(q):
		c.increments.waiting = append(c.increments.waiting, q)
	default:
		c.submit(now, q, out)
	}
}

// submit starts a request, or lets it wait for the limiter. The clock is checked before the wait too, because the expiry of a
// write was computed when it arrived.
func (c *Coordinator) submit(now core.Now, q *clientop.Request, out *core.Out) {
	switch {
	case c.limiter.MayBegin(now.Mono, q.Connection):
		c.admit(now, q, out)
	case c.checkReady(now, q, out):
		if code := c.limiter.Add(now.Mono, q); code != contract.CodeOK {
			c.counters.Limits[telemetry.LimitUnderWay]++
			c.refuseRequest(q, code, out)
		}
	}
}

// admit gives a client's request a slot and starts it, unless it is late by now or must wait for the cluster.
func (c *Coordinator) admit(now core.Now, q *clientop.Request, out *core.Out) {
	if !c.checkReady(now, q, out) || hasGivenUp(q, out) {
		return
	}
	q.Timing.Charge(now.Mono, clientop.CauseQueue)
	r := c.prepare(now, q, nil)
	if r == nil {
		c.refuseRequest(q, contract.CodeOverloaded, out)
		return
	}
	if r.limited = q.Op != clientop.OpWatch; r.limited {
		traffic := c.limiter.Began(now.Mono, q.Connection)
		if !q.Background && q.Op != clientop.OpRestore {
			r.traffic = traffic
		}
	}
	r.run(now, then(route), out)
}

// checkReady reports whether a request could begin. If not, it refuses the request, or lets it wait for the cluster.
func (c *Coordinator) checkReady(now core.Now, q *clientop.Request, out *core.Out) bool {
	may := c.mayBegin(now, q)
	switch {
	case c.view.ReadLayout() == nil, c.isOfOtherCluster(q):
		c.refuseRequest(q, contract.CodeNotReady, out)
	case c.Backlog(now).IsLate(now.Mono, c.clock.readySince(q), q.Deadline):
		c.refuseExpired(q, contract.CodeOverloaded, out)
	case may == contract.CodeNotReady:
		c.queueForClock(now, q, out)
	case may != contract.CodeOK:
		c.refuseRequest(q, may, out)
	default:
		return true
	}
	return false
}

// hasGivenUp asks the client of a request that is about to begin whether it still waits. If not, a reply lets its receiver
// forget the request. A client is asked only once.
func hasGivenUp(q *clientop.Request, out *core.Out) bool {
	if q.Client == nil || q.Client.Begins() {
		q.Client = nil
		return false
	}
	out.Replies = append(out.Replies, clientop.Reply{Request: q, Result: clientop.NotExecuted(contract.CodeTimeout)})
	return true
}

// isOfOtherCluster reports whether a row got its position before this node joined a cluster with other partitions.
func (c *Coordinator) isOfOtherCluster(q *clientop.Request) bool {
	of := q.Collection()
	return !of.IsZero() && of.Partitions() != c.view.ReadLayout().Partitions()
}

// mayBegin returns why a write that needs a right clock cannot begin, or CodeOK.
func (c *Coordinator) mayBegin(now core.Now, q *clientop.Request) contract.Code {
	if q.NeedsClock() {
		return c.writeClockCode(now, q)
	}
	return contract.CodeOK
}

// admitQueued admits the requests that wait, as far as the limit allows it.
func (c *Coordinator) admitQueued(now core.Now, out *core.Out) {
	for {
		switch q, code, ok := c.limiter.Next(now.Mono); {
		case !ok:
			return
		case code == contract.CodeOK:
			c.admit(now, q, out)
		default:
			c.refuseExpired(q, code, out)
		}
	}
}

// refuseLate refuses the requests that have waited for too long.
func (c *Coordinator) refuseLate(now core.Now, out *core.Out) {
	c.limiter.RefuseLate(now.Mono, func(q *clientop.Request, code contract.Code) { c.refuseExpired(q, code, out) })
	c.clock.uncompared.refuseLate(now, func(q *clientop.Request) { c.refuseRequest(q, contract.CodeNotReady, out) })
}

// refuseLate removes the requests that have waited for too long, and returns their number.
func (q *queue) refuseLate(now core.Now, refuse func(*clientop.Request)) (n uint64) {
	if q.due() > now.Mono {
		return 0
	}
	waiting := q.waiting
	q.waiting = waiting[:0]
	for _, r := range waiting {
		if q.lateAt(r) <= now.Mono {
			n++
			refuse(r)
		} else {
			q.add(r)
		}
	}
	clear(waiting[len(q.waiting):])
	return n
}

// refuseRequest answers a client's request that is not begun.
func (c *Coordinator) refuseRequest(q *clientop.Request, code contract.Code, out *core.Out) {
	c.answerClient(q, clientop.NotExecuted(code), out)
}

// refuseExpired is refuseRequest for a request that has waited for too long.
func (c *Coordinator) refuseExpired(q *clientop.Request, code contract.Code, out *core.Out) {
	c.counters.ExpiredRequests++
	c.refuseRequest(q, code, out)
}

// allWaiting returns the lists of the requests that have not begun.
func (c *Coordinator) allWaiting() [5][]*clientop.Request {
	return [...][]*clientop.Request{c.limiter.AllWaiting(), c.clock.uncompared.waiting, c.bulk.waiting, c.steps.waiting, c.increments.waiting}
}

// Abandon answers all clients that wait, since the node stops.
func (c *Coordinator) Abandon(out *core.Out) {
	for _, waiting := range c.allWaiting() {
		for _, q := range waiting {
			c.refuseRequest(q, contract.CodeStopped, out)
		}
	}
	for _, r := range c.slots {
		if r.isRunning() && !r.replied && r.from == nil {
			c.answerClient(r.Request, clientop.Result{Code: contract.CodeStopped, Outcome: clientop.Unknown}, out)
		}
	}
}

// HasClients reports whether a client of this node waits for an answer.
func (c *Coordinator) HasClients() bool {
	queued := 0
	for _, waiting := range c.allWaiting() {
		queued += len(waiting)
	}
	return queued > 0 || slices.ContainsFunc(c.slots, func(r *request) bool { return r.isRunning() && !r.replied && r.from == nil })
}

// Backlog returns what decides whether a new request may wait.
func (c *Coordinator) Backlog(now core.Now) admission.Backlog { return c.limiter.Backlog(now.Mono) }

// Waiting returns the number of requests that wait for the limiter.
func (c *Coordinator) Waiting() int { return c.limiter.Waiting() }

// UseWindows applies core.Budget.Windows.
func (c *Coordinator) UseWindows(yes bool) { c.limiter.UseWindows(yes) }
