package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// During the fault Disrupt, further clients use a few guarded keys through all nodes, with short pauses and timeouts. Each fault has
// new keys, so that it meets other owners, and the histories stay short.

const (
	// hotClients is the number of clients of each kind.
	hotClients = 2

	// readsAfterError is for how long a careful client only reads. An incident and a restart are over by then.
	readsAfterError = 1500 * time.Millisecond
)

// hotClient has one request at a time for its key.
type hotClient struct {
	rng   *rand.Rand
	until time.Duration
	key   *guardedKey
	seen  clientop.GuardedValue // the latest one
	draw  func(*rand.Rand, *guardedKey, clientop.GuardedValue) *guardedCall
}

// beginDisruption begins a fault of the kind Disrupt, and starts its clients.
func (g *guardedRun) beginDisruption(fault int) {
	g.disruptor.begin(fault)
	f := &g.w.plan.Faults[fault]
	rng := core.Stream(g.w.plan.Seed, fmt.Sprint("sim/hot-keys/", f.Number))
	until := g.w.now + f.For

	register := g.newHotKey(rng.IntN(2) == 0)
	lease := g.newHotKey(true)
	for range hotClients {
		g.useHotKey(&hotClient{rng: rng, until: until, key: register, draw: g.drawCall})
		g.useHotKey(&hotClient{rng: rng, until: until, key: register, draw: newRead})
		g.useHotKey(&hotClient{rng: rng, until: until, key: lease, draw: g.drawLeaseCall})
		g.useHotKey(&hotClient{rng: rng, until: until, key: g.newHotKey(false), draw: g.drawCarefulCall})
	}
	g.redis.startHotClients(until)
}

func (g *guardedRun) newHotKey(expires bool) *guardedKey {
	k := &guardedKey{name: kvstore.NewKey(fmt.Sprint("hot", len(g.hot))), database: 1, expires: expires}
	g.hot = append(g.hot, k)
	return k
}

// useHotKey begins a client's next request after a pause, unless its time is over.
func (g *guardedRun) useHotKey(c *hotClient) {
	w, rng := g.w, c.rng
	w.queue.push(w.now+drawHotPause(rng), func() {
		if w.now >= c.until || w.healing {
			return
		}
		call := c.draw(rng, c.key, c.seen)
		call.then = func(r clientop.Result) {
			if r.Guarded != nil {
				c.seen = *r.Guarded
			}
			g.useHotKey(c)
		}
		// Most timeouts are below the peer timeout, so a short round may end without a usual one after it.
		timeout := 20*time.Millisecond + drawTime(rng, pick(rng, 250*time.Millisecond, 250*time.Millisecond, time.Second))
		g.begin(call, w.load.chooseNode(&client{rng: rng}), timeout)
	})
}

func newRead(_ *rand.Rand, k *guardedKey, _ clientop.GuardedValue) *guardedCall {
	return &guardedCall{key: k, op: clientop.OpGuardedGet}
}

func drawHotPause(rng *rand.Rand) time.Duration {
	return drawTime(rng, pick(rng, 4*time.Millisecond, 100*time.Millisecond))
}

// drawCarefulCall draws a request of a key's only client. It writes, but only reads and lists for a while after a write with an unknown outcome,
// because a further write would outbid that one.
func (g *guardedRun) drawCarefulCall(rng *rand.Rand, k *guardedKey, _ clientop.GuardedValue) *guardedCall {
	for _, c := range slices.Backward(k.calls) {
		if c.result.Outcome == clientop.Unknown && c.op == clientop.OpGuardedWrite && g.w.now < c.ended+readsAfterError {
			return &guardedCall{key: k, op: pick(rng, clientop.OpGuardedGet, clientop.OpGuardedGet, clientop.OpGuardedList)}
		}
	}
	return &guardedCall{key: k, op: clientop.OpGuardedWrite, write: clientop.GuardedWrite{Value: g.newValue()}}
}

// drawLeaseCall draws a request for a key whose values end only by their TTLs: a read of the time left, or a create.
func (g *guardedRun) drawLeaseCall(rng *rand.Rand, k *guardedKey, seen clientop.GuardedValue) *guardedCall {
	if rng.IntN(2) == 0 {
		return newRead(rng, k, seen)
	}
	value := g.newValue()
	value.TTL = pick(rng, time.Second, 3*time.Second)
	return &guardedCall{key: k, op: clientop.OpGuardedWrite, write: clientop.GuardedWrite{If: clientop.IfMissing, Value: value}, lifetime: value.TTL}
}
