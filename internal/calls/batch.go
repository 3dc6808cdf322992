package calls

import (
	"context"
	"errors"
	"iter"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/store"
)

// task runs one request of a batch. A further call repeats it.
type task[Out any] func(ctx context.Context) Out

// operation describes the requests of a batch.
type operation[In, Out any] interface {
	// request returns the request for an element.
	request(in In) task[Out]
	// load returns the bytes and reads that the request adds to the load of the batch.
	load(in In) load
	// answer returns the number of bytes that a request has read, if that is known.
	answer(out Out) (size int, known bool)
	// failure returns the error of a request, or nil if it succeeded.
	failure(out Out) error
}

// batch runs many requests, some of them at the same time. Only one goroutine may use it.
type batch[In, Out any] struct {
	operation[In, Out]
	ctx        context.Context
	pace       pace
	inFlight   []*flight[Out] // oldest first
	load       load           // of all requests in flight
	lastFailed bool           // the latest request failed, even if it was repeated

	// Workers take the requests from queue. A new goroutine for each request would have to grow its stack each time.
	queue   chan *flight[Out] // capacity maxInFlight, so that a sender never blocks
	workers int               // at least len(inFlight), so that no request waits for another one
	working sync.WaitGroup
}

// flight is a request that has started, and whose result has not been yielded.
type flight[Out any] struct {
	run       task[Out]
	ownLoad   load
	totalLoad load          // of the batch when this request started, including this request
	done      chan struct{} // closed when out and took are set
	out       Out
	took      time.Duration
}

// many runs a request for each element of in, some of them at the same time. It yields the
// results in the order of in.
func many[In, Out any](ctx context.Context, p pace, in iter.Seq[In], k operation[In, Out]) iter.Seq[Out] {
	return func(yield func(Out) bool) {
		ctx, cancel := context.WithCancel(ctx)
		b := &batch[In, Out]{operation: k, ctx: ctx, pace: p, queue: make(chan *flight[Out], maxInFlight)}
		defer func() {
			cancel()
			close(b.queue)
			b.working.Wait()
		}()
		for i := range in {
			own := k.load(i).plus(load{requests: 1})
			for !b.pace.canStart(b.load, own) {
				if !yield(b.next()) {
					return
				}
			}
			b.start(k.request(i), own)
		}
		for len(b.inFlight) > 0 {
			if !yield(b.next()) {
				return
			}
		}
	}
}

// start gives a request to a worker.
func (b *batch[In, Out]) start(run task[Out], own load) {
	b.load = b.load.plus(own)
	f := &flight[Out]{run: run, ownLoad: own, totalLoad: b.load, done: make(chan struct{})}
	b.inFlight = append(b.inFlight, f)
	b.queue <- f
	if b.workers < len(b.inFlight) {
		b.workers++
		b.working.Go(b.work)
	}
}

// work runs requests until the batch ends.
func (b *batch[In, Out]) work() {
	for f := range b.queue {
		started := time.Now()
		f.out = f.run(b.ctx)
		f.took = time.Since(started)
		close(f.done)
	}
}

// next waits for the oldest request and returns its result. It repeats a request that may have failed because
// too many were in flight, unless the request before it failed as well.
func (b *batch[In, Out]) next() Out {
	f := b.inFlight[0]
	<-f.done
	b.inFlight[0], b.inFlight = nil, b.inFlight[1:]
	b.load = b.load.minus(f.ownLoad)
	if b.refused(f.out) {
		b.pace.refused(f.totalLoad)
	} else {
		b.pace.admitted()
		b.pace.learn(f.totalLoad, f.took)
	}
	out, shared := f.out, f.totalLoad.requests > 1 || len(b.inFlight) > 0
	if shared && !b.lastFailed && b.ctx.Err() == nil && b.crowded(out) {
		out = b.repeat(f.run)
	}
	b.lastFailed = b.crowded(out)
	if size, known := b.answer(out); known {
		b.pace.answered(size)
	}
	return out
}

// repeat runs a request again when no other one of the batch runs. While it is refused, for example because of
// other batches, repeat tries again for the time of one timeout.
func (b *batch[In, Out]) repeat(run task[Out]) Out {
	for _, f := range b.inFlight {
		<-f.done
	}
	patience, cancel := context.WithTimeout(b.ctx, b.pace.timeout)
	defer cancel()
	for tries := 1; ; tries++ {
		out := run(b.ctx)
		if !b.refused(out) {
			return out
		}
		if !pause(patience, tries) {
			addCause(b.failure(out), b.ctx.Err())
			return out
		}
	}
}

// refused reports whether a request has failed because a node was overloaded.
func (b *batch[In, Out]) refused(out Out) bool { return errors.Is(b.failure(out), store.ErrOverloaded) }

// crowded reports whether a request may have failed because others were in flight.
func (b *batch[In, Out]) crowded(out Out) bool {
	return b.refused(out) || errors.Is(b.failure(out), store.ErrTimeout)
}
