package sim

import (
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/remoteclock"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// lockers is the number of clients that compete for the lock.
const lockers = 3

// locker is a client that takes a lock, renews it, and releases it or dies. Like store.Lock, it believes that it holds the
// lock from an answer until the TTL is over, counted from when it has sent the request. Its clock is slower than those
// of the nodes, by all the drift that they allow for.
type locker struct {
	name      int
	rng       *rand.Rand
	busyUntil time.Duration
	working   bool
}

// holder is the client that has last believed that it holds a lock.
type holder struct {
	locker   *locker
	token    uint64
	until    time.Duration
	released bool
}

func (g *guardedRun) addLockers() {
	for i := range lockers {
		g.lockers = append(g.lockers, &locker{name: i, rng: core.Stream(g.w.plan.Seed, "sim/locker/"+strconv.Itoa(i))})
	}
}

func (g *guardedRun) startLockers(b Burst) {
	for _, l := range g.lockers {
		if l.busyUntil = max(l.busyUntil, g.w.now+b.For); !l.working {
			l.working = true
			g.tryLater(l)
		}
	}
}

// tryLater has a client ask for the lock after a pause, unless its burst is over.
func (g *guardedRun) tryLater(l *locker) {
	w := g.w
	w.queue.push(w.now+drawTime(l.rng, pick(l.rng, 50*time.Millisecond, time.Second)), func() {
		if l.working = w.now < l.busyUntil && !w.healing; l.working {
			ttl := pick(l.rng, 100*time.Millisecond, time.Second, 8*time.Second)
			g.hold(l, g.lock, ttl, clientop.GuardedWrite{If: clientop.IfMissing})
		}
	})
}

// hold takes or renews the lock.
func (g *guardedRun) hold(l *locker, k *guardedKey, ttl time.Duration, write clientop.GuardedWrite) {
	w := g.w
	write.Value = g.newValue()
	write.Value.TTL = ttl
	call := &guardedCall{key: k, op: clientop.OpGuardedWrite, write: write, lifetime: ttl}
	call.then = func(r clientop.Result) {
		if r.Code != contract.CodeOK || w.now >= call.began+ttl || k.retiredAt != 0 {
			g.tryLater(l)
			return
		}
		g.believe(l, k, call, r.Guarded.Version)
		next := clientop.GuardedWrite{If: clientop.IfVersion, Version: r.Guarded.Version}
		w.queue.push(w.now+drawTime(l.rng, ttl/2), func() {
			switch n := l.rng.IntN(4); {
			case n == 0 || w.healing: // it dies
				g.tryLater(l)
			case n == 1:
				g.release(l, k, next)
			default:
				g.hold(l, k, ttl, next)
			}
		})
	}
	g.begin(call, w.load.chooseNode(&client{rng: l.rng}), defaultRequest)
}

// believe notes that a client believes that it holds a lock. No other one may believe so, and the tokens must grow.
func (g *guardedRun) believe(l *locker, k *guardedKey, call *guardedCall, token uint64) {
	w, before := g.w, k.holder
	switch {
	case before.locker != l && w.now < before.until:
		w.fail("two holders", "client %d gets %v, which client %d holds for another %v", l.name, k.key(), before.locker.name, before.until-w.now)
	case token <= before.token:
		w.fail("two holders", "client %d gets %v with the token %d, after %d", l.name, k.key(), token, before.token)
	case call.write.If == clientop.IfVersion:
		g.stats.Renewals++
	case before.locker != nil && !before.released:
		g.stats.Expired++
		fallthrough
	default:
		g.stats.Locks++
	}
	k.holder = holder{locker: l, token: token, until: call.began + call.lifetime + call.lifetime/remoteclock.Drift}
}

func (g *guardedRun) release(l *locker, k *guardedKey, write clientop.GuardedWrite) {
	if k.holder.locker == l {
		k.holder.until, k.holder.released = g.w.now, true
	}
	call := &guardedCall{key: k, op: clientop.OpGuardedWrite, write: write, then: func(clientop.Result) { g.tryLater(l) }}
	g.begin(call, g.w.load.chooseNode(&client{rng: l.rng}), defaultRequest)
}
