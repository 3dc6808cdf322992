package batch

import (
	"fmt"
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

// Runner gives each key that has jobs a Queue and a goroutine. It is safe for concurrent use.
type Runner struct {
	options Options
	began   time.Time
	running sync.WaitGroup

	mu      sync.Mutex
	waiting map[name][]*Job // has an entry for each key with a goroutine
}

// name identifies a key, or a set of keys.
type name struct {
	database uint8
	key      string
	several  bool
}

func nameOf(j *Job) name {
	if len(j.Others) > 0 {
		return name{j.Database, fmt.Sprintf("%q", j.SortedKeys()), true}
	}
	return name{j.Database, string(j.Key), false}
}

// New returns a Runner.
func New(o Options) *Runner {
	return &Runner{options: o, began: time.Now(), waiting: map[name][]*Job{}}
}

// Add starts jobs, whose keys must be valid. Jobs for one key take effect in the order in which they were added, and those of
// one call can share a write. The caller limits their number.
func (r *Runner) Add(jobs ...*Job) {
	now := time.Since(r.began)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, j := range jobs {
		n := nameOf(j)
		earlier, hasGoroutine := r.waiting[n]
		j.Arrived, r.waiting[n] = now, append(earlier, j)
		switch {
		case hasGoroutine:
		case n.several:
			r.running.Go(func() { r.runAcross(n, j.SortedKeys()) })
		default:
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

// jobList is any queue.
type jobList interface {
	Add(jobs ...*Job)
	Len() int
}

// queue is a Queue or an Ordinary.
type queue interface {
	jobList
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
	for r.take(n, q, false) {
		request, timeout := q.Next(r.now)
		if request == nil {
			continue
		}
		result := r.options.Do(request, timeout)
		if pause := q.Finish(r.now(), result); pause > 0 {
			r.pause(pause)
		}
	}
}

// runAcross is run for a set of keys.
func (r *Runner) runAcross(n name, keys [][]byte) {
	q := NewAcross(r.options.Limits, n.database, keys, newRandom())
	for busy := true; r.take(n, q, busy); {
		requests, timeout := q.Next(r.now)
		if busy = len(requests) > 0; !busy {
			continue
		}
		results := r.doAll(requests, timeout)
		if pause := q.Finish(r.now(), results); pause > 0 {
			r.pause(pause)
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

// doAll executes requests at the same time.
func (r *Runner) doAll(requests []*core.Request, timeout time.Duration) []core.Result {
	results := make([]core.Result, len(requests))
	var others sync.WaitGroup
	for i := 1; i < len(requests); i++ {
		others.Go(func() { results[i] = r.options.Do(requests[i], timeout) })
	}
	results[0] = r.options.Do(requests[0], timeout)
	others.Wait()
	return results
}

// take moves the jobs that have arrived to the queue. It returns false if the queue has no jobs, and is not busy with earlier ones.
// Then its goroutine must end.
func (r *Runner) take(n name, q jobList, busy bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if q.Add(r.waiting[n]...); q.Len() == 0 && !busy {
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
