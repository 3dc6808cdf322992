//go:build long

package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"
)

// repeat starts callers that each run step once per interval, or continuously if the interval is 0. n counts a caller's
// steps from 0. The callers run until the test ends or stop is called, which waits for the steps in flight.
func repeat(t *testing.T, callers int, interval time.Duration, step func(caller, n int)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for caller := range callers {
		running.Go(func() {
			due := time.Tick(interval) // drops missed ticks, so no burst follows a fault
			for n := 0; ctx.Err() == nil; n++ {
				if interval > 0 {
					select {
					case <-due:
					case <-ctx.Done():
						return
					}
				}
				step(caller, n)
			}
		})
	}
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// load sends requests in the background, and fails the test if any of them fails. To measure throughput, use
// internal/ops/bench instead.
type load struct {
	t   *testing.T
	end func() // stops the callers and waits for them

	mu         sync.Mutex
	took       latencies     // since the last call of awaitRequests or p99
	last       time.Time     // when the latest request ended
	longestGap time.Duration // between the ends of two requests
	failed     int
}

// startLoad repeats a request as repeat does. A test should end the load, because requests that fail after the test
// do not count.
func startLoad(t *testing.T, callers int, interval time.Duration, request func(caller, n int) error) *load {
	l := &load{t: t, last: time.Now()}
	l.end = repeat(t, callers, interval, func(caller, n int) {
		began := time.Now()
		err := request(caller, n)
		l.record(time.Since(began), err)
	})
	return l
}

func (l *load) record(took time.Duration, err error) {
	const maxReported = 10
	l.mu.Lock()
	defer l.mu.Unlock()
	l.took = append(l.took, took)
	l.longestGap = max(l.longestGap, time.Since(l.last))
	l.last = time.Now()
	if err == nil || l.t.Context().Err() != nil { // the end of the test cancels requests
		return
	}
	l.failed++
	if l.failed <= maxReported {
		l.t.Errorf("a request failed after %v: %v", took.Round(time.Millisecond), err)
	}
}

// takeLatencies returns the recorded latencies and resets them.
func (l *load) takeLatencies() latencies {
	l.mu.Lock()
	defer l.mu.Unlock()
	took := l.took
	l.took = nil
	return took
}

// takeLongestGap returns the longest time without a reply since the last call.
func (l *load) takeLongestGap() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	gap := l.longestGap
	l.longestGap = 0
	return gap
}

// p99 returns the p99 latency since the last call of awaitRequests or p99.
func (l *load) p99() time.Duration { return l.takeLatencies().quantile(0.99) }

// awaitRequests waits until n more requests have succeeded, or the load has failed the test.
func (l *load) awaitRequests(n int) {
	l.t.Helper()
	l.takeLatencies()
	until(l.t, fmt.Sprint(n, " more requests"), func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		return unless(l.failed > 0 || len(l.took) >= n, "%d have succeeded", len(l.took))
	})
}

// keyError adds a key to an error. It returns nil if err is nil.
func keyError(key string, err error) error {
	return unless(err == nil, "%s: %w", key, err)
}

// latencies is how long requests have taken.
type latencies []time.Duration

// quantile returns the latency that this share of the requests has not exceeded.
func (l latencies) quantile(q float64) time.Duration {
	if len(l) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(l))
	return sorted[int(q*float64(len(sorted)-1))]
}

func (l latencies) String() string {
	round := func(q float64) time.Duration { return l.quantile(q).Round(100 * time.Microsecond) }
	return fmt.Sprintf("%d requests, p50 %v, p99 %v, longest %v", len(l), round(0.5), round(0.99), round(1))
}
