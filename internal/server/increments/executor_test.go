package increments

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/runner"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// backend is a Backend whose clock shows an hour.
type backend struct{ coretest.Backend }

func (backend) Mono() time.Duration { return time.Hour }

func newExecutor(do func(q *clientop.Request) clientop.Result) *Executor {
	b := backend{func(q *clientop.Request, _ time.Duration) clientop.Result { return do(q) }}
	return New(b, runner.New(runner.Options{Backend: b, Timeout: time.Minute, MaxBytes: 100}))
}

// slowKey is a guarded key whose requests with one operation wait until proceed is closed.
type slowKey struct {
	slow    clientop.Op
	proceed chan struct{}
	written []string
}

func (k *slowKey) do(q *clientop.Request) clientop.Result {
	if q.Op == k.slow {
		<-k.proceed
	}
	if q.Op == clientop.OpGuardedGet {
		return clientop.Result{Code: contract.CodeNotFound, Guarded: new(clientop.GuardedValue)}
	}
	k.written = append(k.written, string(q.Guarded.Write.Value.Data))
	return clientop.Result{Code: contract.CodeOK, Guarded: &clientop.GuardedValue{Version: 1}}
}

func guardedAdd() *clientop.Request {
	return &clientop.Request{Op: clientop.OpGuardedWrite, Key: kvstore.NewKey("k"), Guarded: &clientop.Guarded{Database: 1}, Increment: &clientop.Increment{Amount: 1}}
}

func TestAdditionsShareAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &slowKey{slow: clientop.OpGuardedGet, proceed: make(chan struct{})}
		e := newExecutor(k.do)
		numbers := make([]int64, 3)
		var callers sync.WaitGroup
		for i := range numbers {
			callers.Go(func() { numbers[i] = e.Do(t.Context(), guardedAdd(), time.Minute).Number })
			synctest.Wait()
		}
		close(k.proceed)
		callers.Wait()
		e.Close()
		if !slices.Equal(numbers, []int64{1, 2, 3}) || !slices.Equal(k.written, []string{"3"}) {
			t.Errorf("the callers got %v from the writes %q", numbers, k.written)
		}
	})
}

func TestOutcomeForACallerThatGivesUp(t *testing.T) {
	for _, c := range []struct {
		slow    clientop.Op
		outcome clientop.Outcome
		writes  int
	}{
		{clientop.OpGuardedGet, clientop.NotWritten, 0},
		{clientop.OpGuardedWrite, clientop.Unknown, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			k := &slowKey{slow: c.slow, proceed: make(chan struct{})}
			e := newExecutor(k.do)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			r := e.Do(ctx, guardedAdd(), time.Minute)
			close(k.proceed)
			e.jobs.Wait()
			if r.Code != contract.CodeTimeout || r.Outcome != c.outcome || len(k.written) != c.writes {
				t.Errorf("with a slow %v: %v, %v, and the writes %q", c.slow, r.Code, r.Outcome, k.written)
			}
		})
	}
}

// An addition must not take effect after its node has answered it with an error.
func TestNoWriteAfterATimeout(t *testing.T) {
	for _, c := range []struct {
		slow   clientop.Op
		code   contract.Code
		writes int
	}{
		{clientop.OpGuardedGet, contract.CodeTimeout, 0},
		{clientop.OpGuardedWrite, contract.CodeOK, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			k := &slowKey{slow: c.slow, proceed: make(chan struct{})}
			e := newExecutor(k.do)
			time.AfterFunc(2*time.Second, func() { close(k.proceed) })
			r := e.Do(t.Context(), guardedAdd(), time.Second)
			e.jobs.Wait()
			if r.Code != c.code || len(k.written) != c.writes {
				t.Errorf("with a slow %v: %v, and the writes %q", c.slow, r.Code, k.written)
			}
		})
	}
}

func TestAdditionsThatMustNotBegin(t *testing.T) {
	k := new(slowKey)
	e := newExecutor(k.do)
	q := guardedAdd()
	q.BeginBy = time.Minute
	late := e.Do(t.Context(), q, time.Minute)
	e.Close()
	closed := e.Do(t.Context(), guardedAdd(), time.Minute)
	if late.Code != contract.CodeTimeout || closed.Code != contract.CodeStopped || len(k.written) > 0 {
		t.Errorf("late: %v; after Close: %v; writes: %q", late.Code, closed.Code, k.written)
	}
}

func TestHitLeavesTheFirstOwnerOnlyForAWrongClock(t *testing.T) {
	for _, c := range []struct {
		ofFirstOwner clientop.Result
		want         contract.Code
	}{
		{clientop.NotExecuted(contract.CodeWrongClock), contract.CodeOK},
		{clientop.NotExecuted(contract.CodeOverloaded), contract.CodeOverloaded},
		{clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown}, contract.CodeTimeout},
	} {
		e := newExecutor(func(q *clientop.Request) clientop.Result {
			if q.Options.FirstOwner {
				return c.ofFirstOwner
			}
			return clientop.Result{Code: contract.CodeOK, Found: new(types.Snapshot)}
		})
		hit := &clientop.Request{Op: clientop.OpUpdate, Key: kvstore.NewKey("k"), Increment: &clientop.Increment{Amount: 1, Window: time.Hour}}
		if r := e.Do(t.Context(), hit, time.Minute); r.Code != c.want {
			t.Errorf("after %v at the first owner: %v, want %v", c.ofFirstOwner.Code, r.Code, c.want)
		}
	}
}
