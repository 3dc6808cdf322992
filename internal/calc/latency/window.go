package latency

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// MaxSize is the largest size of a window. Sixty such windows take about 1 MB.
const MaxSize = 1000

// Config has the settings of a Window.
type Config struct {
	// Size is the number of samples that a window keeps, from 1 to MaxSize.
	Size int
	// MaxAge is how long a sample counts. A peer without younger samples has no
	// percentiles.
	MaxAge time.Duration
}

// Default returns the default settings. 100 samples are enough for a p99, and few enough
// that the percentiles follow a change quickly.
func Default() Config { return Config{Size: 100, MaxAge: 5 * time.Minute} }

// Window holds the latest samples of one peer. Create one with New. It is not safe for
// concurrent use.
type Window struct {
	samples []sample // ring buffer
	maxAge  time.Duration
	next    int // index of the next sample to write
	count   int // samples held
}

type sample struct {
	at      time.Duration // when the sample was added
	latency time.Duration
}

// New returns an empty window.
func New(c Config) *Window {
	return &Window{samples: make([]sample, min(max(c.Size, 1), MaxSize)), maxAge: c.MaxAge}
}

// Compare orders two peers by a percentile of their latencies. The faster peer comes
// first. 0 stands for an unknown percentile: such peers come last and compare as equal,
// so a stable sort keeps their order.
func Compare(a, b time.Duration) int {
	switch {
	case a == b:
		return 0
	case a == 0:
		return 1
	case b == 0:
		return -1
	}
	return cmp.Compare(a, b)
}

// Add adds a sample. A full window drops its oldest one. A negative latency counts as 0.
func (w *Window) Add(now, latency time.Duration) {
	w.samples[w.next] = sample{at: now, latency: max(latency, 0)}
	w.next = (w.next + 1) % len(w.samples)
	w.count = min(w.count+1, len(w.samples))
}

// Percentiles returns one latency for each fraction p of ps, with 0 < p ≤ 1. The result
// is the smallest sample that is at least as large as the share p of all samples (the
// nearest rank). Samples older than MaxAge do not count. ok is false if no sample counts.
//
// Each call copies and sorts the window, so do not call it for each request.
func (w *Window) Percentiles(now time.Duration, ps ...float64) (latencies []time.Duration, ok bool) {
	var buffer [128]time.Duration // avoids an allocation for most windows
	recent := buffer[:]
	if w.count > len(recent) {
		recent = make([]time.Duration, w.count)
	}
	n := 0
	for _, s := range w.samples[:w.count] {
		if now-s.at <= w.maxAge {
			recent[n] = s.latency
			n++
		}
	}
	if n == 0 {
		return nil, false
	}
	slices.Sort(recent[:n])
	latencies = make([]time.Duration, len(ps))
	for i, p := range ps {
		rank := int(math.Ceil(p * float64(n)))
		latencies[i] = recent[min(max(rank, 1), n)-1]
	}
	return latencies, true
}

// Count returns the number of samples held, including old ones.
func (w *Window) Count() int { return w.count }
