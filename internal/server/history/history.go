package history

import (
	"context"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/histogram"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

const (
	// Interval is the time between two samples.
	Interval = 5 * time.Second
	// Length is the time for which a sample is kept.
	Length = time.Hour
)

// Totals has the counts of a node since its start.
type Totals struct {
	Requests  uint64 // of clients
	Failures  uint64 // requests that have failed because of the cluster, not because of their content
	Repairs   uint64 // copies of keys that read repair, anti-entropy or a hint has brought up to date
	Durations histogram.Histogram
}

// TotalsOf returns the totals in the counters and the status of a node.
func TotalsOf(c *telemetry.Counters, st *telemetry.ClusterStatus) *Totals {
	t := &Totals{Repairs: st.Repairs.Sent + st.Repairs.Own + st.Trees.Repaired + st.Hints.Delivered}
	for _, op := range clientop.AsRequest.Ops() {
		t.Durations.Add(&c.Durations[op])
		for code := contract.CodeOK; code < contract.Codes; code++ {
			t.Requests += c.Requests[op][code]
			if code.Info().HTTPStatus >= http.StatusInternalServerError {
				t.Failures += c.Requests[op][code]
			}
		}
	}
	return t
}

// Series has samples as columns of equal length, the oldest first. Each sample is about the time since the one before.
type Series struct {
	Time     []int64   `json:"time"`     // Unix seconds, a multiple of Interval, so that the samples of all nodes match
	Requests []float32 `json:"requests"` // for each second, as are the next two
	Failures []float32 `json:"failures"`
	Repairs  []float32 `json:"repairs"`
	P50      []float32 `json:"p50_ms"` // 0 if no duration was measured, as is P99
	P99      []float32 `json:"p99_ms"`
}

// sample is a row of a Series.
type sample struct {
	time                                  int64
	requests, failures, repairs, p50, p99 float32
}

// History has the samples of a node. The zero value is empty. It is safe for concurrent use.
type History struct {
	mu      sync.Mutex
	samples []sample // by ascending time; none is more than Length older than the latest
}

// Record adds a sample at each multiple of Interval, until ctx ends or read returns nil.
func (h *History) Record(ctx context.Context, read func() *Totals) {
	before, began := new(Totals), time.Now()
	for {
		select {
		case <-time.After(time.Until(time.Now().Truncate(Interval).Add(Interval))):
		case <-ctx.Done():
			return
		}
		totals, now := read(), time.Now()
		if totals == nil {
			return
		}
		if now.Sub(began) >= Interval/2 { // a shorter time gives erratic rates
			h.add(sampleOf(before, totals, now, now.Sub(began)))
			before, began = totals, now
		}
	}
}

// add appends a sample. It drops those that are too old, and later ones, which exist if the clock was set back.
func (h *History) add(next sample) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.samples = append(slices.DeleteFunc(h.samples, func(s sample) bool {
		return s.time <= next.time-int64(Length.Seconds()) || s.time >= next.time
	}), next)
}

// Since returns the samples after a time.
func (h *History) Since(t time.Time) Series {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := Series{[]int64{}, []float32{}, []float32{}, []float32{}, []float32{}, []float32{}} // JSON has no null for them
	for _, s := range h.samples {
		if s.time > t.Unix() {
			out.Time, out.Requests = append(out.Time, s.time), append(out.Requests, s.requests)
			out.Failures, out.Repairs = append(out.Failures, s.failures), append(out.Repairs, s.repairs)
			out.P50, out.P99 = append(out.P50, s.p50), append(out.P99, s.p99)
		}
	}
	return out
}

// sampleOf returns what has happened between two totals.
func sampleOf(before, after *Totals, now time.Time, elapsed time.Duration) sample {
	rate := func(before, after uint64) float32 {
		return rounded(float64(after-min(before, after)) / elapsed.Seconds())
	}
	return sample{
		time:     now.Round(Interval).Unix(),
		requests: rate(before.Requests, after.Requests),
		failures: rate(before.Failures, after.Failures),
		repairs:  rate(before.Repairs, after.Repairs),
		p50:      quantile(&before.Durations, &after.Durations, 0.5),
		p99:      quantile(&before.Durations, &after.Durations, 0.99),
	}
}

// quantile returns a quantile of the durations that after has and before does not, in milliseconds, or 0 if there are
// none. It is the upper end of a bucket, so it is up to 9 % too high.
func quantile(before, after *histogram.Histogram, q float64) float32 {
	rank := uint64(math.Ceil(q * float64(after.Count()-before.Count())))
	if rank == 0 {
		return 0
	}
	bucket := 0
	for seen := after.Short() - before.Short(); bucket < histogram.Exponential-1; bucket++ {
		if seen += after.Bucket(bucket) - before.Bucket(bucket); seen >= rank {
			break
		}
	}
	return rounded(1000 * math.Exp2(float64(histogram.BucketIndex(bucket))/(1<<histogram.Schema)))
}

// rounded keeps three decimals, so that the JSON is short.
func rounded(x float64) float32 { return float32(math.Round(x*1000) / 1000) }
