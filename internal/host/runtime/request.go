package runtime

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Enqueue queues a client's request. The caller must call Process afterwards, and must not modify q any more. The
// receiver gets the reply then or later, or before Enqueue returns if the request is refused.
func (r *Runtime) Enqueue(q *clientop.Request, timeout time.Duration, to clientop.ResultReceiver) {
	q.To, q.Arrived = to, r.clock.mono()
	q.Deadline = q.Arrived + timeout
	q.Timing = clientop.Timing{Until: q.Arrived}
	if timeout <= 0 {
		r.refuseRequest(q, contract.CodeTimeout)
		return
	}
	shard, code := r.shardOf(q.Connection, q.Op, q.Position(), timeout)
	switch {
	case code != contract.CodeOK:
		r.refuseRequest(q, code)
	case q.Op == clientop.OpRange, q.Op == clientop.OpWatch:
		if !shard.queue.addRows(rowRead{request: q}) {
			r.refuseRequest(q, r.whyRefused())
		}
	case !shard.queue.addRequest(q):
		r.refuseRequest(q, r.whyRefused())
	}
}

func (r *Runtime) refuseRequest(q *clientop.Request, code contract.Code) {
	if code == contract.CodeTimeout {
		r.refused.expired.Add(1)
	} else {
		r.refused.count(q.Op, code)
	}
	replyDirectly(&clientop.Reply{Request: q, Result: clientop.NotExecuted(code)})
}

// replyDirectly passes a reply to its receiver, outside of any loop.
func replyDirectly(r *clientop.Reply) {
	if f := r.Request.To.Take(r); f != nil {
		f.Flush()
	}
}

// Refuses returns the error code with which a request for this key and with this timeout would be refused now, and
// counts the refusal. It returns CodeOK if the request would be accepted.
func (r *Runtime) Refuses(from clientop.Connection, op clientop.Op, key kvstore.Key, timeout time.Duration) contract.Code {
	_, code := r.shardOf(from, op, key.Position(), timeout)
	if code != contract.CodeOK {
		r.refused.count(op, code)
	}
	return code
}

// shardOf returns the shard of a position and CodeOK, or the reason why it does not accept a client's
// request. Requests for guarded keys do not wait behind the backlog of the others.
func (r *Runtime) shardOf(from clientop.Connection, op clientop.Op, at ring.Position, timeout time.Duration) (*loop, contract.Code) {
	l := r.view.Load().ReadLayout()
	switch {
	case r.draining.Load():
		return nil, contract.CodeStopped
	case l == nil || !r.status.Load().Serving || r.engine.hangs.Load():
		return nil, contract.CodeNotReady
	}
	shard := r.shards[int(l.At(at))%len(r.shards)]
	if shard.queue.isTooLongFor(from, timeout) && !op.IsGuarded() {
		return nil, contract.CodeOverloaded
	}
	return shard, contract.CodeOK
}

// whyRefused returns the reason why a queue has refused a request.
func (r *Runtime) whyRefused() contract.Code {
	select {
	case <-r.stop:
		return contract.CodeStopped
	default:
	}
	if r.draining.Load() {
		return contract.CodeStopped
	}
	return contract.CodeOverloaded
}

// Do runs a client's request and returns the result. It returns by the timeout, or when ctx
// ends.
func (r *Runtime) Do(ctx context.Context, q *clientop.Request, timeout time.Duration) clientop.Result {
	return r.do(ctx, q, timeout).Result
}

// Start queues a client's request, which Process executes. It calls ready, from any goroutine, when the request has ended. wait returns
// the result as Do does.
func (r *Runtime) Start(ctx context.Context, q *clientop.Request, timeout time.Duration, ready func()) (wait func() clientop.Result) {
	w := r.enqueueForWaiter(ctx, q, timeout, ready)
	return func() clientop.Result { return r.await(ctx, w, q.Op).Result }
}

func (r *Runtime) do(ctx context.Context, q *clientop.Request, timeout time.Duration) clientop.Reply {
	w := r.enqueueForWaiter(ctx, q, timeout, nil)
	r.Process()
	return r.await(ctx, w, q.Op)
}

