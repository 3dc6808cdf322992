package store

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/box"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// The TTL of a lock.
const (
	// DefaultLockTTL is the TTL of a lock without [WithTTL].
	DefaultLockTTL = 15 * time.Second
	// MinLockTTL is the shortest TTL of a lock. It leaves a renewal the time to get past a failed node.
	MinLockTTL = time.Second
)

const (
	// A lock is renewed after a third of its TTL. Its context ends when a fifth is left, which is the time that the holder
	// has to stop, and far more than clocks drift.
	renewalShare = 3
	marginShare  = 5

	// checkEvery is how often a lock looks at the clocks. Timers stand still while a machine is suspended.
	checkEvery = 250 * time.Millisecond

	// giveUpTime is how long Lock may go on after its context has ended, so that it leaves no lock without a holder.
	giveUpTime = time.Second

	// lockWait is how long a waiter waits at one node. If that node is cut off, the waiter asks another one after this time.
	lockWait = 2 * time.Second

	// maxFailures is the number of failed requests after which TryLock and Unlock give up: one for each usual owner.
	maxFailures = 3
)

var (
	// ErrLocked means that somebody else holds the lock.
	ErrLocked = errors.New("the lock is held")
	// ErrLockLost means that a lock was not renewed in time, or that somebody has deleted or replaced its key.
	ErrLockLost = errors.New("the lock is lost")
)

// The operations in errors.
const (
	opLock   = "lock"
	opUnlock = "unlock"
)

// Lock is a held lock. It renews itself until [Lock.Unlock] is called or it is lost. [Guarded.Lock] and [Guarded.TryLock]
// return one. It is safe for concurrent use.
type Lock struct {
	claim  *claim // belongs to the renewals, and to Unlock when they have ended
	token  uint64
	ttl    time.Duration
	now    func() instant
	ctx    context.Context
	end    context.CancelCauseFunc
	unlock func() error // runs once

	running sync.WaitGroup // the renewals and the watch of the clocks

	mu      sync.Mutex // guards the fields below
	renewed instant    // before the latest successful write was sent
	gone    bool       // the key may have another holder, whatever renewed says
	failure error      // of the latest request of a renewal; nil after a success
}

// Lock waits until the key is missing, and takes it as a lock. The value names this host and process. The caller must call
// [Lock.Unlock]. The waiters of one client or node queue in its process, but there is no order between clients. A holder
// that locks the key again waits for itself.
//
// [WithTTL] says for how long the lock outlives a holder that has crashed: at least [MinLockTTL], and by default
// [DefaultLockTTL]. The lock survives an outage of almost half this time.
//
// ctx limits only the wait. Lock also waits while the cluster is unavailable. When ctx ends, the error wraps that of ctx,
// and [ErrLocked] or the error of the latest request. A request that is under way then gets up to one more second.
func (g *Guarded) Lock(ctx context.Context, options ...Option) (*Lock, error) {
	return g.lock(ctx, true, options, readClocks)
}

// TryLock is like [Guarded.Lock], but fails with [ErrLocked] if somebody holds the lock. If the cluster is unavailable, it
// gives up after three requests.
func (g *Guarded) TryLock(ctx context.Context, options ...Option) (*Lock, error) {
	return g.lock(ctx, false, options, readClocks)
}

func (g *Guarded) lock(ctx context.Context, wait bool, options []Option, now func() instant) (*Lock, error) {
	c, err := newClaim(g, options)
	if err != nil {
		return nil, &Error{Op: opLock, Kind: ErrInvalidRequest, Outcome: NotWritten, Detail: err.Error()}
	}
	key := box.Content(g.guardedBox).Key
	passTurn, hasTurn := func() {}, true
	if wait {
		passTurn, hasTurn = key.AwaitTurn(ctx, c.options.DatabaseOrNone())
	}
	if !hasTurn {
		return nil, waitEnded(ctx, &Error{Op: opLock, Kind: ErrLocked, Detail: "another caller in this process holds it or waits for it"})
	}
	sent, err := c.acquire(ctx, wait, now)
	if err != nil {
		passTurn()
		return nil, err
	}
	l := &Lock{claim: c, token: c.version, ttl: c.options.Lifetime.TTL, now: now, renewed: sent}
	held, end := context.WithCancelCause(context.WithoutCancel(ctx))
	l.ctx, l.end = lockContext{held, l}, end
	l.unlock = sync.OnceValue(func() error {
		defer passTurn()
		return l.release(held)
	})
	l.running.Go(func() { l.renew(held, sent) })
	l.running.Go(func() {
		l.watch(key.Closed())
		if errors.Is(context.Cause(held), ErrLockLost) {
			passTurn()
		}
	})
	return l, nil
}

