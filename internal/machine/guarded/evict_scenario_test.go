package guarded

import (
	"cmp"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const (
	testCache = 2
	// soonErased is when the tombstone of a cache is gone, if the sweeper runs often.
	soonErased = core.MinCacheTombstoneAge + keepMargin + keystate.DueStep + 2*shortDuePause
)

// newCache returns a cluster of a, b and c whose requests go to a database with a limit.
func newCache(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, "abc")
	c.database = testCache
	c.restartWithLimit("abc", 1<<20)
	c.run("abc", time.Second)
	return c
}

func (c *cluster) restartWithLimit(nodes string, limit uint64) {
	c.limits[testCache] = limit
	for _, name := range each(nodes) {
		c.restart(name)
	}
}

// setTarget does what Control does when the cache is too large.
func (c *cluster) setTarget(name id.Node, bytes uint64, delay time.Duration) {
	c.nodes[name].SetCacheTargets([]core.CacheTarget{{Database: testCache, Bytes: []uint64{bytes}, Delay: delay}})
}

// sweepOften does what Control does when the cache has many tombstones.
func (c *cluster) sweepOften() {
	for _, name := range each("abc") {
		c.nodes[name].SetCacheTargets([]core.CacheTarget{{Database: testCache, SweepsOften: true}})
	}
}

// evictOnce lets the first of some nodes try one eviction. The others never hear of it.
func (c *cluster) evictOnce(nodes string) {
	name := id.Node(nodes[:1])
	c.setTarget(name, c.usage(name).Bytes-1, 0)
	c.step(name, c.nodes[name].Tick)
	c.nodes[name].SetCacheTargets(nil)
	c.Deliver(among(nodes))
	c.run(nodes, 200*time.Millisecond)
	c.Queue = nil
}

func (c *cluster) usage(name id.Node) core.CacheUsage {
	return c.nodes[name].cacheIndex.usage[testCache]
}

func cacheEvictsNewer(t *testing.T) string {
	c := newCache(t)
	c.set("abc", value("old"))
	c.set("bc", value("new"))
	c.evictOnce("ab")
	return c.mustRead("bc", "new")
}

func cacheEvictsLocally(t *testing.T) string {
	c := newCache(t)
	c.set("abc", value("old"))
	c.set("ab", value("new"))
	c.evictOnce("ab")
	return c.mustRead("ca", missing)
}

// The eviction of x must wait for the transaction, which here is aborted and leaves x as it was. Node b has missed the hold.
func cacheEvictsHeld(t *testing.T) string {
	c := newCache(t)
	c.at("x").set("abc", value("1"))
	c.begin(incrementBoth).before(clientop.HoldStep).send(0)
	c.Deliver(among("ac"))
	c.Queue = nil
	c.evictOnce("bac")
	return c.mustHave("1", missing)
}

// x is evicted after a transaction has read it, and a client sees that. The transaction must start again.
func cacheKeepsStamp(t *testing.T) string {
	c := newCache(t)
	c.at("x").set("abc", value("7"))
	slow := c.begin(incrementBoth).before(clientop.HoldStep)
	c.evictOnce("bac")
	evicted := c.at("x").mustRead("abc", missing)
	slow.finish()
	return cmp.Or(evicted, c.mustHave("1", "1"))
}

// Node c has missed the delete of y, so its cache looks too large.
func cacheEvictsBehind(t *testing.T) string {
	c := newCache(t)
	c.at("x").set("abc", value("1"))
	c.at("y").set("abc", value("1"))
	c.at("y").set("ab", clientop.GuardedValue{})
	c.compare = time.Minute
	c.restart("c")
	c.setTarget("c", c.usage("a").Bytes, 0)
	c.run("abc", 10*time.Second)
	kept := c.mustHave("1", missing)
	c.setTarget("c", 0, 0)
	c.run("abc", time.Second)
	return cmp.Or(kept, c.mustHave(missing, missing))
}

// A create with a long timeout is decided, but its answer is lost. The key is deleted, and then the request asks the next owner.
func cacheForgetsOutcome(t *testing.T) string {
	c := newCache(t)
	c.sweepOften()
	c.judge("d", "abc", core.Alive)
	create := &clientop.Request{
		Op: clientop.OpGuardedWrite, To: new(reply), Key: kvstore.NewKey(c.key), Arrived: c.Now, Deadline: c.Now + id.MaxMessageAge,
		Guarded: &clientop.Guarded{Database: testCache, Write: clientop.GuardedWrite{If: clientop.IfMissing, Value: value("x")}},
	}
	c.step("d", func(now core.Now, out *core.Out) { c.nodes["d"].Submit(now, create, out) })
	c.Deliver(func(e *core.Envelope) bool {
		answer, ok := e.Msg.(*core.Proposed)
		return !ok || answer.Code != contract.CodeOK
	})
	c.Queue = nil
	created := c.mustRead("abc", "x")
	c.set("abc", clientop.GuardedValue{})
	c.run("abc", soonErased)
	c.run("abcd", time.Second)
	return cmp.Or(created, c.mustRead("abc", missing))
}

// As in missingWithoutStamp, but the transaction is so slow that the owners erase each key before its next read.
func cacheChecksLate(t *testing.T) string {
	c := newCache(t)
	c.sweepOften()
	c.at("y").set("abc", value("token"))
	move := func(from, to string) {
		c.at(to).set("abc", value("token"))
		c.at(from).set("abc", clientop.GuardedValue{})
		c.run("abc", soonErased)
	}
	reader := c.begin(countBoth)
	x := reader.do(0)
	move("y", "x")
	reader.answer(x, reader.do(1))
	y := reader.do(1)
	move("x", "y")
	reader.answer(reader.do(0), y)
	if r := reader.finish(); r.Code == contract.CodeOK && r.Reply.Number == 0 {
		return "a transaction finds no token"
	}
	return ""
}

// The last key was written when a read aborts the transaction. It is deleted and erased before the commit arrives.
func cacheAbortErased(t *testing.T) string {
	c := newCache(t)
	c.sweepOften()
	slow := c.begin(incrementBoth).before(clientop.CommitStep)
	c.at("y").set("abc", value("7"))
	early := c.mustHave(missing, "7")
	c.at("y").set("abc", clientop.GuardedValue{})
	c.run("abc", soonErased)
	if r := slow.do(0); r.Code == contract.CodeOK {
		return "the aborted transaction commits"
	}
	return early
}
