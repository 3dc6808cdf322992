package nodestatus

import (
	"math"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// These methods are the fields of dynamo.Status that have another form in JSON, or none. See the package comment.

// PublicStable means that no partition, and no guarded key, is being copied from one node to another.
func (l *Layout) PublicStable() bool { return l.Phase == core.PhaseDone.String() }

// PublicTimeLeft is an estimate, or 0 if there is none.
func (r *Refill) PublicTimeLeft() time.Duration { return time.Duration(r.SecondsLeft) * time.Second }

// PublicLag is an upper bound: all owners in To have the writes that From has acknowledged longer ago than this. It is valid
// only if Measured is set.
func (r *Replication) PublicLag() time.Duration { return r.Duration() }

// PublicMeasured means that Lag is known, which takes a moment after the start of the node.
func (r *Replication) PublicMeasured() bool { return r.Lag > 0 }

// PublicPending has the number of keys with hints, by the ID of the node that they are for, or by a name such as "datacentre us".
func (h *Hints) PublicPending() map[string]uint64 {
	keys := make(map[string]uint64, len(h.Pending))
	for _, p := range h.Pending {
		keys[p.Target] = p.Keys
	}
	return keys
}

// PublicBlockedBy is the member that blocks the removal: it does not answer, or has another list of members. It is empty if no
// member does.
func (f *Forgetting) PublicBlockedBy() string { return f.BlockedBy.ID }

// PublicBlockedSince is when BlockedBy began to block the removal.
func (f *Forgetting) PublicBlockedSince() time.Time { return f.BlockedBy.Since }

// PublicOverdueSince is when the oldest deleted or expired key of this node should have been removed, or zero if no key is overdue.
func (f *Forgetting) PublicOverdueSince() time.Time { return f.Overdue.Since }

// PublicOverdueFor is the member that the oldest overdue key waits for, or empty if no member is the cause.
func (f *Forgetting) PublicOverdueFor() string { return f.Overdue.WaitsFor }

// PublicP99 is the 99th percentile latency of the latest requests, or 0 if there were too few.
func (b *Background) PublicP99() time.Duration { return fromMilliseconds(b.P99) }

// PublicWriteDelay is the time by which each write is slowed down at present.
func (c *Cache) PublicWriteDelay() time.Duration { return fromMilliseconds(c.WriteDelay) }

func fromMilliseconds(ms float64) time.Duration {
	return time.Duration(math.Round(ms * float64(time.Millisecond)))
}
