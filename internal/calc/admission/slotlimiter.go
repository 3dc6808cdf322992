package admission

import (
	"cmp"
	"math"
	"time"
)

const (
	// MinSamples is the number of latencies that a limit needs. The p99 of fewer depends on a
	// single request.
	MinSamples = 10

	// maxAge is how long a latency counts for the p99.
	maxAge = 30 * time.Second
	// recentAge is how long a slow request holds the slots down. After a burst of requests or a
	// stall, the p99 stays high for much longer, although no client waits.
	recentAge = time.Second

	// shrinkInterval is the minimum time between two halvings. Some requests feel the first
	// one before the next. growInterval is the time after a change before slots come back. It is
	// long, so that the number of slots does not oscillate on a node at its limit.
	shrinkInterval = 250 * time.Millisecond
	growInterval   = time.Second

	// growBelow is the share of the target below which slots come back. Between it and the
	// target their number stays the same.
	growBelow = 0.8

	percentile = 0.99

	// UsualRate is about a third of what one disk and one core can move, in bytes a second.
	UsualRate = 32 << 20
	// TopRate stands for no limit. It is above what any node can move.
	TopRate = 64 << 30

	never = time.Duration(math.MaxInt64)
)

// DefaultTimeShare is the share of its time for which a worker may do background work beside clients.
const DefaultTimeShare = 0.2

// SlotLimits configures a SlotLimiter.
type SlotLimits struct {
	Target         time.Duration // for the p99 of client requests
	MinSlots       int           // at least 1
	MaxSlots       int           // at least MinSlots
	Window         int           // number of latest requests in the p99, at least MinSamples
	BytesPerSecond int64         // of all MaxSlots slots together; 0: no fixed limit
	TimeShare      float64       // of each worker while clients are present, at most 1; 0: DefaultTimeShare
}

// base returns the rate of which a node with fewer than MaxSlots slots gets their share.
func (l *SlotLimits) base() int64 { return cmp.Or(l.BytesPerSecond, UsualRate) }

// SlotLimiter sets the number of a node's background slots, and their rate, by the latencies of its
// client requests. Use NewSlotLimiter.
type SlotLimiter struct {
	limits     SlotLimits
	window     window // the latest requests
	recent     window // those of them since changedAt, and at most recentAge old
	slots      int
	newSamples int           // samples since changedAt
	changedAt  time.Duration // when the number of slots last changed
	nextCheck  time.Duration // when Adjust is due without a new latency
}

// NewSlotLimiter returns a limiter that starts with MaxSlots slots.
func NewSlotLimiter(l SlotLimits) *SlotLimiter {
	return &SlotLimiter{
		limits: l, window: newWindow(l.Window), recent: newWindow(l.Window),
		slots: l.MaxSlots, changedAt: -growInterval, nextCheck: never,
	}
}

// Add records the latencies of requests that have ended.
func (l *SlotLimiter) Add(now time.Duration, latencies []time.Duration) {
	for _, d := range latencies {
		l.window.add(now, d)
		l.recent.add(now, d)
	}
	l.newSamples += len(latencies)
}

// Adjust changes the number of slots if that is due. It reports whether the number has changed.
func (l *SlotLimiter) Adjust(now time.Duration) (changed bool) {
	l.window.expire(now - maxAge)
	l.recent.expire(now - recentAge)
	slots := l.nextSlots(now - l.changedAt)
	changed = slots != l.slots
	if changed {
		l.slots, l.changedAt, l.newSamples = slots, now, 0
		l.recent.expire(never)
	}
	l.nextCheck = never
	if slots < l.limits.MaxSlots {
		l.nextCheck = now + shrinkInterval
	}
	return changed
}

// nextSlots returns the number of slots at some time after their latest change. A high p99 counts only as far as the recent
// requests confirm it, so each slow request causes at most one halving.
func (l *SlotLimiter) nextSlots(sinceChange time.Duration) int {
	var latency time.Duration
	if p99, known := l.P99(); known {
		latency = min(p99, l.recent.percentile(percentile))
	}
	headroom := growBelow * float64(l.limits.Target) / float64(max(1, latency))
	switch {
	case latency > l.limits.Target && sinceChange >= shrinkInterval && l.newSamples >= MinSamples:
		return max(l.limits.MinSlots, l.slots/2)
	case headroom >= 1 && sinceChange >= growInterval:
		// Even a latency that grows in proportion to the slots allows this many.
		allowed := max(float64(l.slots)*headroom, float64(l.slots+1))
		return int(min(allowed, float64(l.limits.MaxSlots)))
	}
	return l.slots
}

// Next returns when Adjust is due without a new latency. It is never with MaxSlots slots.
func (l *SlotLimiter) Next() time.Duration { return l.nextCheck }

// Slots returns the current number of slots.
func (l *SlotLimiter) Slots() int { return l.slots }

// RemoteBytesPerSlot returns the highest rate of one slot for work that makes peers write.
func (l *SlotLimiter) RemoteBytesPerSlot() int64 { return l.limits.base() / int64(l.limits.MaxSlots) }

// BytesPerSecond returns the rate of all current slots together.
func (l *SlotLimiter) BytesPerSecond() int64 {
	if l.slots == l.limits.MaxSlots {
		return cmp.Or(l.limits.BytesPerSecond, TopRate)
	}
	return l.RemoteBytesPerSlot() * int64(l.slots)
}

// P99 returns the p99 of the latest requests. ok is false if fewer than MinSamples are known.
func (l *SlotLimiter) P99() (p99 time.Duration, ok bool) {
	return l.window.percentile(percentile), l.window.count >= MinSamples
}

// DefaultLimits returns the limits of a node without configuration.
func DefaultLimits() SlotLimits {
	return SlotLimits{Target: 100 * time.Millisecond, MinSlots: 1, MaxSlots: 10, Window: 1000, TimeShare: DefaultTimeShare}
}
