//go:build long

package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	remote "github.com/dynamo-kv/dynamo/client"
)

const (
	lockCallers = 64
	// lockCount is large enough that each node is the first owner of some lock, and small enough that callers compete.
	lockCount = 16
	// lockPause is the longest time for which a caller holds a lock, or waits before its next try.
	lockPause = 20 * time.Millisecond
	// lockTurns is how often each lock must be taken to show that work goes on.
	lockTurns = 3
)

// lockers are callers that take and release locks through one client, and record what they learn.
type lockers struct {
	t      *testing.T
	nodes  []*process
	client *remote.Client
	start  time.Time
	stop   func() // waits for the callers

	mu    sync.Mutex
	tries [lockCount][]*lockTry // those that have ended; they do not change any more
}

// startLockers starts the callers, and waits until they work. dial may be nil.
func startLockers(t *testing.T, nodes []*process, dial func(context.Context, string) (net.Conn, error)) *lockers {
	t.Helper()
	cfg := remote.DefaultConfig()
	cfg.Timeout, cfg.Dial = requestTimeout, dial
	l := &lockers{t: t, nodes: nodes, start: time.Now()}
	until(t, "a client", func() (err error) {
		l.client, err = remote.New(t.Context(), []string{nodes[0].Addr}, cfg)
		return err
	})
	t.Cleanup(l.client.Close)
	ctx, cancel := context.WithCancel(t.Context())
	stop := repeat(t, lockCallers, 0, func(caller, n int) { l.step(ctx, caller, n) })
	l.stop = func() {
		cancel()
		stop()
	}
	l.awaitWork("all nodes work")
	return l
}

func (l *lockers) now() time.Duration { return time.Since(l.start) }

func (l *lockers) step(ctx context.Context, caller, n int) {
	lock := rand.N(lockCount)
	a := l.try(ctx, l.client.Guarded(fmt.Sprint("lock-", lock)), fmt.Sprintf("%d.%d", caller, n))
	l.mu.Lock()
	l.tries[lock] = append(l.tries[lock], a)
	l.mu.Unlock()
	time.Sleep(rand.N(lockPause)) // real time: the rate of the load
}

// try takes a lock, holds it for a moment and releases it. Some holders let it expire instead, as if they had crashed.
func (l *lockers) try(ctx context.Context, lock *remote.Guarded, name string) *lockTry {
	a := &lockTry{name: name}
	a.take = l.call(func() (err error) {
		a.token, err = lock.Put(ctx, []byte(name), remote.IfMissing(), remote.WithTTL(lockTTL))
		return err
	})
	if a.take.result != writeWon {
		if a.take.result != writeLost || rand.N(8) == 0 {
			if v, err := lock.Get(ctx); err == nil {
				a.holder, a.token = string(v.Data), v.Version
			}
		}
		return a
	}
	a.holder = name
	if rand.N(50) != 0 {
		time.Sleep(rand.N(lockPause)) // real time: how long the lock is held
		a.release = l.call(func() error {
			_, err := lock.Delete(ctx, remote.IfVersion(a.token))
			return err
		})
	}
	return a
}

// call runs a conditional write. It fails the test with an error that faults do not explain.
func (l *lockers) call(write func() error) lockCall {
	start := l.now()
	err := write()
	c := lockCall{start: start, end: l.now(), result: writeUnknown}
	e, ok := errors.AsType[*remote.Error](err)
	switch {
	case err == nil:
		c.result = writeWon
	case errors.Is(err, remote.ErrConditionFailed):
		c.result = writeLost
	case !ok || !remote.IsTemporary(err) && !errors.Is(err, context.Canceled):
		l.t.Errorf("a write has failed: %v", err)
	case e.Outcome == remote.NotWritten:
		c.result, c.failure = writeRefused, e.Kind
	default:
		c.failure = e.Kind
	}
	return c
}

// triesOf returns the tries for a lock that have begun at or after a time, and have ended.
func (l *lockers) triesOf(lock int, from time.Duration) []*lockTry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.tries[lock]), func(a *lockTry) bool { return a.take.start < from })
}

// triesSince is triesOf for all locks.
func (l *lockers) triesSince(from time.Duration) (tries []*lockTry) {
	for lock := range lockCount {
		tries = append(tries, l.triesOf(lock, from)...)
	}
	return tries
}

// awaitWork waits until each lock has been taken and released lockTurns times, by tries that begin after this call.
func (l *lockers) awaitWork(state string) {
	l.t.Helper()
	from := l.now()
	for lock := range lockCount {
		until(l.t, fmt.Sprintf("holders of lock-%d (%s)", lock, state), func() error {
			tries, turns := l.triesOf(lock, from), 0
			for _, a := range tries {
				if a.release.result == writeWon {
					turns++
				}
			}
			return unless(turns >= lockTurns || l.t.Failed(), "%s", countResults(tries))
		})
	}
	l.t.Logf("%s: each lock had %d holders after %v; %s", state, lockTurns, (l.now() - from).Round(time.Millisecond), countResults(l.triesSince(from)))
}

// awaitRecovery waits until the cluster is whole again after a fault, and the callers work.
func (l *lockers) awaitRecovery() {
	l.t.Helper()
	awaitSettled(l.nodes)
	l.awaitWork("the fault has ended")
}

// surviveKill kills a node until the callers have worked without it.
func (l *lockers) surviveKill(p *process) {
	l.t.Helper()
	p.kill()
	l.awaitWork(p.ID + " is killed")
	p.restart()
	l.awaitRecovery()
}

// survivePause suspends a node until the callers have worked without it. Then it gets the writes that have waited for it.
func (l *lockers) survivePause(p *process) {
	l.t.Helper()
	suspendAll(l.t, []*process{p})
	l.awaitWork(p.ID + " is paused")
	resumeAll(l.t, []*process{p})
	l.awaitRecovery()
}

// check stops the callers, and checks the history of each lock.
func (l *lockers) check() {
	l.t.Helper()
	l.stop()
	for lock := range lockCount {
		if err := checkLock(l.triesOf(lock, 0)); err != nil {
			l.t.Errorf("lock-%d: %v", lock, err)
		}
	}
	l.t.Log("in all:", countResults(l.triesSince(0)))
}

// TestLocksSurviveKillAndPause lets callers take and release locks while one of three nodes is killed, and then another one
// is paused, so that the restarted one must vote. No lock may have two holders.
func TestLocksSurviveKillAndPause(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	l := startLockers(t, nodes, nil)
	l.surviveKill(nodes[0])
	l.survivePause(nodes[1])
	l.check()
}
