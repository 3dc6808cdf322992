package runtime

import (
	"sync/atomic"
	"time"
)

const (
	// Inputs are frequent if the average time between two of them is at most frequentFactor drains. Others are then
	// likely to follow soon.
	frequentFactor = 5

	// longestGap limits the gaps that count, so that a loop that was idle soon notices when it
	// gets busy.
	longestGap = time.Millisecond

	// trafficMemory is roughly the number of drains that the averages cover.
	trafficMemory = 16
)

// traffic measures how often a loop gets inputs. Only the holder of the loop's lock changes it; any goroutine may
// read frequent.
type traffic struct {
	frequent atomic.Bool
	last     time.Duration // start of the latest drain (Mono)
	gap      time.Duration // average time between two inputs
	drain    time.Duration // average duration of a drain with a single input
}

// observe records a drain with this number of inputs.
func (t *traffic) observe(began, took time.Duration, inputs int) {
	if inputs == 0 {
		return
	}
	gap := min(began-t.last, longestGap) / time.Duration(inputs)
	t.last = began
	t.gap += (gap - t.gap) / trafficMemory
	if inputs == 1 {
		t.drain += (took - t.drain) / trafficMemory
	}
	t.frequent.Store(t.gap <= frequentFactor*t.drain)
}
