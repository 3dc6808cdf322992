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

const (
	// countedDatabase has only the keys of the counter.
	countedDatabase = 9
	// The counter writes countedKeys at a time, and up to maxCountedKeys in a run.
	countedKeys    = 6
	maxCountedKeys = 24
)

// WithCounts adds a client that counts guarded keys, as DBSIZE does, if the plan has guarded keys. It returns the plan.
func (p *Plan) WithCounts() *Plan {
	if p.Guarded != nil {
		p.Guarded.Counts = true
	}
	return p
}

// counter is a client that creates, deletes and counts the keys of its own database. It has one request at a time, so it knows what
// each count must be.
type counter struct {
	g         *guardedRun
	rng       *rand.Rand
	busyUntil time.Duration
	working   bool
	keys      []*guardedKey // all so far
	exists    map[*guardedKey]bool
	unknown   map[*guardedKey]bool // a write has failed, and may still take effect
}

func newCounter(g *guardedRun) *counter {
	return &counter{g: g, rng: core.Stream(g.w.plan.Seed, "sim/guarded/counter"), exists: map[*guardedKey]bool{}, unknown: map[*guardedKey]bool{}}
}

func (c *counter) startBurst(b Burst) {
	w := c.g.w
	c.busyUntil = max(c.busyUntil, w.now+b.For)
	if w.plan.Guarded.Counts && !c.working {
		c.working = true
		w.queue.push(w.now, c.work)
	}
}

// isUnknown reports whether a count may include a key or not.
func (c *counter) isUnknown(k *guardedKey) bool { return c.unknown[k] || k.retiredAt != 0 }

// work begins the next request, unless the burst is over.
func (c *counter) work() {
	g, w := c.g, c.g.w
	known := slices.DeleteFunc(slices.Clone(c.keys), c.isUnknown)
	if len(known) < countedKeys && len(c.keys) < maxCountedKeys {
		k := &guardedKey{name: kvstore.NewKey(fmt.Sprint("counted", len(c.keys))), database: countedDatabase}
		c.keys = append(c.keys, k)
		known = append(known, k)
	}
	c.working = w.now < c.busyUntil && !w.healing && len(known) > 0
	if !c.working {
		return
	}
	call := &guardedCall{key: pick(c.rng, known...), op: clientop.OpGuardedWrite}
	switch c.rng.IntN(4) {
	case 0:
		call.write.Value = g.newValue()
	case 1: // a delete
	default:
		call.op = clientop.OpGuardedList
		call.mayCount = true
	}
	call.then = func(r clientop.Result) {
		c.noteResult(call, &r)
		w.queue.push(w.now+drawTime(c.rng, pick(c.rng, 4*time.Millisecond, time.Second)), c.work)
	}
	g.begin(call, w.load.chooseNode(&client{rng: c.rng}), defaultRequest)
}

func (c *counter) noteResult(call *guardedCall, r *clientop.Result) {
	switch {
	case call.op == clientop.OpGuardedList:
		if page := r.GuardedPage; page != nil && page.Counted {
			c.checkCount(call, page.Keys)
		}
	case r.Outcome == clientop.Written:
		c.exists[call.key] = call.write.Value.Exists()
	case r.Outcome == clientop.Unknown || call.duplicated:
		c.unknown[call.key] = true
	}
}

// checkCount checks the count of the partition of a call's key.
func (c *counter) checkCount(call *guardedCall, count uint64) {
	guard := c.g.disks.latest
	partition := guard.At(call.key.name.Position())
	var least, most uint64
	for _, k := range c.keys {
		switch {
		case guard.At(k.name.Position()) != partition:
		case c.isUnknown(k):
			most++
		case c.exists[k]:
			least++
			most++
		}
	}
	c.g.stats.Counts++
	if count < least || count > most {
		c.g.w.fail("count", "%v counts %d keys in partition %d, which has between %d and %d", call.node.id, count, partition, least, most)
	}
}
