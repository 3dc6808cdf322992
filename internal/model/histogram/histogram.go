package histogram

import (
	"math"
	"slices"
	"time"
)

const (
	// MaxBounds is the maximum number of bounds that a caller can choose. Each one is a series
	// of its own in the metrics.
	MaxBounds = 64

	// Schema is the resolution of the exponential buckets, as Prometheus defines it: there are
	// 2^Schema buckets for each factor of two, and each one is 9 % wider than the one before.
	Schema    = 3
	perOctave = 1 << Schema

	// The exponential buckets cover 2^lowest seconds, about a microsecond, to 2^(lowest+octaves)
	// seconds, more than an hour. Shorter durations are counted separately, longer ones in the
	// last bucket.
	lowest  = -20
	octaves = 32

	// Exponential is the number of exponential buckets.
	Exponential = octaves * perOctave
)

// Threshold is the lower end of the exponential buckets, in seconds.
const Threshold = 1.0 / (1 << -lowest)

// Histogram counts durations. Create one with New. The zero value ignores all durations.
type Histogram struct {
	bounds []time.Duration // upper bounds, ascending; shared, never modified
	sum    time.Duration
	// buckets counts the durations by bounds. The bucket after the last bound has the longer
	// ones.
	buckets     [MaxBounds + 1]uint64
	short       uint64 // at most Threshold
	exponential [Exponential]uint64
}

// New returns an empty histogram with these upper bounds. There may be at most MaxBounds, in
// ascending order. The caller must not modify them. Without bounds the histogram ignores all
// durations.
func New(bounds []time.Duration) Histogram {
	if len(bounds) > MaxBounds || !slices.IsSorted(bounds) {
		panic("histogram: too many bounds, or bounds not in ascending order")
	}
	return Histogram{bounds: bounds}
}

// Observe counts one duration. A negative duration counts as 0.
func (h *Histogram) Observe(d time.Duration) {
	if len(h.bounds) == 0 {
		return
	}
	d = max(d, 0)
	h.sum += d
	lo, hi := 0, len(h.bounds)
	for lo < hi {
		if mid := (lo + hi) / 2; h.bounds[mid] < d {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	h.buckets[lo]++
	if i := index(d.Seconds()); i >= 0 {
		h.exponential[i]++
	} else {
		h.short++
	}
}

// index returns the exponential bucket of a number of seconds, or -1 if it is at most Threshold.
// The upper end of bucket i belongs to the bucket; see BucketIndex.
func index(seconds float64) int {
	if seconds <= Threshold {
		return -1
	}
	part, exponent := math.Frexp(seconds) // part is in [1/2, 1)
	i := 0
	for _, bound := range [perOctave]float64{
		0.5, 0.5452538663326288, 0.5946035575013605, 0.6484197773255048,
		0.7071067811865475, 0.7711054127039704, 0.8408964152537144, 0.9170040432046711,
	} { // 2^(j/8 − 1)
		if part > bound {
			i++
		}
	}
	return min(i+(exponent-1-lowest)*perOctave-1, Exponential-1)
}

// BucketIndex returns the index of exponential bucket i in the schema of Prometheus. The bucket
// ends at 2^(BucketIndex/perOctave) seconds.
func BucketIndex(i int) int { return i + 1 + lowest*perOctave }

// Add adds the counts of o. It panics if both histograms have bounds and these differ.
func (h *Histogram) Add(o *Histogram) {
	switch {
	case len(o.bounds) == 0:
		return
	case len(h.bounds) == 0:
		h.bounds = o.bounds
	case !slices.Equal(h.bounds, o.bounds):
		panic("histogram: cannot add histograms with different bounds")
	}
	h.sum += o.sum
	h.short += o.short
	for i := range h.buckets {
		h.buckets[i] += o.buckets[i]
	}
	for i := range h.exponential {
		h.exponential[i] += o.exponential[i]
	}
}

// Count returns the number of durations.
func (h *Histogram) Count() uint64 {
	var n uint64
	for _, c := range h.buckets {
		n += c
	}
	return n
}

// Sum returns the sum of all durations.
func (h *Histogram) Sum() time.Duration { return h.sum }

// Bounds returns the upper bounds. The caller must not modify them.
func (h *Histogram) Bounds() []time.Duration { return h.bounds }

// UpTo returns the number of durations that are at most bound i.
func (h *Histogram) UpTo(i int) uint64 {
	var n uint64
	for _, c := range h.buckets[:i+1] {
		n += c
	}
	return n
}

// Short returns the number of durations that are at most Threshold.
func (h *Histogram) Short() uint64 { return h.short }

// Bucket returns the number of durations in exponential bucket i.
func (h *Histogram) Bucket(i int) uint64 { return h.exponential[i] }
