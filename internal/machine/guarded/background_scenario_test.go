package guarded

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// proposeInBackground begins a round for the present key, as catch-up and the sweeper do.
func (c *cluster) proposeInBackground(name id.Node) {
	c.step(name, func(now core.Now, out *core.Out) {
		p := &proposal{
			Propose:  &core.Propose{Key: kvstore.NewGuardedKey(c.database, kvstore.NewKey(c.key))},
			deadline: now.Mono + peercall.AnswerTime,
			done:     func(core.Now, *clientop.GuardedValue) {},
		}
		c.nodes[name].propose(now, p, out)
	})
}

// loseRound lets the other owners promise a higher ballot to node e before a proposer's question arrives. It returns the pause that
// the proposer then makes, after it has let that pass.
func (c *cluster) loseRound(proposer id.Node) (pause time.Duration) {
	m, key := c.nodes[proposer], kvstore.NewGuardedKey(c.database, kvstore.NewKey(c.key))
	r := m.rounds[string(key.Data())]
	if r == nil {
		c.run(string(proposer), time.Second) // only the request's own timer is left
		return 0
	}
	question := c.Queue
	c.Queue = nil
	c.step("e", func(now core.Now, out *core.Out) {
		higher := &core.Prepare{Guard: c.guard.Name, Key: key, First: r.last + 1, Last: r.last + 1}
		for _, owner := range each("abc") {
			c.nodes["e"].send(1, owner, 0, now.Mono+time.Second, higher, out)
		}
	})
	c.Deliver(func(e *core.Envelope) bool { return e.From == "e" })
	c.Queue = question
	lost := r.id
	c.Deliver(func(e *core.Envelope) bool { return e.Req == lost })
	if r.step == pausing && r.id != 0 {
		pause = r.due - c.Now
		c.Now = r.due
		c.step(proposer, m.Tick)
	}
	return pause
}

// A transaction has left a hold on the only key of a cache, and all owners want to evict that key.
func cacheRetriesHeld(t *testing.T) string {
	c := newCache(t)
	c.at("x").set("abc", value("1"))
	c.begin(incrementBoth).before(clientop.CommitStep)
	for _, name := range each("abc") {
		c.setTarget(name, 0, 0)
	}
	before := c.sent
	c.run("abc", oldHold)
	if n := c.sent - before; n > 0 {
		return fmt.Sprintf("the owners send %d messages for a held key", n)
	}
	c.run("abc", 2*sweepPause)
	if keys := c.usage("a").Keys; keys > 0 {
		return "the key is not evicted after the sweeper's pass"
	}
	return ""
}

// The disk of b is too full for the newer value of its only key. So each eviction finds another version than b has.
func cacheRetriesAtOnce(t *testing.T) string {
	c := newCache(t)
	c.set("abc", value("old"))
	c.set("ac", value("new and larger"))
	c.nodes["b"].full = true
	c.setTarget("b", 0, 0)
	c.run("abc", time.Minute)
	if n := c.nodes["b"].counters.Rounds; n == 0 || n > 30 {
		return fmt.Sprintf("b runs %d rounds in a minute", n)
	}
	return ""
}

// Background rounds accept an abandoned hold again and again. The sweeper must still find it old.
func holdAgeAnew(t *testing.T) string {
	c := newCluster(t, "abc")
	c.begin(incrementBoth).before(clientop.CommitStep)
	for end := c.Now + 2*sweepPause; c.Now < end; c.run("abc", oldHold/2) {
		c.at("x").proposeInBackground("b")
	}
	if c.stored("a", "x").Hold != nil {
		return "the key is still held"
	}
	return ""
}

// A transaction has left its receipt on a key that clients keep writing, and the first owner is dead.
func turnOfDeadOwner(t *testing.T) string {
	c := newCluster(t, "abc")
	c.begin(incrementBoth).before(clientop.DropReceiptStep)
	owners := slices.Clone(c.nodes["a"].ownersOf(0))
	others := string(owners[1] + owners[2])
	for _, name := range owners[1:] {
		c.judge(name, string(owners[0]), core.Dead)
	}
	for end := c.Now + 2*sweepTurn; c.Now < end; c.run(others, sweepTurn/4) {
		c.at("y").set(others, value("busy"))
	}
	if len(c.stored(owners[1], "y").Receipts) > 0 {
		return "the receipt is still there"
	}
	return ""
}

// A client's round outbids a background round twice. The background round must not try again.
func backgroundCompetes(t *testing.T) string {
	c := newCluster(t, "abc")
	c.set("abc", value("1"))
	c.proposeInBackground("b")
	c.loseRound("b")
	c.loseRound("b")
	if len(c.nodes["b"].rounds) > 0 {
		return "the background round goes on"
	}
	return ""
}

// The owners are 160 ms apart, so a round takes 320 ms. A proposer that keeps losing must leave the winner that much time.
func pauseBelowRound(t *testing.T) string {
	const trip = 160 * time.Millisecond
	c := newCluster(t, "abc")
	c.setView("b", func(v *core.View) {
		for i := range v.Peers {
			v.Peers[i].Trip = trip
		}
	})
	var longest time.Duration
	for range 4 {
		for r := c.write("b", clientop.GuardedWrite{Value: value("loser")}); r.Code == 0; {
			longest = max(longest, c.loseRound("b"))
		}
	}
	if longest < 2*trip {
		return fmt.Sprintf("the longest pause is %v", longest)
	}
	return ""
}
