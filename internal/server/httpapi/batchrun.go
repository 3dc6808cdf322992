package httpapi

import (
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// The goroutine of a batch starts many requests before it lets the backend process them. So they reach a shard in one drain, and share
// their messages. A goroutine for each key would cost more than the read itself.

// batchFlight is a request of a batch that the backend has.
type batchFlight struct {
	execution
	wait  func() clientop.Result
	later []int // the indexes of the further requests for its key
}

// run executes the requests with these indexes. Those in one list run in order.
func (b *batchRun) run(ctx context.Context, waiting [][]int) {
	inFlight := make(map[int]*batchFlight, min(len(waiting), batchWindow)) // by index
	ended := make(chan int, len(b.requests))                               // so that the backend never blocks
	end := func(i int) {
		f := inFlight[i]
		delete(inFlight, i)
		b.setResult(i, b.endExecution(b.w, b.r, b.requests[i], &f.execution, f.wait()))
		if len(f.later) > 0 {
			waiting = append(waiting, f.later)
		}
	}
	for {
		for ; len(waiting) > 0 && len(inFlight) < batchWindow; waiting = waiting[1:] {
			if f := b.start(ctx, waiting[0], ended); f != nil {
				inFlight[waiting[0][0]] = f
			}
		}
		if len(inFlight) == 0 {
			return
		}
		b.Batches.Process()
		select {
		case i := <-ended:
			end(i)
			for len(ended) > 0 { // the requests that take the places of these can then start together
				end(<-ended)
			}
		case <-ctx.Done(): // the waits return at once, and no further request starts
			for i := range inFlight {
				end(i)
			}
		}
	}
}

// start starts the first of some requests for one key, and sends its index to ended when it has ended. If the batch may not start any
// more requests, start fails them all, and returns nil.
func (b *batchRun) start(ctx context.Context, indexes []int, ended chan<- int) *batchFlight {
	if code := b.mayStart(ctx); code != contract.CodeOK {
		for _, i := range indexes {
			b.setResult(i, clientop.NotExecuted(code))
		}
		return nil
	}
	i := indexes[0]
	c := b.requests[i]
	c.beginTTL()
	f := &batchFlight{execution: b.beginExecution(b.w, b.r, c), later: indexes[1:]}
	f.wait = b.Batches.Start(c.contextIn(ctx), &c.Request, f.timeout, func() { ended <- i })
	return f
}

// mayStart returns CodeOK, or the reason why the batch starts no further request.
func (b *batchRun) mayStart(ctx context.Context) contract.Code {
	switch {
	case b.stopped.Load():
		return contract.CodeStopped
	case time.Now().After(b.until) || ctx.Err() != nil:
		return contract.CodeTimeout
	}
	return contract.CodeOK
}
