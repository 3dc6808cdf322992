package coordinator

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// firstPull is when a peer's process has first asked this shard for hints.
type firstPull struct {
	start uint64
	// at is the Mono of the first pull from that start.
	at time.Duration
}

// MayCountOldVote reports whether a request for the partition of e may still be answered with the vote of a disk that
// the sender of e had before. Requests that began after the sender's process was first heard have no such vote.
func (c *Coordinator) MayCountOldVote(now core.Now, e *core.Envelope) bool {
	first, ok := c.firstPulls[e.From]
	if !ok || first.start != e.Start {
		first = firstPull{e.Start, now.Mono}
		c.firstPulls[e.From] = first
	}

	// The new disk must not copy before these requests end. A write could reach the sources after the copy, and succeed
	// with the vote of the lost disk. Fewer than W owners would have it, and a strict read could miss it.
	return slices.ContainsFunc(c.slots, func(r *request) bool {
		isUnanswered := r.isRunning() && !r.replied
		return isUnanswered && r.partition == e.Partition && r.began <= first.at
	})
}
