package grpcapi

import (
	"context"
	"math"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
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
func tagFor(w *dynamov1.Wait, r *core.Result) uint64 {
	if w == nil {
		return 0
	}
	return rules.TagOf(r)
}

// await executes a request, and waits if w is not nil. If the client has limited the time, the wait leaves a tenth of it.
func (s *Service) await(ctx context.Context, q *core.Request, w *dynamov1.Wait, timeout time.Duration, limited bool) core.Result {
	if w == nil {
		return s.Backend.Do(ctx, q, timeout)
	}
	wait, deadline := rules.WaitWhile(w.Tag, timeOfWait(w)), time.Now().Add(timeout)
	if limited {
		wait.For = min(wait.For, timeout-timeout/10)
	} else {
		deadline = deadline.Add(wait.For)
	}
	return s.Watches.Await(ctx, q, wait, func(q *core.Request) core.Result {
		return s.Backend.Do(ctx, q, min(time.Until(deadline), rules.MaxTimeout))
	})
}

// runWaiting runs a call that may wait, in a goroutine of its own. It refuses the call if too many do, because they would
// keep the session from reading further requests.
func (t *session) runWaiting(c *call, run func() core.Flusher) {
	if t.waiting.Add(1) > maxWaiting {
		t.waiting.Add(-1)
		c.endTrace(overloaded())
		c.refuse(failed(c.request.Op, overloaded()))
		return
	}
	t.lists.Go(func() {
		f := run()
		if t.waiting.Add(-1); f != nil {
			f.Flush()
		}
	})
}
