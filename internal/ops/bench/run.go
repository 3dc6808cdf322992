package bench

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/bench/keys"
)

// Options configure a load.
type Options struct {
	Workload     Workload
	Distribution keys.Distribution
	Prefix       string        // of the keys; empty means DefaultPrefix
	Keys         uint64        // number of keys, at least 1
	Stored       uint64        // number of keys that exist already; Fill writes the others
	ValueBytes   int           // size of each value
	JSON         bool          // values are those of AppendSession, and not random bytes
	Callers      int           // number of concurrent callers, at least 1
	Timeout      time.Duration // of each operation
	Seed         uint64        // for keys, values and operations
	RetryFill    bool          // Fill repeats a write after any error, and not only if a node is overloaded
}

// Plan configures a run.
type Plan struct {
	Duration time.Duration
	// Rate is the number of operations that become due each second in an open loop. 0 means
	// a closed loop.
	Rate float64
	// Events run during the run.
	Events []Event
	// Settle is the length of the segment after each mark.
	Settle time.Duration
	// Progress is called each second from one goroutine. It may be nil.
	Progress func(Progress)
}

// Event is an action at a time after the start of a run. Do calls mark with a name for each
// moment that the results should show. An error stops the run.
type Event struct {
	At time.Duration
	Do func(ctx context.Context, mark func(name string)) error
}

// Progress is the progress of a run or a fill.
type Progress struct {
	Elapsed, Duration time.Duration // Duration is 0 in a fill
	Done, Total       uint64        // operations of a fill; 0 in a run
	Last              Point         // the last second
}

// Load runs operations on a database. Only one of its methods may run at a time. New, NewJob and
// NewFunc return one.
type Load struct {
	send    sendFunc
	opts    Options
	values  values
	inserts *inserts
	deleted atomic.Uint64 // number of the key that the next OpDelete gets; it may exceed the last key
	runs    uint64        // number of runs and fills; each one uses other random numbers
}

// sendFunc runs an operation of a caller on the key with number i.
type sendFunc func(ctx context.Context, c *caller, op Op, i uint64) error

func newLoad(o Options, send sendFunc) *Load {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], o.Seed)
	return &Load{
		send: send, opts: o,
		values:  newValues(o.ValueBytes, rand.NewChaCha8(seed)),
		inserts: newInserts(o.Keys),
	}
}

// run is a run or a fill in progress.
type run struct {
	*Load
	*meter
	plan       Plan
	start      time.Time
	next       atomic.Uint64 // number of the next operation of a fill or an open loop
	total      uint64        // number of operations of a fill or an open loop
	lastFilled atomic.Int64  // when a fill last wrote a key, in nanoseconds since start

	interval time.Duration // between points of the timeline
	points   []Point
	pause    time.Duration // the longest delay of a point
}

const (
	// minInterval is the shortest interval between points of the timeline. Long runs have
	// longer ones, so that there are at most maxPoints.
	minInterval = 100 * time.Millisecond
	maxPoints   = 600

	progressInterval = time.Second
)

// newRun starts a run. total is its number of operations, or 0 for a closed loop.
func (l *Load) newRun(p Plan, total uint64) *run {
	l.runs++
	r := &run{Load: l, plan: p, start: time.Now(), total: total, interval: minInterval}
	var end time.Time // a fill has no planned end
	if p.Duration > 0 {
		end = r.start.Add(p.Duration)
		r.interval = max(minInterval, (p.Duration / maxPoints).Truncate(minInterval))
	}
	r.meter = newMeter(r.start, end, p.Settle)
	return r
}

const (
	// minBackoff and maxBackoff are the first and the longest delay before Fill writes a key
	// again that an overloaded node has refused.
	minBackoff = 50 * time.Millisecond
	maxBackoff = 3 * time.Second
	// fillTimeout is how long nodes may refuse all keys before Fill gives up. It does not
	// apply to a single key: with many callers, some keys are refused many times.
	fillTimeout = 10 * time.Second
	// fillBytes limits the values that are written at a time. More large values together
	// would exceed the timeout of each one.
	fillBytes = 4 << 20
)

