package coordinator

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

const (
	// maxWatchSteps limits the steps of watches that run in a shard, so that their sources answer in time.
	maxWatchSteps = 128
	// stepsPerTick limits the waiting steps that begin at once. Each may read a page of rows.
	stepsPerTick = 16
)

// watchSteps admits the steps of watches, apart from other requests. When a node stops, thousands of steps wait for it at once.
// The limiter would take that for an overload, and refuse writes.
type watchSteps struct {
	queue
	running int
}

func (s *watchSteps) mayBegin() bool { return len(s.waiting) > 0 && s.running < maxWatchSteps }

// due returns when a waiting step may begin or is late.
func (s *watchSteps) due() time.Duration {
	if s.mayBegin() {
		return 0
	}
	return s.queue.due()
}

// submitStep is Submit for the step of a watch.
func (c *Coordinator) submitStep(now core.Now, q *clientop.Request, out *core.Out) {
	switch s := &c.steps; {
	case len(s.waiting) == 0 && s.running < maxWatchSteps:
		c.admit(now, q, out)
	case len(s.waiting) < maxRequests:
		s.add(q)
	default:
		c.refuseRequest(q, contract.CodeOverloaded, out)
	}
}

// beginSteps refuses the steps that have waited for too long, and begins the next ones.
func (c *Coordinator) beginSteps(now core.Now, out *core.Out) {
	s := &c.steps
	c.counters.ExpiredRequests += s.refuseLate(now, func(q *clientop.Request) { c.refuseRequest(q, contract.CodeOverloaded, out) })
	for n := 0; n < stepsPerTick && s.mayBegin(); n++ {
		q := s.waiting[0]
		s.waiting[0], s.waiting = nil, s.waiting[1:]
		c.admit(now, q, out)
	}
}
