package batch

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
)

// Options has the options of a Runner.
type Options struct {
	Limits
	// Do executes a request, and returns after the timeout at the latest. It sets q.Arrived.
	Do func(q *core.Request, timeout time.Duration) core.Result
	// Stopped is closed when the node has stopped, and Do refuses all requests. It ends the pauses between tries.
	Stopped <-chan struct{}
}

// Runner gives each key that has jobs a Queue and a goroutine, and each Across a goroutine. It is safe for concurrent use.
type Runner struct {
	options Options
	began   time.Time
	running sync.WaitGroup

	mu        sync.Mutex
	waiting   map[name][]*Job // has an entry for each key with a goroutine
	scheduler *Scheduler
}

// name identifies a key.
type name struct {
	database uint8
	key      string
}

// New returns a Runner.
func New(o Options) *Runner {
	return &Runner{options: o, began: time.Now(), waiting: map[name][]*Job{}, scheduler: NewScheduler(o.Limits, newRandom())}
}

// Add starts jobs, whose keys must be valid. Jobs with the same keys take effect in the order in which they were added, and those of
// one call can share a write. The caller limits their number.
func (r *Runner) Add(jobs ...*Job) {
	now := time.Since(r.began)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, j := range jobs {
		j.Arrived = now
		if len(j.Others) > 0 {
			r.startAttempts(r.scheduler.Add(j), core.CauseQueue)
			continue
		}
		n := name{j.Database, string(j.Key)}
		earlier, hasGoroutine := r.waiting[n]
		r.waiting[n] = append(earlier, j)
		if !hasGoroutine {
			r.running.Go(func() { r.run(n) })
		}
	}
}

// ApplyWithoutKey executes a command that has no key, and returns its reply.
func (r *Runner) ApplyWithoutKey(c onekey.Command) onekey.Reply {
	_, reply := c.Apply(core.GuardedValue{}, newEnv(r.now().Wall, r.options.MaxBytes, newRandom()))
	return reply
}

// Wait waits until all jobs have ended.
func (r *Runner) Wait() { r.running.Wait() }

// queue is a Queue or an Ordinary.
type queue interface {
	Add(jobs ...*Job)
	Len() int
	Next(clock func() core.Now) (*core.Request, time.Duration)
	Finish(now core.Now, r core.Result) time.Duration
}

func (r *Runner) newQueue(n name) queue {
	if n.database == 0 {
		return NewOrdinary(r.options.Limits, core.NewKey(n.key), newRandom())
	}
	return NewQueue(r.options.Limits, n.database, core.NewKey(n.key), newRandom())
}

// run executes the jobs of a key until there are none.
func (r *Runner) run(n name) {
	q := r.newQueue(n)
	watch := newStopwatch(r.began, core.CauseQueue)
	for r.take(n, q, watch) {
		request, timeout := q.Next(r.now)
		if request == nil {
			continue
		}
		watch.sending(request)
		result := r.options.Do(request, timeout)
		watch.answered([]*core.Request{request}, result)
		if pause := q.Finish(r.now(), result); pause > 0 {
			r.pause(pause)
			watch.paused(result.Code)
		}
	}
}

// startAttempts gives each attempt a goroutine. waitedFor is what their jobs have waited for so far.
func (r *Runner) startAttempts(attempts []*Across, waitedFor core.Cause) {
	for _, q := range attempts {
		r.running.Go(func() { r.runAcross(q, newStopwatch(r.began, waitedFor)) })
	}
}

// runAcross executes an attempt until it has ended, and starts those that follow it.
func (r *Runner) runAcross(q *Across, watch *stopwatch) {
	var connection core.Connection // of its first job; the last requests may follow when all jobs have ended
	for {
		r.mu.Lock()
		r.scheduler.Fill(q)
		r.mu.Unlock()

		if len(q.jobs) > 0 {
			connection = q.jobs[0].Connection
		}
		watch.start(q.jobs)
		requests, timeout := q.Next(r.now) // without the lock, because it runs and ends jobs

		r.mu.Lock()
		r.startAttempts(r.scheduler.Release(q), core.CauseHeldKey)
		r.mu.Unlock()

		if len(requests) == 0 {
			return
		}
		for _, request := range requests {
			request.Connection = connection
		}
		watch.sending(requests...)
		results := r.doAll(q, requests, timeout)
		watch.answered(requests, results...)
		if pause := q.Finish(r.now(), results); pause > 0 {
			r.pause(pause)
			watch.paused(results[0].Code)
		}
	}
}

// pause waits before the next try, unless the node stops.
func (r *Runner) pause(d time.Duration) {
	select {
	case <-time.After(d):
	case <-r.options.Stopped:
		// The next try fails at once, which ends its jobs.
	}
}

// doAll executes the requests of an attempt at the same time. Some results are missing if the Scheduler interrupts it.
func (r *Runner) doAll(q *Across, requests []*core.Request, timeout time.Duration) []core.Result {
	step := NewStep(r.now(), len(requests))
	results := make([]core.Result, len(requests))
	answered := make(chan int, len(requests))
	for i, request := range requests {
		r.running.Go(func() {
			results[i] = r.options.Do(request, timeout)
			answered <- i
		})
	}
	check := time.NewTicker(StallCheck)
	defer check.Stop()
	for done := false; !done; {
		select {
		case i := <-answered:
			done = step.Add(r.now(), i, results[i])
		case <-check.C:
			r.mu.Lock()
			done = len(answered) == 0 && r.scheduler.Interrupt(r.now(), q, step)
			r.mu.Unlock()
		}
	}
	return step.Results
}

// take moves the jobs that have arrived to the queue. It returns false if the queue has no jobs. Then its goroutine must end.
func (r *Runner) take(n name, q queue, watch *stopwatch) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	watch.start(r.waiting[n])
	q.Add(r.waiting[n]...)
	if q.Len() == 0 {
		delete(r.waiting, n)
		return false
	}
	r.waiting[n] = nil
	return true
}

func (r *Runner) now() core.Now {
	t := time.Now()
	return core.Now{Mono: t.Sub(r.began), Wall: time.Duration(t.UnixNano())}
}

func newRandom() *rand.Rand { return rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())) }
