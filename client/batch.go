package client

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// maxInFlight is the largest number of requests that a batch runs at a time. It keeps the
// nodes busy and leaves capacity for other callers.
const maxInFlight = 128

// operation describes the requests of a batch.
type operation[In, Out any] interface {
	// do runs a request. A write that is repeated gets the same ID again.
	do(ctx context.Context, in In, id version.WriteID) Out
	// load returns what the request adds to the load of the batch.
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
	inFlight   []*batchRequest[In, Out] // oldest first
	load       load                     // of all requests in flight
	lastFailed bool                     // the latest request failed, even if it was repeated
}

// batchRequest is a request of a batch.
type batchRequest[In, Out any] struct {
	in        In
	id        version.WriteID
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
		b := &batch[In, Out]{operation: k, ctx: ctx, pace: p}
		defer func() {
			cancel()
			for _, o := range b.inFlight {
				<-o.done
			}
		}()
		for i := range in {
			for !b.canStart(i) {
				if !yield(b.next()) {
					return
				}
			}
			b.start(i)
		}
		for len(b.inFlight) > 0 {
			if !yield(b.next()) {
				return
			}
		}
	}
}

// canStart reports whether the request may start now.
func (b *batch[In, Out]) canStart(in In) bool {
	return len(b.inFlight) == 0 || len(b.inFlight) < maxInFlight && b.pace.canStart(b.load, b.operation.load(in))
}

// start runs a request in a goroutine of its own.
func (b *batch[In, Out]) start(in In) {
	o := &batchRequest[In, Out]{in: in, id: newWriteID(), ownLoad: b.operation.load(in), done: make(chan struct{})}
	b.load = b.load.plus(o.ownLoad)
	o.totalLoad = b.load
	b.inFlight = append(b.inFlight, o)
	go func() {
		defer close(o.done)
		started := time.Now()
		o.out = b.do(b.ctx, in, o.id)
		o.took = time.Since(started)
	}()
}

// next waits for the oldest request and returns its result. If the request failed because
// too many were in flight, next repeats it while no new request starts. It does not repeat
// it if the request before it failed as well.
func (b *batch[In, Out]) next() Out {
	o := b.inFlight[0]
	<-o.done
	b.inFlight = b.inFlight[1:]
	b.load = b.load.minus(o.ownLoad)
	out, shared := o.out, o.totalLoad != o.ownLoad || len(b.inFlight) > 0
	if shared && !b.lastFailed && b.ctx.Err() == nil && overloaded(b.failure(out)) {
		out = b.do(b.ctx, o.in, o.id)
	}
	b.lastFailed = overloaded(b.failure(out))
	if size, known := b.answer(out); known {
		b.pace.answered(size)
	}
	b.pace.learn(o.totalLoad, o.took)
	return out
}

// overloaded reports whether a request may have failed because others were in flight.
func overloaded(err error) bool { return errors.Is(err, ErrTimeout) || errors.Is(err, ErrOverloaded) }
