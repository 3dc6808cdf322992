package runner

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// queue is a KeyQueue or an OrdinaryQueue.
type queue interface {
	Add(jobs ...*schedule.Job)
	Len() int
	DropAbandoned(now, paused time.Duration)
	Next(clock func() core.Now) (*clientop.Request, time.Duration)
	Finish(now core.Now, r clientop.Result) time.Duration
	IsQuick() bool
}

// keyRun executes the jobs of a key until there are none. While they are quick, it needs no goroutine: it queues each request, and the
// event loop that has the result takes the next step. Otherwise it gets a goroutine, and keeps it.
type keyRun struct {
	runner *Runner
	name   name

	// Runner.mu guards these fields.
	arrived []*schedule.Job     // that the queue does not have yet
	latest  clientop.Connection // of the latest job

	// The other fields belong to whoever takes the present step.
	queue        queue
	watch        schedule.Stopwatch
	hasGoroutine bool
	request      *clientop.Request     // the queued one
	endTrace     func(clientop.Result) // of that request; may be nil
	flushers     flushers              // of the jobs that have ended in this step
}

// start takes the first step. The caller must flush the result, unless it is nil.
func (k *keyRun) start() clientop.Flusher {
	r := k.runner
	if k.name.database.IsOrdinary() {
		k.queue = schedule.NewOrdinaryQueue(r.options.Limits, kvstore.NewKey(k.name.key), r.random)
	} else {
		k.queue = schedule.NewKeyQueue(r.options.Limits, k.name.database, kvstore.NewKey(k.name.key), r.random)
	}
	k.watch = schedule.NewKeyStopwatch()
	return k.step()
}

// step goes on until a request is queued, a goroutine has taken over, or no job is left. The caller must flush the result, unless
// it is nil, and must not use k any more.
func (k *keyRun) step() clientop.Flusher {
	for k.take() {
		if k.queue.Len() > 0 && !k.queue.IsQuick() {
			return k.moveToGoroutine(func() {})
		}
		request, timeout := k.queue.Next(k.runner.now)
		if request == nil {
			continue
		}
		k.watch.Sending(k.runner.mono(), request)
		k.request = request
		timeout, k.endTrace = k.runner.prepare(request, timeout)
		ended := k.flushers.take()
		k.runner.options.Backend.Enqueue(request, timeout, k)
		return ended
	}
	return k.flushers.take()
}

// Take implements clientop.ResultReceiver. The next request has the same shard, so the loop that calls it only queues that request.
func (k *keyRun) Take(reply *clientop.Reply) clientop.Flusher {
	if k.endTrace != nil {
		k.endTrace(reply.Result)
	}
	if pause := k.finish(k.request, reply.Result); pause > 0 {
		code := reply.Result.Code
		return k.moveToGoroutine(func() { k.pause(pause, code) })
	}
	return k.step()
}

// moveToGoroutine starts a goroutine that calls first, and then runs the remaining jobs. Its result is like that of step.
func (k *keyRun) moveToGoroutine(first func()) clientop.Flusher {
	ended := k.flushers.take()
	k.hasGoroutine = true
	k.runner.running.Go(func() {
		first()
		k.run()
	})
	return ended
}

// run executes the jobs until there are none, and waits for each request.
func (k *keyRun) run() {
	kept := keptValues{memory: k.runner.memory}
	defer kept.release()
	for k.take() {
		request, timeout := k.queue.Next(k.runner.now)
		if request == nil {
			continue
		}
		k.watch.Sending(k.runner.mono(), request)
		if request.ExpectedBytes > 0 {
			kept.release() // the new value replaces the kept one
		}
		result := clientop.NotExecuted(contract.CodeOverloaded)
		if left, ok := kept.reserve(timeout, false, request); ok {
			result = k.runner.do(request, left)
		}
		if pause := k.finish(request, result); pause > 0 {
			k.pause(pause, result.Code)
		}
		hasWritten := request.Op.IsWrite() && result.Code == contract.CodeOK
		if q, isGuarded := k.queue.(*schedule.KeyQueue); isGuarded && hasWritten && kept.isNeeded() {
			// A hot key would otherwise keep the memory for ever.
			q.Forget()
			kept.release()
		}
	}
}

// finish passes a result to the queue, and returns the pause before the next request.
func (k *keyRun) finish(request *clientop.Request, result clientop.Result) time.Duration {
	now := k.runner.now()
	k.watch.Answered(now.Mono, []*clientop.Request{request}, result)
	return k.queue.Finish(now, result)
}

func (k *keyRun) pause(d time.Duration, after contract.Code) {
	k.runner.pause(d)
	k.watch.Paused(k.runner.mono(), after)
}

// take moves the jobs that have arrived to the queue. It returns false if the queue has no jobs. The run has then ended.
func (k *keyRun) take() bool {
	r := k.runner
	r.mu.Lock()
	arrived := k.arrived
	k.arrived = nil
	hasEnded := len(arrived)+k.queue.Len() == 0
	if hasEnded {
		delete(r.keys, k.name)
	}
	r.mu.Unlock()

	if hasEnded {
		r.running.Done()
		return false
	}
	for _, j := range arrived {
		j.Executor = k
	}
	k.watch.Start(r.mono(), arrived)
	k.queue.Add(arrived...)
	k.runner.dropAbandoned(k.queue.DropAbandoned)
	return true
}

// FlushSoon implements schedule.Executor.
func (k *keyRun) FlushSoon(f clientop.Flusher) {
	switch {
	case k.hasGoroutine:
		f.Flush()
	case !slices.Contains(k.flushers, f):
		k.flushers = append(k.flushers, f)
	}
}

// flushers are flushed together.
type flushers []clientop.Flusher

// Flush implements clientop.Flusher.
func (all *flushers) Flush() {
	for _, f := range *all {
		f.Flush()
	}
}

// take removes all flushers, and returns them as one, or nil.
func (all *flushers) take() clientop.Flusher {
	taken := *all
	*all = nil
	switch len(taken) {
	case 0:
		return nil
	case 1:
		return taken[0]
	}
	return new(taken)
}
