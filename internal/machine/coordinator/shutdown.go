package coordinator

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// A stopping node finishes the forwarded writes that it has begun, and refuses new ones. Otherwise their senders would get
// no answer, and could not ask another owner to execute an increment or a transaction. Package node has the whole sequence.

// refusedStopping is the refusal of a stopping node. The sender concludes from it that the write was not executed, asks
// the next node at once, and does not ask this one again. Release 0.10 could not decode a new reason.
const refusedStopping = core.RefusedHintsFull

// arrivals is what an orderly stop must know of the forwards that this shard gets.
type arrivals struct {
	// running counts the forwarded writes that have begun and are not answered.
	running int
	// latest is the Mono of the latest forward, or 0.
	latest time.Duration
	// postponed has up to maxRequests forwards whose refusals wait until none is running, and the retries of writes that have just failed.
	postponed []*core.Envelope
}

// isStopping reports whether this node refuses new forwards, as not executed.
func (c *Coordinator) isStopping() bool {
	// A write that began now might be unanswered when the process ends. Its sender could not ask another owner to execute
	// an increment, and the client would get an unknown outcome.
	return c.view.Shutdown != core.ShutdownNone
}

// isFinishing reports whether this node stops, and still waits for forwarded writes that it has begun.
func (c *Coordinator) isFinishing() bool {
	return c.view.Shutdown == core.ShutdownFinishing && c.arrivals.running > 0
}

// postpone keeps a forward to the first owner while this node is finishing, and reports whether it did.
func (c *Coordinator) postpone(e *core.Envelope, m *core.Forward) bool {
	// After a refusal the next owner tests the conditions of the key. It would not find what this node is still writing,
	// and two clients could both win a SET NX.
	mustWait := m.Options.FirstOwner && c.isFinishing()
	if !mustWait || len(c.arrivals.postponed) >= maxRequests {
		return false
	}
	c.arrivals.postponed = append(c.arrivals.postponed, e)
	return true
}

// postponedDue returns when the postponed forwards are to be handled: at once, or core.Never.
func (c *Coordinator) postponedDue() time.Duration {
	if len(c.arrivals.postponed) == 0 || c.isFinishing() {
		return core.Never
	}
	return 0
}

// resumePostponed handles the postponed forwards, if that is due.
func (c *Coordinator) resumePostponed(now core.Now, out *core.Out) {
	if c.postponedDue() == core.Never {
		return
	}
	postponed := c.arrivals.postponed
	c.arrivals.postponed = nil
	for _, e := range postponed {
		oldest, _ := c.view.OldestStamp(e.From)
		c.Forward(now, e, e.Stamp.Older(oldest) || c.view.IsStranger(e), out)
	}
}

// Forwards reports on the forwarded writes of a stopping node.
func (c *Coordinator) Forwards() core.ForwardReport {
	a := &c.arrivals
	return core.ForwardReport{Finished: a.running == 0 && len(a.postponed) == 0, Latest: a.latest}
}
