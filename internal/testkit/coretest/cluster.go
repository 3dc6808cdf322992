package coretest

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// maxDeliveries ends a test whose nodes answer each other for ever.
const maxDeliveries = 1_000_000

// Cluster has the messages in flight and the virtual time of some nodes. A test brings the nodes, with the machines that
// it needs, and appends what they send to Queue.
type Cluster struct {
	Now     time.Duration   // Mono of all nodes
	Origin  time.Duration   // Wall at Mono 0
	Latency time.Duration   // the time that the delivery of each message takes
	Queue   []core.Envelope // messages in flight, oldest first

	OnDeliver func(*core.Envelope)      // if set, it sees each message that leaves the queue, even one that is lost
	Drop      func(*core.Envelope) bool // if set, it reports whether a message that leaves the queue is lost

	tb      testing.TB
	receive func(*core.Envelope)
}

// NewCluster returns a cluster at the time now. receive gives a message to its receiver, and carries out the effects.
func NewCluster(tb testing.TB, now time.Duration, receive func(*core.Envelope)) *Cluster {
	return &Cluster{Now: now, tb: tb, receive: receive}
}

// Time returns the present time.
func (c *Cluster) Time() core.Now { return core.Now{Mono: c.Now, Wall: c.Origin + c.Now} }

// All passes every message.
func All(*core.Envelope) bool { return true }

// Deliver delivers the messages that pass, oldest first, and also those that are sent meanwhile. The others stay in the
// queue. It returns how many have left it.
func (c *Cluster) Deliver(passes func(*core.Envelope) bool) (n int) {
	c.tb.Helper()
	for ; n < maxDeliveries; n++ {
		e, ok := c.take(passes)
		if !ok {
			return n
		}
		c.Now += c.Latency
		if c.OnDeliver != nil {
			c.OnDeliver(e)
		}
		if c.Drop == nil || !c.Drop(e) {
			c.receive(e)
		}
	}
	c.tb.Fatalf("the nodes have sent %d messages without a pause", n)
	return n
}

// take removes the oldest message that passes from the queue.
func (c *Cluster) take(passes func(*core.Envelope) bool) (*core.Envelope, bool) {
	for i := range c.Queue {
		if passes(&c.Queue[i]) {
			e := c.Queue[i]
			copy(c.Queue[1:], c.Queue[:i]) // moves only the messages that were skipped
			c.Queue = c.Queue[1:]
			return &e, true
		}
	}
	return nil, false
}

// Loop is the timer of one event loop.
type Loop struct {
	Next func() time.Duration // returns when Tick is due, or core.Never
	Tick func()               // ticks the machines, and carries out the effects
}

// Run advances the time by d. Meanwhile it delivers the messages that pass, and ticks each loop when it is due.
func (c *Cluster) Run(d time.Duration, passes func(*core.Envelope) bool, loops []Loop) {
	c.tb.Helper()
	for end := c.Now + d; ; {
		c.Deliver(passes)
		first := slices.MinFunc(loops, func(a, b Loop) int { return cmp.Compare(a.Next(), b.Next()) })
		if first.Next() > end {
			c.Now = max(c.Now, end)
			return
		}
		c.Now = max(c.Now, first.Next())
		if c.Latency == 0 {
			first.Tick() // its messages arrive before the next loop ticks
			continue
		}
		for _, l := range loops {
			if l.Next() <= c.Now {
				l.Tick()
			}
		}
	}
}

// Due converts the results of a machine's Next method for a Loop.
func Due(at time.Duration, ok bool) time.Duration {
	if !ok {
		return core.Never
	}
	return at
}