// enqueueForWaiter queues a request, and returns the waiter that gets its reply. ready may be nil.
func (r *Runtime) enqueueForWaiter(ctx context.Context, q *clientop.Request, timeout time.Duration, ready func()) *waiter {
	if at, ok := ctx.Deadline(); ok { // a later answer is useless, and peers see this deadline too
		timeout = min(timeout, time.Until(at))
	}
	w := r.waiters.get()
	w.ready = ready
	q.Client = w
	r.Enqueue(q, timeout, w)
	return w
}

// await waits for the reply to a request, or for the end of ctx.
func (r *Runtime) await(ctx context.Context, w *waiter, op clientop.Op) clientop.Reply {
	select {
	case reply := <-w.reply:
		r.waiters.put(w)
		return reply
	case <-ctx.Done():
		outcome := clientop.Unknown
		if w.abandon() {
			r.refused.expired.Add(1)
			outcome = clientop.NotWritten
		}
		if op == clientop.OpGet {
			outcome = clientop.NotWritten
		}
		return clientop.Reply{Result: clientop.Result{Code: contract.CodeTimeout, Outcome: outcome}}
	}
}

// Join makes this node join the cluster of the seeds. It returns when the node has the cluster's
// ID, members and layout.
func (r *Runtime) Join(ctx context.Context, seeds []string, timeout time.Duration) clientop.Reply {
	return r.askControl(ctx, &clientop.Request{Op: clientop.OpJoin, Seeds: seeds}, timeout)
}

// Change changes the cluster. It returns when the change is decided, not when it is complete.
func (r *Runtime) Change(ctx context.Context, c *clientop.Change, timeout time.Duration) clientop.Reply {
	return r.askControl(ctx, &clientop.Request{Op: clientop.OpChange, Change: c}, timeout)
}

// askControl runs a request that Control answers.
func (r *Runtime) askControl(ctx context.Context, q *clientop.Request, timeout time.Duration) clientop.Reply {
	if r.engine.hangs.Load() {
		return clientop.Reply{Result: clientop.Result{Code: contract.CodeNotReady}, Detail: "this node waits for " + waitsForDisk}
	}
	w, now := r.waiters.get(), r.clock.mono()
	q.To, q.Arrived, q.Deadline = w, now, now+timeout
	if !r.control.submit(q) {
		return clientop.Reply{Result: clientop.Result{Code: r.whyRefused()}}
	}
	select {
	case reply := <-w.reply:
		return reply
	case <-r.stop:
		return clientop.Reply{Result: clientop.Result{Code: contract.CodeStopped}}
	case <-ctx.Done():
		return clientop.Reply{Result: clientop.Result{Code: contract.CodeTimeout}, Detail: "the caller has given up"}
	}
}

// waiter is a caller that waits for a reply. It is a clientop.ResultReceiver and a clientop.Client.
type waiter struct {
	reply chan clientop.Reply // capacity 1
	state atomic.Uint32
	ready func() // is called when reply has the reply; may be nil
}

// The states of a waiter. Either the request starts, or the caller abandons it before that. An
// abandoned request is never executed.
const (
	waiting uint32 = iota
	started
	abandoned
)

// Take passes the reply to the caller.
func (w *waiter) Take(r *clientop.Reply) clientop.Flusher {
	ready := w.ready // the waiter can be reused as soon as it has the reply
	w.reply <- *r
	if ready != nil {
		ready()
	}
	return nil
}

// Begins reports whether the request may start, because the caller still waits for it.
func (w *waiter) Begins() bool { return w.state.CompareAndSwap(waiting, started) }

// abandon stops the request if it has not started, and reports whether it did.
func (w *waiter) abandon() bool { return w.state.CompareAndSwap(waiting, abandoned) }

// spareWaiters has waiters for reuse. A waiter whose caller has given up is not reused, because
// its reply may still arrive.
type spareWaiters struct{ pool sync.Pool }

func (s *spareWaiters) get() *waiter {
	if w, ok := s.pool.Get().(*waiter); ok {
		w.state.Store(waiting)
		return w
	}
	return &waiter{reply: make(chan clientop.Reply, 1)}
}

func (s *spareWaiters) put(w *waiter) {
	w.ready = nil
	s.pool.Put(w)
}

// Partitions returns the number of partitions of the node's cluster, or 0 if it has none.
func (r *Runtime) Partitions() int {
	if l := r.view.Load().ReadLayout(); l != nil {
		return l.Partitions()
	}
	return 0
}
