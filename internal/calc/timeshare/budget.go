package timeshare

import "time"

const (
	// minRest is the shortest rest, because timers are not more exact.
	minRest = time.Millisecond
	// MaxRest is the longest rest. A step can take seconds without using the CPU, for example while the process is stopped.
	MaxRest = 200 * time.Millisecond
)

// Budget keeps the background work of one worker within a share of the time. A worker is the loop of a shard, or a goroutine
// of the storage engine. With the zero value it has not worked yet.
type Budget struct {
	paidAt time.Duration // when the worker has rested enough for all its work
}

// Worked records a step that has just ended. A share of 0 means no limit.
func (b *Budget) Worked(now, took time.Duration, share float64) {
	if share == 0 {
		b.paidAt = 0
		return
	}
	began := now - took
	b.paidAt = min(max(b.paidAt, began)+time.Duration(float64(took)/share), now+MaxRest)
}

// Rest returns how long the worker must wait before its next step.
func (b *Budget) Rest(now time.Duration) time.Duration {
	if b.paidAt-now < minRest {
		return 0
	}
	return b.paidAt - now
}
