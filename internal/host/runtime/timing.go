package runtime

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// beginTiming charges a request with the time until the loop has taken it from the queue.
func (l *loop) beginTiming(now core.Now, q *clientop.Request) {
	q.Timing.Stalled = l.stalled
	q.Timing.Background = l.background.total
	if q.Prefetched {
		q.Timing.Charge(now.Mono, clientop.CauseDisk)
	} else {
		q.Timing.Charge(now.Mono, clientop.CauseQueue)
	}
}

// endTiming adds to a reply how long its request took, and why.
func (l *loop) endTiming(now time.Duration, r *clientop.Reply) {
	timing := &r.Request.Timing
	measured := &r.Result.Measured
	timing.Charge(l.drainBegan, clientop.CauseQueue) // time that no machine has charged, as before a refusal
	timing.Charge(now, clientop.CauseCPU)
	measured.Took = now - r.Request.Arrived
	measured.Cause = timing.Spent.Longest()
	measured.Peer = timing.Peer
	if op := r.Request.Op; op == clientop.OpList || op == clientop.OpGuardedList || op == clientop.OpRestoreSlice {
		measured.CPU = l.background.claim(timing.Background)
	}

	// The clock of a machine stands still during a drain. So a long drain, as for a large map, looks to it like a slow peer or
	// disk, although their answers were already in the queue.
	if working := l.stalled - timing.Stalled + timing.Spent[clientop.CauseCPU]; working > measured.Took/2 {
		measured.Cause = clientop.CauseCPU
	}
}
