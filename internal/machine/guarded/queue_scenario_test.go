package guarded

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// queueScenarios play the failures in the section of README.md on listeners and settlements.
func queueScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "listen-never-told", Bug: "listen-never-told", Run: listenNeverTold},
		{Name: "listen-misses-earlier-write", Bug: "listen-misses-earlier-write", Run: listenMissesEarlierWrite},
		{Name: "listen-keeps-old-owners", Bug: "listen-keeps-old-owners", Run: listenKeepsOldOwners},
		{Name: "settle-with-new-serial", Bug: "settle-with-new-serial", Run: settleWithNewSerial},
		{Name: "settle-after-outcome-dropped", Bug: "settle-after-outcome-dropped", Run: settleAfterOutcomeDropped},
		{Name: "settle-after-cache-forgets", Bug: "settle-after-cache-forgets", Run: settleAfterCacheForgets},
	}
}

// listenAtD lets d, which is no owner, wait for the key to exist.
func (c *cluster) listenAtD() *reply {
	r := c.submit("d", &clientop.Request{Op: clientop.OpGuardedListen, Guarded: &clientop.Guarded{Listening: &clientop.Listening{}}})
	c.Deliver(among("abcd"))
	return r
}

func (c *cluster) mustBeWoken(listening *reply) string {
	if c.run("abcd", time.Millisecond); !listening.won() {
		return "the listener is not woken"
	}
	return ""
}

func listenNeverTold(t *testing.T) string {
	c := newCluster(t, "abc")
	listening := c.listenAtD()
	if c.run("abcd", 10*time.Millisecond); listening.Code != 0 {
		t.Fatalf("without a write, the request has ended with %v", listening.Code)
	}
	c.create("a", "x")
	return c.mustBeWoken(listening)
}

// The write comes between the read of the blocked client and the arrival of its question.
func listenMissesEarlierWrite(t *testing.T) string {
	c := newCluster(t, "abc")
	c.set("abc", value("x"))
	return c.mustBeWoken(c.listenAtD())
}

func listenKeepsOldOwners(t *testing.T) string {
	c := newCluster(t, "abc")
	listening := c.listenAtD()
	c.change("abcde", "abe")
	if c.run("d", time.Millisecond); listening.Code == 0 {
		return "the node does not ask the new owner"
	}
	return ""
}

// createUnanswered creates the key through d, which gets no answer. It returns the result of the write.
func (c *cluster) createUnanswered() *reply {
	c.t.Helper()
	c.judge("d", "abc", core.Alive)
	create := clientop.GuardedWrite{If: clientop.IfMissing, Value: value("x")}
	r := c.submit("d", &clientop.Request{Op: clientop.OpGuardedWrite, Guarded: &clientop.Guarded{Write: create, SettleFor: id.MaxMessageAge}})
	c.Deliver(func(e *core.Envelope) bool {
		answer, ok := e.Msg.(*core.Proposed)
		return !ok || answer.Code != contract.CodeOK
	})
	c.awaitError("d", r)
	c.Queue = slices.DeleteFunc(c.Queue, func(e core.Envelope) bool {
		_, isWrite := e.Msg.(*core.Propose)
		_, isAnswer := e.Msg.(*core.Proposed)
		return isWrite || isAnswer
	})
	c.read("dabc") // d hears from the owners again
	c.run("abcd", time.Second)
	return r
}

// mustSettle returns a failure unless d learns that a write has taken effect.
func (c *cluster) mustSettle(write *reply) string {
	settled := c.submit("d", clientop.Settlement(c.database, kvstore.NewKey(c.key), write.Unsettled))
	if c.run("abcd", 3*time.Second); !settled.won() {
		return fmt.Sprintf("the write has taken effect, but its settlement ends with %v", settled.Code)
	}
	return ""
}

func settleWithNewSerial(t *testing.T) string {
	c := newCluster(t, "abc")
	write := c.createUnanswered()
	return cmp.Or(c.mustRead("abc", "x"), c.mustSettle(write))
}

// A later write of the same node tells the owners which of its serials are still open.
func settleAfterOutcomeDropped(t *testing.T) string {
	c := newCluster(t, "abc")
	write := c.createUnanswered()
	c.set("dabc", value("y"))
	return c.mustSettle(write)
}

func settleAfterCacheForgets(t *testing.T) string {
	c := newCache(t)
	c.sweepOften()
	write := c.createUnanswered()
	c.set("abc", clientop.GuardedValue{})
	c.run("abc", soonErased)
	return c.mustSettle(write)
}
