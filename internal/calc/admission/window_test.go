package admission

import (
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// simpleWindow is a simple and slow window: it keeps all samples and sorts them.
type simpleWindow struct {
	size    int
	at      []time.Duration
	latency []time.Duration
}

func (w *simpleWindow) add(now, latency time.Duration) {
	w.at, w.latency = append(w.at, now), append(w.latency, latency)
	if n := len(w.at) - w.size; n > 0 {
		w.at, w.latency = w.at[n:], w.latency[n:]
	}
}

func (w *simpleWindow) expire(since time.Duration) {
	for len(w.at) > 0 && w.at[0] < since {
		w.at, w.latency = w.at[1:], w.latency[1:]
	}
}

func (w *simpleWindow) percentile(p float64) time.Duration {
	if len(w.at) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(w.latency))
	return sorted[max(1, int(math.Ceil(p*float64(len(sorted)))))-1]
}

// TestWindowAgainstSimpleWindow checks after random samples and pauses that a percentile is
// the upper bound of the bucket that has the exact percentile.
func TestWindowAgainstSimpleWindow(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		size := rapid.IntRange(1, 40).Draw(t, "size")
		w, simple := newWindow(size), &simpleWindow{size: size}
		now := time.Duration(0)
		latencies := rapid.OneOf(
			rapid.Int64Range(-10, 5_000), rapid.Int64Range(0, int64(time.Second)), rapid.Int64Range(0, math.MaxInt64),
		)
		for range rapid.IntRange(1, 150).Draw(t, "steps") {
			now += time.Duration(rapid.Int64Range(0, int64(time.Second)).Draw(t, "pause"))
			if rapid.IntRange(0, 4).Draw(t, "kind") == 0 {
				since := now - time.Duration(rapid.Int64Range(0, int64(20*time.Second)).Draw(t, "age"))
				w.expire(since)
				simple.expire(since)
			} else {
				latency := time.Duration(latencies.Draw(t, "latency"))
				w.add(now, latency)
				simple.add(now, latency)
			}
			for _, p := range []float64{0.5, 0.9, percentile, 1} {
				got, exact := w.percentile(p), simple.percentile(p)
				if want := upperBound(bucketOf(exact)); len(simple.at) > 0 && got != want {
					t.Fatalf("p%v of %d samples is %v; want %v, the bound of %v", 100*p, len(simple.at), got, want, exact)
				}
				if len(simple.at) == 0 && got != 0 {
					t.Fatalf("p%v of no samples is %v", 100*p, got)
				}
			}
			if w.count != len(simple.at) {
				t.Fatalf("%d samples; want %d", w.count, len(simple.at))
			}
		}
	})
}

// TestBuckets checks that the upper bound of a latency's bucket is at most 1/32 above the
// latency.
func TestBuckets(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := time.Duration(rapid.Int64Range(1<<minBits, 1<<maxBits-1).Draw(t, "latency"))
		b := bucketOf(v)
		if bound := upperBound(b); bound < v || float64(bound) > float64(v)*(1+1.0/perOctave) {
			t.Fatalf("%v is in a bucket up to %v", v, bound)
		}
		if int(b) >= buckets || b > 0 && upperBound(b-1) >= v {
			t.Fatalf("%v is in bucket %d of %d, and the bound of the one below is %v", v, b, buckets, upperBound(b-1))
		}
	})
}

func BenchmarkWindowAdd(b *testing.B) {
	w := newWindow(1000)
	b.ReportAllocs()
	for i := range b.N {
		w.add(0, time.Duration(i%4096)*time.Millisecond/16)
		_ = w.percentile(percentile)
	}
}