// Fill writes each key once. It returns the first error, because results without some keys
// would be wrong. But it repeats writes that overloaded nodes have refused.
func (l *Load) Fill(ctx context.Context, progress func(Progress)) (*Result, error) {
	r, err := l.eachKey(ctx, OpInsert, l.opts.Stored, l.opts.Keys, max(1, fillBytes/max(1, l.opts.ValueBytes)), progress)
	if err != nil {
		l.inserts = newInserts(min(r.next.Load(), r.total)) // the other keys were never sent
	}
	return r.result(err != nil), err
}

// Keys returns the number of keys that the load may have written or read: those of Fill, and the
// new ones of its runs.
func (l *Load) Keys() uint64 { return l.inserts.count() }

// Clean deletes these keys. It treats errors as Fill does.
func (l *Load) Clean(ctx context.Context, progress func(Progress)) error {
	_, err := l.eachKey(ctx, opClean, 0, l.Keys(), l.opts.Callers, progress)
	return err
}

// eachKey runs an operation once on each key from first to before total, with a limited number of callers.
func (l *Load) eachKey(ctx context.Context, op Op, first, total uint64, callers int, progress func(Progress)) (*run, error) {
	r := l.newRun(Plan{Progress: progress}, total)
	r.next.Store(first)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	r.runCallers(ctx, func(ctx context.Context, c *caller) {
		for c.index < callers && ctx.Err() == nil {
			i := r.next.Add(1) - 1
			if i >= r.total {
				return
			}
			if err := c.fillKey(ctx, op, i); err != nil {
				cancel(err)
			}
		}
	})
	return r, context.Cause(ctx)
}

// fillKey writes or deletes key i. It retries while nodes are overloaded.
func (c *caller) fillKey(ctx context.Context, op Op, i uint64) error {
	for backoff := minBackoff; ; backoff = min(2*backoff, maxBackoff) {
		now := time.Now()
		err := c.do(ctx, op, i, now, now)
		if err == nil {
			c.lastFilled.Store(int64(time.Since(c.start)))
			return nil
		}
		retry := c.opts.RetryFill || kindOf(err) == KindOverloaded
		if !retry || time.Since(c.start)-time.Duration(c.lastFilled.Load()) > fillTimeout {
			return err
		}
		if !waitUntil(ctx, time.Now().Add(backoff)) {
			return nil
		}
	}
}

// Run runs the plan. If ctx ends first, or no key is left to delete, it returns the results until
// then. It returns an error only if an event fails, or if earlier runs have deleted all keys.
func (l *Load) Run(interrupted context.Context, p Plan) (*Result, error) {
	if l.outOfKeys(l.deleted.Load()) {
		return nil, fmt.Errorf("all %d keys were deleted before the measured run; use more keys", l.opts.Keys)
	}
	r := l.newRun(p, uint64(p.Duration.Seconds()*p.Rate))
	ctx, cancel := context.WithCancelCause(interrupted)
	defer cancel(nil)
	var events sync.WaitGroup
	for _, e := range p.Events {
		events.Go(func() {
			if !waitUntil(ctx, r.start.Add(e.At)) {
				return
			}
			if err := e.Do(ctx, func(name string) { r.segments.mark(name, time.Now()) }); err != nil {
				cancel(err) // it has no effect if the run has ended meanwhile
			}
		})
	}
	work := r.closedLoop
	if p.Rate > 0 {
		work = r.openLoop
	}
	r.runCallers(ctx, work)
	err := context.Cause(ctx)
	cancel(nil) // events may still wait
	events.Wait()
	if interrupted.Err() != nil {
		return r.result(true), nil
	}
	if err == nil && l.outOfKeys(l.deleted.Load()) {
		result := r.result(true)
		result.OutOfKeys, result.Interrupted = result.Interrupted, false
		return result, nil
	}
	return r.result(err != nil), err
}

// runCallers runs work for each caller and collects the timeline, until all callers have
// returned.
func (r *run) runCallers(ctx context.Context, work func(context.Context, *caller)) {
	var timeline, wg sync.WaitGroup
	stop := make(chan struct{})
	timeline.Go(func() { r.collectTimeline(stop) })
	for i := range r.opts.Callers {
		random := func(purpose uint64) *rand.Rand {
			return rand.New(rand.NewPCG(r.opts.Seed, r.runs<<32|uint64(i)<<1|purpose))
		}
		c := &caller{
			run: r, index: i, random: random(0),
			keys: keys.NewChooser(r.opts.Distribution, r.opts.Keys, random(1)),
		}
		wg.Go(func() { work(ctx, c) })
	}
	wg.Wait()
	close(stop)
	timeline.Wait()
}

