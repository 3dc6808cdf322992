package runner

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/blocking"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// Backend executes requests, like rules.Pipeline.
type Backend interface {
	Do(ctx context.Context, q *clientop.Request, timeout time.Duration) clientop.Result
	Enqueue(q *clientop.Request, timeout time.Duration, to clientop.ResultReceiver)
	Process()
}

// Options has the options of a Runner.
type Options struct {
	schedule.Limits
	Backend    Backend
	Tracer     rules.Tracer     // nil: no traces
	FirstOwner bool             // for clientop.Options
	Budget     *rules.Budget    // limits the large values that jobs keep for their writes; it may be nil
	SincePause rules.SincePause // may be nil
}

// Runner gives each key that has jobs a KeyQueue, and each Transaction a goroutine. A node has one for all interfaces. It is safe for
// concurrent use.
type Runner struct {
	options Options
	began   time.Time
	random  *rand.Rand
	running sync.WaitGroup // counts the keys with jobs, and the goroutines and requests of attempts
	stopped chan struct{}
	memory  *rules.Memory // see keptValues

	waitlistMu sync.Mutex // is locked before mu
	waitlist   *blocking.Waitlist

	mu        sync.Mutex
	keys      map[name]*keyRun
	scheduler *schedule.Scheduler
	pipelines *schedule.Pipelines
}

// name identifies a key.
type name struct {
	database kvstore.Database
	key      string
}

// sharedSource is a rand.Source that is safe for concurrent use.
type sharedSource struct{}

func (sharedSource) Uint64() uint64 { return rand.Uint64() }

func newRandom() *rand.Rand { return rand.New(sharedSource{}) }

// New returns a Runner.
func New(o Options) *Runner {
	random := newRandom()
	r := &Runner{
		options: o, began: time.Now(), random: random, stopped: make(chan struct{}), memory: o.Budget.NewMemory(rules.MaxHeldBytes),
		keys: map[name]*keyRun{},
	}
	o.Guess = r.guess
	r.waitlist = blocking.New(r.stepWaitlist)
	r.scheduler = schedule.NewScheduler(o.Limits, random)
	r.pipelines = schedule.NewPipelines(r.scheduler, r.userOf)
	return r
}

// Add adds jobs, whose keys must be valid. Jobs with the same keys and NeedsTransaction take effect in the order in which they were
// added, and those of one call can share a write. The caller limits their number. Add ends no job, so the caller may hold any lock.
// It must pass the result to Start or Go.
func (r *Runner) Add(jobs ...*schedule.Job) Added {
	now := r.mono()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.add(now, jobs)
}

// add is Add for a caller that holds r.mu.
func (r *Runner) add(now time.Duration, jobs []*schedule.Job) (added Added) {
	for _, j := range jobs {
		if j.TakeListing() {
			r.running.Go(func() {
				j.MakeListings()
				r.Go(r.Add(j))
			})
			continue
		}
		j.Arrived = now - j.Spent
		j.Executor = nil // it may have had fewer keys before
		if j.NeedsTransaction() {
			r.startAttempts(r.scheduler.Add(j), clientop.CauseQueue)
			continue
		}
		n := name{j.Database, string(j.Key)}
		k := r.keys[n]
		if k == nil {
			k = &keyRun{runner: r, name: n}
			r.keys[n] = k
			r.running.Add(1)
			added = append(added, k)
		}
		k.arrived = append(k.arrived, j)
		k.latest = j.Connection
	}
	return added
}

// Added has keys that have got their first jobs, and do not run yet.
type Added []*keyRun

// Start starts the keys, and may end jobs. The caller must call Backend.Process afterwards.
func (r *Runner) Start(added Added) {
	for _, k := range added {
		if f := k.start(); f != nil {
			f.Flush()
		}
	}
}

// Go is Start for a caller that must not call Backend.Process, such as an event loop.
func (r *Runner) Go(added Added) {
	if len(added) > 0 {
		r.running.Go(func() {
			r.Start(added)
			r.options.Backend.Process()
		})
	}
}

// ApplyWithoutKey executes a command that has no key, and returns its reply.
func (r *Runner) ApplyWithoutKey(c exec.Command) exec.Reply {
	return r.options.ApplyWithoutKey(r.now(), r.random, c)
}

// Agreed returns the format that the jobs may use.
func (r *Runner) Agreed() core.Format { return r.options.AgreedFormat() }

// Measure returns how long a job took, and why. Only its Done may call it.
func (r *Runner) Measure(j *schedule.Job) clientop.Measured { return j.Measure(r.mono()) }

// Stop ends the pauses between tries. Call it once, when the backend refuses all requests.
func (r *Runner) Stop() { close(r.stopped) }

// Wait waits until all jobs have ended.
func (r *Runner) Wait() { r.running.Wait() }

// prepare completes a request. It returns its whole timeout, and a function for its result that may be nil.
func (r *Runner) prepare(q *clientop.Request, timeout time.Duration) (whole time.Duration, endTrace func(clientop.Result)) {
	q.Options.FirstOwner = r.options.FirstOwner
	if r.options.Tracer != nil {
		q.Trace, endTrace = r.options.Tracer.Begin(context.Background(), q.Op, "", "")
	}
	return min(timeout+id.TransferTime(q.Size()), rules.MaxTimeout), endTrace
}

// do executes a request. It does not end with a connection, because several may wait for it.
func (r *Runner) do(q *clientop.Request, timeout time.Duration) clientop.Result {
	timeout, endTrace := r.prepare(q, timeout)
	result := r.options.Backend.Do(context.Background(), q, timeout)
	if endTrace != nil {
		endTrace(result)
	}
	return result
}

