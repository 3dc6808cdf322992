package store_test

import (
	"context"
	"errors"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/request"
	"github.com/dynamo-kv/dynamo/store"
)

const ttl = store.DefaultLockTTL

// fault is what happens to a request.
type fault struct {
	dropped  bool          // it is not executed
	delay    time.Duration // of its answer
	noAnswer bool          // its outcome is unknown
}

// register is a guarded key in memory, whose requests can fail.
type register struct {
	closed   chan struct{}
	requests atomic.Int64

	mu      sync.Mutex // guards the fields below
	value   request.State
	expires time.Time
	latest  uint64  // version
	faults  []fault // of the next requests
	always  fault   // of those after them
}

func (r *register) Closed() <-chan struct{} { return r.closed }

func (r *register) Send(ctx context.Context, q *calls.Request) (calls.Result, error) {
	r.requests.Add(1)
	f, result, err := r.execute(q)
	select {
	case <-time.After(f.delay):
	case <-ctx.Done():
		f.noAnswer = true
	}
	if f.noAnswer || f.dropped {
		return calls.Result{}, &store.Error{Kind: store.ErrTimeout, Outcome: store.Unknown}
	}
	return calls.Result{State: &result}, err
}

func (r *register) execute(q *calls.Request) (f fault, _ request.State, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if f = r.always; len(r.faults) > 0 {
		f, r.faults = r.faults[0], r.faults[1:]
	}
	if !time.Now().Before(r.expires) {
		r.value = request.State{}
	}
	switch {
	case f.dropped || q.Op == clientop.OpGuardedGet:
		return f, r.value, nil
	case q.If.Kind != clientop.Always && q.If.Version != r.value.Version:
		return f, r.value, &store.Error{Kind: store.ErrConditionFailed, Outcome: store.NotWritten}
	}
	r.latest++
	r.value, r.expires = request.State{Version: r.latest, Data: q.Value}, time.Now().Add(q.Lifetime.TTL)
	return f, request.State{Version: r.latest}, nil
}

// fail sets the faults of the next requests, and of all after them.
func (r *register) fail(always fault, next ...fault) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.always, r.faults = always, next
}

// left returns the time until the value expires, or 0 if there is none.
func (r *register) left() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return max(0, time.Until(r.expires))
}

// withRegister runs a test in virtual time. It fails if a goroutine remains.
func withRegister(t *testing.T, test func(t *testing.T, r *register, key *store.Guarded)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := &register{closed: make(chan struct{})}
		test(t, r, guardedKey(r))
	})
}

func mustLock(t *testing.T, key *store.Guarded) *store.Lock {
	t.Helper()
	l, err := key.Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func wantKind(t *testing.T, err error, kinds ...error) {
	t.Helper()
	for _, kind := range kinds {
		if !errors.Is(err, kind) {
			t.Errorf("the error is %v; want %v", err, kind)
		}
	}
}

func TestLockIsHeldUntilUnlock(t *testing.T) {
	withRegister(t, func(t *testing.T, _ *register, key *store.Guarded) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*ttl)
		defer cancel()
		l, err := key.TryLock(ctx)
		if err != nil {
			t.Fatal(err)
		}
		token := l.Token()
		_, err = key.Lock(ctx)
		wantKind(t, err, store.ErrTimeout, context.DeadlineExceeded, store.ErrLocked)
		_, err = key.TryLock(t.Context())
		if wantKind(t, err, store.ErrLocked); !strings.Contains(err.Error(), "pid "+strconv.Itoa(os.Getpid())) {
			t.Errorf("%v does not name the holder", err)
		}
		if l.Context().Err() != nil || l.Token() != token {
			t.Errorf("the lock has ended with %v, or its token %d is not %d", context.Cause(l.Context()), l.Token(), token)
		}

		began := time.Now()
		time.AfterFunc(ttl, func() { _ = l.Unlock() }) // the call below returns its result
		next := mustLock(t, key)
		if waited := time.Since(began); waited < ttl || waited > ttl+200*time.Millisecond || next.Token() <= token {
			t.Errorf("the next holder has the token %d after %v; the first one had %d", next.Token(), waited, token)
		}
		wantKind(t, l.Unlock(), nil)
		if wantKind(t, context.Cause(l.Context()), context.Canceled); l.Remaining() != 0 {
			t.Errorf("a released lock lasts %v", l.Remaining())
		}
		wantKind(t, next.Unlock(), nil)
	})
}