// collectTimeline adds points to the timeline and reports the progress, until stop is closed.
func (r *run) collectTimeline(stop <-chan struct{}) {
	ticker := time.NewTicker(r.interval)
	defer ticker.Stop()
	lastPoint, lastReport := r.start, r.start
	sinceReport := newRecent()
	for {
		select {
		case <-stop:
			return
		case <-ticker.C:
			now := time.Now()
			r.pause = max(r.pause, now.Sub(lastPoint)-r.interval)
			latest := r.takeRecent()
			r.points = append(r.points, latest.point(r.start, lastPoint, now))
			lastPoint = now
			sinceReport.add(latest)
			if now.Sub(lastReport) >= progressInterval && r.plan.Progress != nil {
				r.plan.Progress(r.progress(sinceReport.point(r.start, lastReport, now), now))
				lastReport, sinceReport = now, newRecent()
			}
		}
	}
}

func (r *run) progress(last Point, now time.Time) Progress {
	p := Progress{Elapsed: now.Sub(r.start), Duration: r.plan.Duration, Last: last}
	if p.Duration == 0 {
		p.Done, p.Total = min(r.next.Load(), r.total), r.total
	}
	return p
}

// caller sends one request at a time.
type caller struct {
	*run
	index    int
	random   *rand.Rand
	keys     *keys.Chooser
	document []byte // the last value, if values are JSON
}

// closedLoop sends each request when the previous one has ended.
func (r *run) closedLoop(ctx context.Context, c *caller) {
	for ctx.Err() == nil {
		now := time.Now()
		if !now.Before(r.end) || !c.runNext(ctx, now, now) {
			return
		}
	}
}

// openLoop sends each request when it is due. A request that is due while all callers are
// busy is sent when one of them is free.
func (r *run) openLoop(ctx context.Context, c *caller) {
	interval := float64(time.Second) / r.plan.Rate
	for {
		i := r.next.Add(1) - 1
		if i >= r.total {
			return
		}
		due := r.start.Add(time.Duration(float64(i) * interval))
		reached := waitUntil(ctx, due)
		now := time.Now()
		if !reached || !now.Before(r.end) {
			r.next.Add(^uint64(0)) // the request was not sent
			return
		}
		if !c.runNext(ctx, due, now) {
			return
		}
	}
}

// waitUntil waits until t. It returns false if ctx ends first.
func waitUntil(ctx context.Context, t time.Time) bool {
	wait := time.Until(t)
	if wait <= 0 {
		return ctx.Err() == nil
	}
	select {
	case <-time.After(wait):
		return true
	case <-ctx.Done():
		return false
	}
}

// runNext runs the next random operation of the workload. It returns false if no key is left to delete.
func (c *caller) runNext(ctx context.Context, due, sent time.Time) bool {
	var i uint64
	op := c.opts.Workload.pick(c.random)
	switch op {
	case OpInsert:
		i = c.inserts.begin()
		defer c.inserts.end(i)
	case OpDelete:
		if i = c.deleted.Add(1) - 1; c.outOfKeys(i) {
			return false
		}
	default:
		i = c.keys.Next(c.inserts.count())
	}
	_ = c.do(ctx, op, i, due, sent) // errors are counted
	return true
}

// outOfKeys reports whether no key is left after so many deletes.
func (l *Load) outOfKeys(deletes uint64) bool { return deletes >= l.opts.Keys }

// value returns a new value. It is valid until the next call.
func (c *caller) value() []byte {
	if !c.opts.JSON {
		return c.values.next(c.random)
	}
	c.document = AppendSession(c.document[:0], c.opts.ValueBytes, c.random)
	return c.document
}

// do runs an operation on key i and records its result. If the run ends meanwhile, it
// records nothing and returns nil.
func (c *caller) do(ctx context.Context, op Op, i uint64, due, sent time.Time) error {
	opCtx, cancel := context.WithTimeout(ctx, c.opts.Timeout)
	defer cancel()
	err := c.send(opCtx, c, op, i)
	if err != nil && ctx.Err() != nil {
		return nil
	}
	c.record(c.index, op, due, sent, time.Now(), err)
	return err
}