// guessTimeout limits the read for a guess, during which a script keeps others from running.
const guessTimeout = 100 * time.Millisecond

// guess implements schedule.Limits.Guess. An owner of the key answers from its own record.
func (r *Runner) guess(database kvstore.Database, key kvstore.Key) clientop.GuardedValue {
	q := &clientop.Request{Op: clientop.OpGuardedGet, Key: key, Guarded: &clientop.Guarded{Database: database, MayGuess: true, Peeks: true}}
	q.Options.Fetch = clientop.FetchIfAllowed
	if found := r.do(q, guessTimeout).Guarded; found != nil && found.Omitted == 0 {
		return *found
	}
	return clientop.GuardedValue{}
}

// startAttempts gives each attempt a goroutine. waitedFor is what their jobs have waited for so far.
func (r *Runner) startAttempts(attempts []*schedule.Transaction, waitedFor clientop.Cause) {
	for _, q := range attempts {
		r.running.Go(func() { r.runTransaction(q, schedule.NewStopwatch(waitedFor)) })
	}
}

// runTransaction executes an attempt until it has ended, and starts those that follow it.
func (r *Runner) runTransaction(q *schedule.Transaction, watch *schedule.Stopwatch) {
	var connection clientop.Connection // of its first job; the last requests may follow when all jobs have ended
	kept := keptValues{memory: r.memory}
	defer kept.release()
	for {
		r.mu.Lock()
		r.scheduler.Fill(q)
		r.mu.Unlock()

		if jobs := q.Jobs(); len(jobs) > 0 {
			connection = jobs[0].Connection
		}
		watch.Start(r.mono(), q.Jobs())
		r.dropAbandoned(q.DropAbandoned)
		requests, timeout := q.Next(r.now) // without the lock, because it runs and ends jobs

		r.mu.Lock()
		r.startAttempts(r.scheduler.Release(q), clientop.CauseHeldKey)
		r.mu.Unlock()

		if len(requests) == 0 {
			return
		}
		for _, request := range requests {
			request.Connection = connection
		}
		watch.Sending(r.mono(), requests...)
		var results []clientop.Result
		if left, ok := kept.reserve(timeout, q.IsHuge(), requests...); ok {
			results = r.doAll(q, requests, left)
		} else {
			results = slices.Repeat([]clientop.Result{clientop.NotExecuted(contract.CodeOverloaded)}, len(requests))
		}
		watch.Answered(r.mono(), requests, results...)
		if pause := q.Finish(r.now(), results); pause > 0 {
			r.pause(pause)
			watch.Paused(r.mono(), results[0].Code)
		}
	}
}

// dropAbandoned calls the DropAbandoned of some jobs if the node has ever paused.
func (r *Runner) dropAbandoned(drop func(now, paused time.Duration)) {
	if since := r.options.SincePause.Time(); since != core.Never {
		now := r.mono()
		drop(now, now-since)
	}
}

// pause waits before the next try, unless the node stops.
func (r *Runner) pause(d time.Duration) {
	select {
	case <-time.After(d):
	case <-r.stopped:
		// The next try fails at once, which ends its jobs.
	}
}

// doAll executes the requests of an attempt at the same time. Some results are missing if the Scheduler interrupts it.
func (r *Runner) doAll(q *schedule.Transaction, requests []*clientop.Request, timeout time.Duration) []clientop.Result {
	all := &stepRun{runner: r, step: schedule.NewStep(r.now(), len(requests)), complete: make(chan struct{})}
	receivers := make([]stepReceiver, len(requests))
	r.running.Add(len(requests))
	for i, request := range requests {
		whole, endTrace := r.prepare(request, timeout)
		receivers[i] = stepReceiver{all, i, endTrace}
		r.options.Backend.Enqueue(request, whole, &receivers[i])
	}
	r.options.Backend.Process() // once, so that the requests share messages and syncs
	check := time.NewTicker(schedule.StallCheck)
	defer check.Stop()
	for {
		select {
		case <-all.complete:
			return all.step.Results
		case <-check.C:
			if all.interrupt(q) {
				return all.step.Results
			}
		}
	}
}

// stepRun collects the results of doAll.
type stepRun struct {
	runner   *Runner
	complete chan struct{} // is closed when all results have arrived

	mu          sync.Mutex
	step        *schedule.Step
	interrupted bool // further results are dropped
}

// interrupt stops waiting for the missing results if the Scheduler says so, and reports whether it did.
func (s *stepRun) interrupt(q *schedule.Transaction) bool {
	r := s.runner
	r.mu.Lock()
	defer r.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.interrupted = r.scheduler.Interrupt(r.now(), q, s.step)
	return s.interrupted
}

// stepReceiver takes the result of one request of a stepRun.
type stepReceiver struct {
	*stepRun
	position int
	endTrace func(clientop.Result) // may be nil
}

// Take implements clientop.ResultReceiver.
func (s *stepReceiver) Take(reply *clientop.Reply) clientop.Flusher {
	defer s.runner.running.Done()
	if s.endTrace != nil {
		s.endTrace(reply.Result)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.interrupted && s.step.Add(s.runner.now(), s.position, reply.Result) {
		close(s.complete)
	}
	return nil
}

func (r *Runner) mono() time.Duration { return time.Since(r.began) }

func (r *Runner) now() core.Now {
	t := time.Now()
	return core.Now{Mono: t.Sub(r.began), Wall: time.Duration(t.UnixNano())}
}
