package calls

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/store"
)

// fakeOperation runs requests that are numbers.
type fakeOperation func(ctx context.Context, i int) int

func (f fakeOperation) request(i int) task[int] {
	return func(ctx context.Context) int { return f(ctx, i) }
}
func (fakeOperation) load(int) load                     { return load{bytes: 1} }
func (fakeOperation) answer(int) (size int, known bool) { return 0, false }
func (fakeOperation) failure(int) error                 { return nil }

// TestManyEnds checks that leaving the loop early cancels the running requests and waits
// for them.
func TestManyEnds(t *testing.T) {
	var running atomic.Int64
	in := func(yield func(int) bool) {
		for i := 0; yield(i); i++ {
		}
	}
	for out := range many(t.Context(), newPace(time.Second, time.Second), in, fakeOperation(func(ctx context.Context, i int) int {
		running.Add(1)
		defer running.Add(-1)
		if i > 0 {
			<-ctx.Done()
		}
		return i
	})) {
		if out > 0 {
			t.Error(out)
		}
		break
	}
	if n := running.Load(); n > 0 {
		t.Errorf("%d requests are still running", n)
	}
}

// line is a network link that carries values one after another at a rate. It also carries
// values whose request has timed out.
type line struct {
	rate    int // bytes a second
	latency time.Duration
	timeout time.Duration

	mu              sync.Mutex
	free            time.Time // when it has carried all values
	inFlight        int       // number of running requests
	maxInFlightSeen int       // the highest value of inFlight
}

// carry waits until the value is carried, or returns an error after the timeout.
func (l *line) carry(size int) error {
	l.mu.Lock()
	now := time.Now()
	if l.free.Before(now) {
		l.free = now
	}
	l.free = l.free.Add(time.Duration(float64(size) / float64(l.rate) * float64(time.Second)))
	took := l.free.Sub(now) + l.latency
	l.inFlight++
	l.maxInFlightSeen = max(l.maxInFlightSeen, l.inFlight)
	l.mu.Unlock()
	time.Sleep(min(took, l.timeout))
	l.mu.Lock()
	l.inFlight--
	l.mu.Unlock()
	if took > l.timeout {
		return store.ErrTimeout
	}
	return nil
}

// lineWrites are the writes of a batch over a line.
type lineWrites struct {
	writes
	*line
}

func (w lineWrites) request(i store.Item) task[store.Wrote] {
	return func(context.Context) store.Wrote { return store.Wrote{Key: i.Key, Err: w.carry(len(i.Value))} }
}

// lineReads are the reads of a batch over a line. The keys are the sizes of their values.
type lineReads struct {
	reads
	*line
	data []byte // the longest value
}

func (r lineReads) request(key string) task[store.Got] {
	var size int
	_, _ = fmt.Sscan(key, &size)
	return func(context.Context) store.Got {
		if err := r.carry(size); err != nil {
			return store.Got{Key: key, Err: err}
		}
		return store.Got{Key: key, Result: &store.GetResult{Values: []store.Version{{Data: r.data[:size]}}}}
	}
}

// TestBatchesMeetTheirTimeout checks that a batch is not much slower than the line and that
// no request times out, for values of any size and lines of any rate.
func TestBatchesMeetTheirTimeout(t *testing.T) {
	for name, c := range map[string]struct {
		rate  int
		sizes []int
		least int // number of concurrent requests at the peak
	}{
		"small values":                 {100 << 20, []int{100}, maxInFlight},
		"small values, a slow line":    {256 << 10, []int{100}, maxInFlight},
		"files":                        {100 << 20, []int{1 << 20}, 4},
		"files, 40 Mbit a second":      {5 << 20, []int{1 << 20}, 1},
		"the largest values":           {50 << 20, []int{16 << 20}, 1},
		"files among small values":     {20 << 20, []int{100, 100, 100, 100, 100, 100, 100, 1 << 20}, 16},
		"values of a quarter of a MiB": {20 << 20, []int{256 << 10}, 16},
	} {
		const requests, timeout = 600, 2 * time.Second
		var keys []string
		var items []store.Item
		data := make([]byte, slices.Max(c.sizes))
		bytes := 0
		for i := range requests {
			size := c.sizes[i%len(c.sizes)]
			bytes += size
			keys = append(keys, fmt.Sprint(size))
			items = append(items, store.Item{Value: data[:size]})
		}
		check := func(name string, batch func(ctx context.Context, l *line) iter.Seq[error]) {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					l := &line{rate: c.rate, latency: time.Millisecond, timeout: timeout}
					started, failed := time.Now(), 0
					for err := range batch(t.Context(), l) {
						if err != nil {
							failed++
						}
					}
					if failed > 0 {
						t.Errorf("%d of %d have failed", failed, requests)
					}
					alone := time.Duration(float64(bytes) / float64(c.rate) * float64(time.Second))
					if took := time.Since(started); took > alone*3/2+requests*l.latency/4 {
						t.Errorf("the batch took %v; the line needs %v", took, alone)
					}
					if l.maxInFlightSeen < c.least || l.maxInFlightSeen > maxInFlight {
						t.Errorf("%d requests ran at a time; want %d to %d", l.maxInFlightSeen, c.least, maxInFlight)
					}
				})
			})
		}
		check("writes/"+name, func(ctx context.Context, l *line) iter.Seq[error] {
			return func(yield func(error) bool) {
				for w := range many(ctx, newPace(timeout, timeout/4), slices.Values(items), lineWrites{line: l}) {
					yield(w.Err)
				}
			}
		})
		check("reads/"+name, func(ctx context.Context, l *line) iter.Seq[error] {
			return func(yield func(error) bool) {
				for g := range many(ctx, newPace(timeout, timeout/4), slices.Values(keys), lineReads{line: l, data: data}) {
					yield(g.Err)
				}
			}
		})
	}
}

