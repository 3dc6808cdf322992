package history

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/histogram"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// record returns the history of a node after some time. Before each sample, step changes the node's counters.
func record(t *testing.T, d time.Duration, step func(*telemetry.Counters, *telemetry.ClusterStatus)) *History {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d+time.Second)
	defer cancel()
	h, counters, status := new(History), new(telemetry.Counters), new(telemetry.ClusterStatus)
	counters.Durations[clientop.OpGet] = histogram.New([]time.Duration{time.Second})
	h.Record(ctx, func() *Totals {
		step(counters, status)
		return TotalsOf(counters, status)
	})
	return h
}

func TestRates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := record(t, 2*Interval, func(c *telemetry.Counters, st *telemetry.ClusterStatus) {
			c.Requests[clientop.OpGet][contract.CodeOK] += 80
			c.Requests[clientop.OpGet][contract.CodeNotFound] += 10
			c.Requests[clientop.OpUpdate][contract.CodeWrongType] += 5
			c.Requests[clientop.OpPut][contract.CodeQuorum] += 5
			c.Requests[clientop.OpInspect][contract.CodeOK] += 1000 // not of a client
			st.Repairs.Sent++
			st.Trees.Repaired += 2
			st.Hints.Delivered += 7
		}).Since(time.Time{})
		if !slices.Equal(got.Requests, []float32{20, 20}) || !slices.Equal(got.Failures, []float32{1, 1}) ||
			!slices.Equal(got.Repairs, []float32{2, 2}) || !slices.Equal(got.P99, []float32{0, 0}) {
			t.Errorf("got %+v", got)
		}
	})
}

// The latencies of a sample are those of its own requests.
func TestLatencies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		usual := 100 * time.Millisecond
		got := record(t, 2*Interval, func(c *telemetry.Counters, _ *telemetry.ClusterStatus) {
			for range 98 {
				c.Durations[clientop.OpGet].Observe(usual)
			}
			c.Durations[clientop.OpGet].Observe(10 * usual)
			c.Durations[clientop.OpGet].Observe(100 * usual)
			usual /= 100
		}).Since(time.Time{})
		for i, want := range []float32{100, 1000, 1, 10} {
			if ms := []float32{got.P50[0], got.P99[0], got.P50[1], got.P99[1]}[i]; ms < want || ms > 1.091*want {
				t.Errorf("got %v ms, want %v ms or up to 9 %% more", ms, want)
			}
		}
	})
}

func TestKeepsAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := record(t, 2*Length, func(*telemetry.Counters, *telemetry.ClusterStatus) {})
		if got := len(h.Since(time.Time{}).Time); got != int(Length/Interval) {
			t.Errorf("it has %d samples", got)
		}
		if got := len(h.Since(time.Now().Add(-time.Minute)).Time); got != int(time.Minute/Interval) {
			t.Errorf("the last minute has %d samples", got)
		}
	})
}

func TestClockIsSetBack(t *testing.T) {
	var h History
	for _, at := range []int64{5, 10, 15, 20, 15} {
		h.add(sample{time: at})
	}
	if got := h.Since(time.Time{}).Time; !slices.Equal(got, []int64{5, 10, 15}) {
		t.Errorf("the times are %v", got)
	}
}
