package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// queues is what is known about requests that wait for the limiters of their shards. It stays empty unless the plan makes them wait.
type queues struct {
	// emptySince has the time since which no request has waited in a process, or core.Never while one waits.
	emptySince map[*process]time.Duration
	// beginBy has the time until which the latest attempt of a write may begin, if that is before its deadline.
	beginBy map[*write]time.Duration
}

// queueChecker notes when requests wait, and checks that no write begins after the time that its client has named.
type queueChecker struct{ *facts }

func (c queueChecker) observe(e event) {
	if c.plan.Calls.MaxRunning == 0 {
		return
	}
	switch e := e.(type) {
	case shardStepped:
		c.noteWaiting(e.of)
	case minted:
		if by, named := c.queues.beginBy[e.write]; named && c.now > by && e.write.forwardedTo == 0 {
			c.fail("late", "%v mints write %d %v after the time that its client has named", e.by.id, e.write.number, c.now-by)
		}
	}
}

func (c queueChecker) noteWaiting(p *process) {
	waits := slices.ContainsFunc(p.shards, func(l *loop) bool { return l.shard.Waiting() > 0 })
	switch waited := c.queues.emptySince[p] == core.Never; {
	case waits && !waited:
		c.queues.emptySince[p] = core.Never
		c.report.Stats.Queues++
	case waited && !waits:
		c.queues.emptySince[p] = c.now
	}
}

// timeAfterWait returns how much of its time a request had at least when it left the queue. It returns 0 if the request may have
// waited for half of its time, because the node may refuse it then.
func (w *facts) timeAfterWait(p *process, began, timeout time.Duration) time.Duration {
	waited := max(0, min(w.now, w.queues.emptySince[p])-began)
	if 2*waited >= timeout {
		return 0
	}
	return timeout - waited
}

// hasLongQueue reports whether the plan has made so many requests wait in a shard that it may refuse a new one at once.
func (w *facts) hasLongQueue(p *process, partition ring.Partition) bool {
	shard := p.shards[int(partition)%len(p.shards)].shard
	return w.plan.Calls.MaxRunning != 0 && shard.Waiting() >= admission.MinRunning
}