// gate is a node that runs a limited number of requests at a time, and refuses the others.
type gate struct {
	Sender
	limit            int64
	running, refused atomic.Int64
}

func (g *gate) Send(context.Context, *Request) (Result, error) {
	defer g.running.Add(-1)
	if g.running.Add(1) > g.limit {
		g.refused.Add(1)
		return Result{}, &store.Error{Op: "get", Kind: store.ErrOverloaded}
	}
	time.Sleep(gateTime)
	return Result{Values: make([]store.Version, 1)}, nil
}

// gateTime is the time of a request that a gate has admitted.
const gateTime = 10 * time.Millisecond

// failures reads keys in one batch, and returns how many reads have failed.
func (g *gate) failures(ctx context.Context, keys int) (n int) {
	for got := range New(g, 2*time.Second, time.Second).GetMany(ctx, slices.Values(make([]string, keys))) {
		if got.Err != nil {
			n++
		}
	}
	return n
}

// TestBatchesAdaptToOverload checks that no read fails if a node admits fewer requests than batches would run, and that
// they still use much of its capacity.
func TestBatchesAdaptToOverload(t *testing.T) {
	const keys = 5000
	for _, batches := range []int{1, 4} {
		synctest.Test(t, func(t *testing.T) {
			g, started := &gate{limit: 32}, time.Now()
			var running sync.WaitGroup
			for range batches {
				running.Go(func() {
					if n := g.failures(t.Context(), keys); n > 0 {
						t.Errorf("%d batches: %d reads of one have failed", batches, n)
					}
				})
			}
			running.Wait()
			least := time.Duration(batches*keys) * gateTime / time.Duration(g.limit)
			if took, refused := time.Since(started), int(g.refused.Load()); took > 3*least || refused == 0 || refused > batches*keys/5 {
				t.Errorf("%d batches took %v with %d refusals; the node needs %v", batches, took, refused, least)
			}
		})
	}
}

// TestBatchesGiveUp checks that a batch waits for only one timeout if a node refuses everything.
func TestBatchesGiveUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, started := new(gate), time.Now()
		if n, took := g.failures(t.Context(), 1000), time.Since(started); n != 1000 || took != 2*time.Second {
			t.Errorf("%d reads have failed in %v", n, took)
		}
	})
}

// TestRepeatedWriteStaysUnknown checks that a write that may be stored is repeated as such, and that a later try cannot
// call it not written.
func TestRepeatedWriteStaysUnknown(t *testing.T) {
	var tries []*Request
	failures := []error{
		&store.Error{Kind: store.ErrTimeout, Outcome: store.Unknown},
		&store.Error{Kind: store.ErrQuorum, Outcome: store.NotWritten, Cause: &store.QuorumError{Outcome: store.NotWritten}},
	}
	write := writes{write: func(_ context.Context, _ string, _ []byte, _ *store.Context, options ...store.Option) (*store.Context, error) {
		tries = append(tries, applied(options))
		return nil, failures[len(tries)-1]
	}}.request(store.Item{Key: "k"})
	write(t.Context())
	err := write(t.Context()).Err
	e, _ := errors.AsType[*store.Error](err)
	if q, _ := errors.AsType[*store.QuorumError](err); e.Outcome != store.Unknown || q.Outcome != store.Unknown {
		t.Errorf("the outcomes are %s and %s", e.Outcome, q.Outcome)
	}
	if tries[0].WriteID.IsZero() || tries[0].WriteID != tries[1].WriteID || tries[0].Repeat != clientop.NoRepeat || tries[1].Repeat != clientop.RepeatNamed {
		t.Errorf("the tries have the options %+v and %+v", tries[0], tries[1])
	}
}
