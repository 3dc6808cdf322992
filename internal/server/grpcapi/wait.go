package grpcapi

import (
	"context"
	"math"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// waitOf returns the wait of a request, or nil.
func waitOf(r *dynamov1.Request) *dynamov1.Wait {
	if w := r.GetGet().GetWait(); w != nil {
		return w
	}
	return r.GetGuardedGet().GetWait()
}

func timeOfWait(w *dynamov1.Wait) time.Duration {
	return time.Duration(min(w.GetTime(), math.MaxInt64))
}

func checkWait(w *dynamov1.Wait) error {
	if err := contract.CheckWait(timeOfWait(w)); err != nil {
		return rules.Invalidf("%v", err)
	}
	return nil
}

// tagFor returns the tag of a GetReply.
func tagFor(w *dynamov1.Wait, r *clientop.Result) uint64 {
	if w == nil {
		return 0
	}
	return rules.TagOf(r)
}

// await executes a get that waits. If the client has limited the time, the wait leaves a tenth of it. The error is a
// *rules.Refused.
func (s *Service) await(
	ctx context.Context, waiter *rules.Waiter, q *clientop.Request, w *dynamov1.Wait, timeout time.Duration, limited bool,
) (clientop.Result, error) {
	if !waiter.Reserve(sizeOf(q)) {
		return overloaded(), nil
	}
	wait, deadline := rules.WaitWhile(w.Tag, timeOfWait(w)), time.Now().Add(timeout)
	if limited {
		wait.For = min(wait.For, timeout-timeout/10)
	} else {
		deadline = deadline.Add(wait.For)
	}
	return waiter.Await(ctx, q, wait, func(q *clientop.Request) clientop.Result {
		return s.Backend.Do(ctx, q, min(time.Until(deadline), rules.MaxTimeout))
	})
}

// waitingClient describes the client of a watch or of a get that waits.
func (s *Service) waitingClient(ctx context.Context, conn any, access *users.Session, op clientop.Op, keys usedKeys) rules.WaitingClient {
	return rules.WaitingClient{
		Watches: op == clientop.OpWatch, Conn: conn, Encoding: protoRows{readsCounts(ctx)},
		Check: func(ctx context.Context) error { return check(ctx, access, op, keys) },
	}
}

// admitCall gives a slot to a gRPC call that watches or waits, or returns a *rules.Refused.
func (s *Service) admitCall(ctx context.Context, op clientop.Op, keys usedKeys) (*rules.Waiter, error) {
	c := s.waitingClient(ctx, ctx, s.sessionOf(ctx), op, keys) // the call stands for its connection if that is not known
	if conn := connOf(ctx); conn != nil {
		c.Conn, c.MostOnConn = conn, maxWaitingCalls
	}
	return s.Watches.Admit(c)
}

// execute executes the request of a unary call, and waits if w is not nil. The error is a *rules.Refused.
func (s *Service) execute(ctx context.Context, q *clientop.Request, w *dynamov1.Wait) (clientop.Result, error) {
	if w == nil {
		need := sizeOf(q)
		if !s.memory.Reserve(0, need) {
			return overloaded(), nil
		}
		defer s.memory.Release(need)
		return s.Backend.Do(ctx, q, s.callTimeout(ctx, q)), nil
	}
	waiter, err := s.admitCall(ctx, q.Op, keysOf(q))
	if err != nil {
		return clientop.Result{}, err
	}
	defer waiter.Close()
	_, limited := ctx.Deadline()
	return s.await(ctx, waiter, q, w, s.callTimeout(ctx, q), limited)
}

// acceptWait starts a get that waits.
func (t *session) acceptWait(ctx context.Context, c *call, timeout time.Duration, limited bool) {
	t.runWaiting(ctx, c, string(c.request.Key.Name()), func(ctx context.Context) clientop.Flusher {
		r, err := t.service.await(ctx, c.waiter, &c.request, c.wait, timeout, limited)
		if err != nil {
			return c.refuseTraced(err)
		}
		if ctx.Err() != nil { // nobody needs the value
			r = clientop.NotExecuted(contract.CodeTimeout)
		}
		return c.complete(r)
	})
}

// refuseTraced completes a call whose trace may have begun with a *rules.Refused.
func (c *call) refuseTraced(err error) clientop.Flusher {
	f := refusal(c.request.Op, err)
	c.endTrace(clientop.NotExecuted(f.code))
	return c.refuse(f)
}

// runWaiting runs a watch or a get that waits in a goroutine of its own, unless the node has too many. The context of run
// ends when the client cancels the call. name is the key or the collection.
func (t *session) runWaiting(ctx context.Context, c *call, name string, run func(context.Context) clientop.Flusher) {
	var err error
	c.waiter, err = t.service.Watches.Admit(t.service.waitingClient(ctx, t, t.access.Clone(), c.request.Op, usedKeys{c.request.Database(), name}))
	if err != nil {
		c.refuseTraced(err)
		return
	}
	ctx, c.cancel = context.WithCancel(ctx)
	t.mu.Lock()
	t.waiters[c.id] = c
	t.waiting++
	t.mu.Unlock()
	t.lists.Go(func() {
		defer c.cancel()
		if f := run(ctx); f != nil {
			f.Flush()
		}
	})
}

// cancel ends the waits of the calls with these IDs.
func (t *session) cancel(ids []uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range ids {
		if c := t.waiters[id]; c != nil {
			c.cancel()
		}
	}
}

// endWaits releases the slots and the memory of those calls that have waited. It is idempotent.
func (t *session) endWaits(calls ...*call) {
	for _, c := range calls {
		if c.waiter == nil {
			continue
		}
		c.waiter.Close()
		c.waiter, c.page, c.result = nil, nil, clientop.Result{}
		t.mu.Lock()
		delete(t.waiters, c.id)
		t.waiting--
		t.mu.Unlock()
	}
}

// reserveCopy waits until the large replies to waiters among calls may be copied into a message. Many connections
// get the same reply at the same time. The sender may wait here, because such calls are slow.
func (t *session) reserveCopy(calls []*call) {
	size := int64(0)
	for _, c := range calls {
		if c.waiterBytes > maxPrompt {
			size += c.waiterBytes
		}
	}
	if size > 0 {
		t.releaseCopy.Store(new(t.service.Watches.ReserveCopy(t.ctx, size)))
	}
}

// delaysWaiters reports whether the session may have memory that the waiters of others need.
func (t *session) delaysWaiters() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	hasWaiters := t.waiting > 0 || t.releaseCopy.Load() != nil
	return hasWaiters && t.service.Watches.IsShort()
}