// Token returns the fencing token, which is higher than those of all earlier holders. Renewals do not change it. Pass it
// to whatever the lock protects, and let that refuse lower tokens than it has seen: a process can stand still between a
// check of its lock and its next action.
func (l *Lock) Token() uint64 { return l.token }

// Context returns a context for the work under the lock. It has the values of the context that has taken the lock.
//
// If renewals fail, it ends a fifth of the TTL before the lock can expire. It also ends when a renewal finds the key
// deleted or replaced, and when the client is closed or the node stops. In these cases [context.Cause] wraps [ErrLockLost].
// Unlock cancels it.
func (l *Lock) Context() context.Context { return l.ctx }

// Remaining returns for how long the lock lasts at least without another renewal. It is 0 if the lock may have another
// holder.
func (l *Lock) Remaining() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.gone {
		return 0
	}
	return max(0, l.ttl-l.now().since(l.renewed))
}

// Unlock cancels the lock's context and releases the lock. It never releases that of another holder. The error wraps
// [ErrLockLost] if the lock was lost before. After any other error the lock expires by its TTL. Further calls return the
// same result.
func (l *Lock) Unlock() error { return l.unlock() }

// release ends held, which is the context of the lock, and deletes the key.
func (l *Lock) release(held context.Context) error {
	l.check()
	l.end(nil)
	l.running.Wait()
	l.setGone()
	err := l.claim.release(context.WithoutCancel(held))
	if cause := context.Cause(held); errors.Is(cause, ErrLockLost) {
		return cause
	}
	return err
}

func (l *Lock) setGone() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.gone = true
}

// renew renews the lock until ctx ends or the key has lost its value. sent is when the lock was taken.
func (l *Lock) renew(ctx context.Context, sent instant) {
	for sleep(ctx, l.ttl/renewalShare-l.now().since(sent)) {
		sent = l.now() // any request from here on may be the one that takes effect
		for failures := 1; !l.renewOnce(ctx, sent); failures++ {
			if !sleep(ctx, pauseAfter(failures)) {
				return
			}
		}
	}
}

// renewOnce sends one request of a renewal that has begun at sent, and reports whether the lock is renewed.
func (l *Lock) renewOnce(ctx context.Context, sent instant) bool {
	err := l.claim.write(ctx, clientop.OpGuardedWrite)
	if errors.Is(err, ErrConditionFailed) {
		if l.claim.version == 0 {
			l.setGone()
			l.end(l.claim.lost(opLock))
			return false
		}
		err = nil // an earlier request of this renewal has taken effect
	}
	l.check() // a late answer must not hide that the time was over
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failure = err; err == nil {
		l.renewed = sent
	}
	return err == nil
}

// watch ends the context in time, whatever the renewals wait for.
func (l *Lock) watch(closed <-chan struct{}) {
	for {
		select {
		case <-time.After(min(l.check(), checkEvery)):
			continue
		case <-closed:
			l.end(&Error{Op: opLock, Kind: ErrLockLost, Detail: "its client is closed or its node has stopped"})
		case <-l.ctx.Done():
		}
		return
	}
}

// check returns the time until the context must end, and ends it if there is none.
func (l *Lock) check() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	age := l.now().since(l.renewed)
	left := l.ttl - l.ttl/marginShare - age
	if left <= 0 {
		detail := fmt.Sprintf("it was not renewed for %v of its TTL of %v", age.Round(time.Millisecond), l.ttl)
		if l.failure != nil {
			detail += ": " + l.failure.Error()
		}
		l.end(&Error{Op: opLock, Kind: ErrLockLost, Detail: detail, Cause: l.failure})
	}
	return left
}

// lockContext is the context of a lock.
type lockContext struct {
	context.Context
	lock *Lock
}

// Err looks at the clocks itself, because after a pause of the process its caller may run before any timer.
func (c lockContext) Err() error {
	if c.Context.Err() == nil {
		c.lock.check()
	}
	return c.Context.Err()
}

// instant is a time by two clocks. The monotonic clock stands still while the machine is suspended, and the wall clock can
// be set back.
type instant struct{ monotonic, wall time.Time }

func readClocks() instant {
	now := time.Now()
	return instant{now, now.Round(0)}
}

// since returns the time since an earlier instant, by the clock that has advanced more.
func (i instant) since(earlier instant) time.Duration {
	return max(i.monotonic.Sub(earlier.monotonic), i.wall.Sub(earlier.wall))
}