func TestLockWithUnknownOutcomes(t *testing.T) {
	for name, faults := range map[string][]fault{
		"not executed":     {{dropped: true}},
		"executed":         {{noAnswer: true}},
		"no answers twice": {{noAnswer: true}, {noAnswer: true}},
		"a silent node":    {{delay: time.Hour}},
	} {
		t.Run(name, func(t *testing.T) {
			withRegister(t, func(t *testing.T, r *register, key *store.Guarded) {
				r.fail(fault{}, faults...)
				l, err := key.TryLock(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				r.fail(fault{}, faults...)
				for range 100 {
					time.Sleep(ttl / 50)
					if synctest.Wait(); l.Context().Err() != nil || l.Remaining() > r.left() {
						t.Fatalf("the lock claims %v of %v: %v", l.Remaining(), r.left(), context.Cause(l.Context()))
					}
				}
				r.fail(fault{}, faults...)
				if wantKind(t, l.Unlock(), nil); r.left() != 0 {
					t.Error("the lock is not released")
				}
			})
		})
	}
}

// The time counts from the request, however late its answer is.
func TestContextEndsBeforeTheLock(t *testing.T) {
	for name, outage := range map[string]fault{"refusals": {dropped: true}, "silence": {dropped: true, delay: time.Hour}} {
		t.Run(name, func(t *testing.T) {
			withRegister(t, func(t *testing.T, r *register, key *store.Guarded) {
				r.fail(outage, fault{delay: ttl / 4}, fault{delay: ttl / 4})
				l := mustLock(t, key)
				<-l.Context().Done()
				if r.left() != ttl/5 || l.Remaining() != ttl/5 {
					t.Errorf("the context ends with %v left; the lock claims %v", r.left(), l.Remaining())
				}
				wantKind(t, context.Cause(l.Context()), store.ErrLockLost, store.ErrTimeout)
				wantKind(t, l.Unlock(), store.ErrLockLost)
			})
		})
	}
}

func TestLockLeavesOtherHoldersAlone(t *testing.T) {
	for name, wait := range map[string]time.Duration{"release": 0, "renewal": ttl / 2} {
		t.Run(name, func(t *testing.T) {
			withRegister(t, func(t *testing.T, r *register, key *store.Guarded) {
				l := mustLock(t, key)
				_, err := key.Put(t.Context(), []byte("other"), store.WithTTL(time.Hour))
				wantKind(t, err, nil)
				time.Sleep(wait)
				if wait > 0 && (l.Context().Err() == nil || l.Remaining() != 0) {
					t.Errorf("the lock still claims %v", l.Remaining())
				}
				err = l.Unlock()
				if wantKind(t, err, store.ErrLockLost); !strings.Contains(err.Error(), `"other"`) || r.left() != time.Hour-wait {
					t.Errorf("%v; the other value lasts %v", err, r.left())
				}
			})
		})
	}
}

// A caller that gives up leaves no lock without a holder.
func TestLockThatFailsIsReleased(t *testing.T) {
	withRegister(t, func(t *testing.T, r *register, key *store.Guarded) {
		r.fail(fault{}, fault{noAnswer: true}, fault{dropped: true}, fault{dropped: true})
		_, err := key.TryLock(t.Context())
		if wantKind(t, err, store.ErrTimeout); r.left() != 0 {
			t.Error("TryLock has left its value")
		}

		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Millisecond, cancel)
		r.fail(fault{}, fault{noAnswer: true, delay: 100 * time.Millisecond})
		_, err = key.Lock(ctx)
		if wantKind(t, err, context.Canceled); r.left() != 0 {
			t.Error("Lock has left its value")
		}
	})
}

func TestLockEndsWithItsClient(t *testing.T) {
	withRegister(t, func(t *testing.T, r *register, key *store.Guarded) {
		l := mustLock(t, key)
		close(r.closed)
		synctest.Wait()
		wantKind(t, context.Cause(l.Context()), store.ErrLockLost)
	})
}

// Only the wall clock shows that a machine was suspended, and only the monotonic one is never set back.
func TestLockUsesBothClocks(t *testing.T) {
	for name, c := range map[string]struct {
		step   time.Duration
		notice func(context.Context)
		within time.Duration
	}{
		"suspended, asks":  {ttl, func(context.Context) {}, 0},
		"suspended, waits": {ttl, func(ctx context.Context) { <-ctx.Done() }, 250 * time.Millisecond},
		"set back":         {-time.Hour, func(ctx context.Context) { <-ctx.Done() }, ttl - ttl/5},
	} {
		t.Run(name, func(t *testing.T) {
			withRegister(t, func(t *testing.T, r *register, key *store.Guarded) {
				var ahead atomic.Int64
				l, err := key.LockWithWallClock(t.Context(), func() time.Duration { return time.Duration(ahead.Load()) })
				if err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				began := time.Now()
				r.fail(fault{dropped: true})
				ahead.Store(int64(c.step))
				if c.notice(l.Context()); l.Context().Err() == nil || time.Since(began) > c.within {
					t.Errorf("after %v the context has the error %v", time.Since(began), l.Context().Err())
				}
			})
		})
	}
}

func TestRefusedOptionsOfLocks(t *testing.T) {
	for _, option := range []store.Option{
		store.WithTTL(time.Millisecond), store.WithExpires(time.Now().Add(time.Hour)), store.IfMissing(), store.KeepExpiry(), store.WithW(1),
	} {
		_, err := guardedKey(new(scripted)).Lock(t.Context(), option)
		wantKind(t, err, store.ErrInvalidRequest)
	}
}

func TestWaitersOfOneClientQueue(t *testing.T) {
	withRegister(t, func(t *testing.T, r *register, key *store.Guarded) {
		const waiters = 40
		r.fail(fault{delay: 10 * time.Millisecond})
		var running sync.WaitGroup
		for range waiters {
			running.Go(func() {
				l, err := key.Lock(t.Context())
				if err == nil {
					err = l.Unlock()
				}
				if err != nil {
					t.Error(err)
				}
			})
		}
		running.Wait()
		if got := r.requests.Load(); got != 2*waiters {
			t.Errorf("%d waiters have sent %d requests; want two each", waiters, got)
		}
	})
}

func TestLostLockDoesNotBlockTheQueue(t *testing.T) {
	withRegister(t, func(t *testing.T, _ *register, key *store.Guarded) {
		lost := mustLock(t, key)
		if _, err := key.Delete(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := mustLock(t, key).Unlock(); err != nil {
			t.Error(err)
		}
		wantKind(t, lost.Unlock(), store.ErrLockLost)
	})
}
