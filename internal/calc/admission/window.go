package admission

import (
	"math"
	"math/bits"
	"time"
)

const (
	// perOctave is the number of buckets for each doubling of the latency. A percentile is
	// exact to one part in 32.
	perOctave     = 32
	perOctaveBits = 5

	// Latencies below 2^minBits ns (1 µs) share one bucket. So do those above 2^maxBits ns
	// (137 s), which no request takes.
	minBits = 10
	maxBits = 37

	buckets = 1 + (maxBits-minBits)*perOctave
	treeLen = 1024 // a power of two above buckets, for the binary search in percentile
)

// window has the latest samples, counted by buckets of latency in a Fenwick tree. Adding a
// sample and finding a percentile take O(log buckets), whatever the size of the window.
type window struct {
	ring  []sample // circular; the next sample is written at next
	next  int
	count int // samples in ring, which are also counted in tree
	tree  [treeLen + 1]uint32
}

type sample struct {
	at     time.Duration // monotonic time of its arrival
	bucket uint16
}

func newWindow(size int) window { return window{ring: make([]sample, size)} }

// add adds a sample. In a full window it replaces the oldest one.
func (w *window) add(now, latency time.Duration) {
	s := sample{at: now, bucket: bucketOf(latency)}
	if w.count == len(w.ring) {
		w.dropOldest()
	}
	w.ring[w.next] = s
	w.next = (w.next + 1) % len(w.ring)
	w.count++
	w.addToBucket(s.bucket, 1)
}

// expire drops the samples from before since.
func (w *window) expire(since time.Duration) {
	for w.count > 0 && w.ring[w.oldest()].at < since {
		w.dropOldest()
	}
}

func (w *window) oldest() int { return (w.next + len(w.ring) - w.count) % len(w.ring) }

func (w *window) dropOldest() {
	w.addToBucket(w.ring[w.oldest()].bucket, ^uint32(0))
	w.count--
}

// addToBucket adds n, modulo 2^32, to the count of a bucket.
func (w *window) addToBucket(bucket uint16, n uint32) {
	for i := int(bucket) + 1; i <= treeLen; i += i & -i {
		w.tree[i] += n
	}
}

// percentile returns an upper bound of the latency that the share p of the samples does not
// exceed: the largest latency of its bucket. It returns 0 if there is no sample.
func (w *window) percentile(p float64) time.Duration {
	if w.count == 0 {
		return 0
	}
	rank := uint32(max(1, int(math.Ceil(p*float64(w.count)))))
	at := 0
	for half := treeLen; half > 0; half /= 2 {
		if at+half <= treeLen && w.tree[at+half] < rank {
			at += half
			rank -= w.tree[at]
		}
	}
	return upperBound(uint16(at))
}

func bucketOf(latency time.Duration) uint16 {
	v := uint64(min(max(latency, 0), 1<<maxBits-1))
	if v < 1<<minBits {
		return 0
	}
	exp := bits.Len64(v) - 1
	return uint16(1 + (exp-minBits)*perOctave + int(v>>(exp-perOctaveBits))&(perOctave-1))
}

// upperBound returns the largest latency of a bucket.
func upperBound(bucket uint16) time.Duration {
	if bucket == 0 {
		return 1<<minBits - 1
	}
	exp := minBits + int(bucket-1)/perOctave
	sub := int(bucket-1) % perOctave
	return time.Duration(perOctave+sub+1)<<(exp-perOctaveBits) - 1
}
