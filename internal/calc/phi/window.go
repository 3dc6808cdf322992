package phi

import (
	"math"
	"time"
)

// Size is the number of gaps that a window keeps. This is enough for a meaningful
// deviation, and a new heartbeat interval replaces the old one after 100 gaps.
const Size = 100

// Window holds the latest gaps between the signs of life of one peer, at most Size. The
// zero value is an empty window.
type Window struct {
	gaps  [Size]time.Duration // ring buffer
	next  int                 // index of the next gap to write
	count int                 // gaps held, at most Size

	mean, deviation time.Duration // of the gaps held
}

// Add adds a gap. A full window drops its oldest gap. A negative gap counts as 0.
func (w *Window) Add(gap time.Duration) {
	w.gaps[w.next] = max(gap, 0)
	w.next = (w.next + 1) % Size
	w.count = min(w.count+1, Size)
	w.update()
}

// update recomputes mean and deviation from all gaps. Running sums would be faster, but
// their rounding errors would add up over months.
func (w *Window) update() {
	sum, n := 0.0, float64(w.count)
	for _, gap := range w.gaps[:w.count] {
		sum += float64(gap)
	}
	mean, squares := sum/n, 0.0
	for _, gap := range w.gaps[:w.count] {
		squares += (float64(gap) - mean) * (float64(gap) - mean)
	}
	w.mean, w.deviation = time.Duration(mean), time.Duration(math.Sqrt(squares/n))
}

// Count returns the number of gaps held.
func (w *Window) Count() int { return w.count }

// Prior has the assumptions about a peer's gaps that apply when the window has too little
// data.
type Prior struct {
	// Mean and Deviation are lower limits while the window has fewer than Gaps gaps.
	Mean, Deviation time.Duration
	Gaps            int
	// The deviation is never below Floor, nor below Share times the mean. Without these
	// limits a peer with very regular heartbeats would be suspected after a small delay.
	// Floor must be positive.
	Floor time.Duration
	Share float64
}

// Rhythm returns the mean and the standard deviation of the gaps, with the limits of p
// applied.
func (w *Window) Rhythm(p Prior) (mean, deviation time.Duration) {
	mean, deviation = w.mean, max(w.deviation, p.Floor, time.Duration(p.Share*float64(w.mean)))
	if w.count < p.Gaps {
		mean, deviation = max(mean, p.Mean), max(deviation, p.Deviation)
	}
	return mean, deviation
}
