package guarded

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

func (c *cluster) want(x, y string) {
	c.t.Helper()
	if bad := c.mustHave(x, y); bad != "" {
		c.t.Error(bad)
	}
}

func (c *cluster) get() *reply {
	return c.submit("a", &clientop.Request{Op: clientop.OpGuardedGet, Guarded: &clientop.Guarded{}})
}

func TestRequestsWaitForAHold(t *testing.T) {
	c := newCluster(t, "abc")
	x := c.begin(incrementBoth).before(clientop.InstallStep)
	read, create := c.at("x").get(), c.create("a", "other")
	if c.run("abc", transactionPatience/2); read.Code != 0 || create.Code != 0 {
		t.Fatalf("a held key answers %v and %v", read.Code, create.Code)
	}
	rounds := c.nodes["a"].counters.Rounds
	x.step()
	if !read.won() || string(read.Guarded.Data) != "1" || create.Code != contract.CodeConditionFailed || c.nodes["a"].counters.Rounds != rounds+1 {
		t.Errorf("the round that ends the hold answers %+v and %+v", read, create)
	}
	if x.finish(); len(c.stored("a", "y").Receipts) > 0 {
		t.Error("the receipt stays")
	}
}

// The node of a transaction stops before each of its steps. Then only the sweeper works, or only a list, or the owners change.
func TestAbandonedTransaction(t *testing.T) {
	for kind, want := range map[clientop.StepKind]string{clientop.CommitStep: missing, clientop.InstallStep: "1", clientop.DropReceiptStep: "1"} {
		abandon := func() *cluster {
			c := newCluster(t, "abc")
			c.begin(incrementBoth).before(kind)
			c.restart("a")
			return c
		}
		c := abandon()
		c.run("abc", 2*sweepPause)
		if c.stored("b", "x").Hold != nil || len(c.stored("b", "y").Receipts) > 0 {
			t.Errorf("step %d: the sweeper leaves a hold or a receipt", kind)
		}
		c.want(want, want)

		c = abandon()
		list := c.await(c.submit("a", &clientop.Request{Op: clientop.OpGuardedList, Guarded: &clientop.Guarded{}, List: &clientop.ListOptions{}}))
		if keys := map[string]int{missing: 0, "1": 2}[want]; !list.won() || len(list.GuardedPage.Items) != keys {
			t.Errorf("step %d: a list has %v, %+v; want %d keys", kind, list.Code, list.GuardedPage, keys)
		}

		c = abandon()
		c.move("cde", names)
		if bad := c.at("x").mustRead("de", want); bad != "" {
			t.Errorf("step %d: %s", kind, bad)
		}
	}
}

// A transaction has committed, but its last key does not answer the node that wants to end its hold.
func TestHoldOutlastsAFailedDecision(t *testing.T) {
	c := newCluster(t, "abc")
	c.begin(incrementBoth).before(clientop.InstallStep)
	a := c.nodes["a"]
	var code contract.Code
	c.step("a", func(now core.Now, out *core.Out) {
		key := kvstore.NewGuardedKey(1, kvstore.NewKey("x"))
		a.endHold(now, key, c.stored("a", "x").Hold, out, func(_ core.Now, answer *core.Proposed, _ *core.Out) { code = answer.Code })
	})
	c.Queue = nil
	c.run("abc", peercall.AnswerTime+time.Second)
	if code != contract.CodeTimeout {
		t.Errorf("the attempt to end the hold has the code %v", code)
	}
	c.want("1", "1")
}

// A copy of a step of the first transaction arrives while the second one holds the key.
func TestLateStepLeavesAnotherHold(t *testing.T) {
	for _, kind := range []clientop.StepKind{clientop.InstallStep, clientop.ReleaseStep} {
		c := newCluster(t, "abc")
		first := c.begin(incrementBoth).before(clientop.InstallStep)
		late := &clientop.GuardedStep{Kind: kind, ID: c.stored("a", "x").Hold.ID}
		first.finish()
		second := c.begin(incrementBoth).before(clientop.CommitStep)
		c.await(c.at("x").submit("a", &clientop.Request{Op: clientop.OpGuardedWrite, Guarded: &clientop.Guarded{Step: late}}))
		if c.stored("a", "x").Hold == nil {
			t.Errorf("step %d has ended the hold of another transaction", kind)
		}
		second.finish()
		c.want("2", "2")
	}
}

func TestLockOutlastsTransactions(t *testing.T) {
	c := newCluster(t, "abc")
	lock := value("1")
	lock.TTL, lock.Expires = time.Minute, int64(time.Minute)
	version := c.at("x").set("abc", lock)
	c.begin(copyXToY).finish()
	c.begin(incrementBoth).before(clientop.CommitStep)
	got := c.await(c.at("x").get()).Guarded
	if got.Version != version || got.Left > lock.TTL-time.Second-transactionPatience || got.Left < lock.TTL-2*time.Second {
		t.Errorf("after a transaction that reads it and an aborted one, the lock of version %d is %+v", version, got)
	}
}

// Plain writes of both keys arrive before each step of a transaction.
func TestTransactionWinsAtBusyKeys(t *testing.T) {
	for _, source := range []string{incrementBoth, countBoth} {
		c := newCluster(t, "abc")
		x := c.begin(source)
		var writes []*reply
		for steps := 0; len(x.pending) > 0 && steps < 10; steps++ {
			w := clientop.GuardedWrite{Value: value("5")}
			writes = append(writes, c.at("x").write("a", w), c.at("y").write("a", w))
			c.Deliver(among("abc"))
			x.step()
		}
		if x.result.Code != contract.CodeOK || slices.ContainsFunc(writes, func(r *reply) bool { return !r.won() }) {
			t.Errorf("%s ends with %v, or a write still waits", source, x.result.Code)
		}
	}
}

// deliverAny delivers one message at random, and lets a moment pass at node a.
func (c *cluster) deliverAny(rng *rand.Rand) {
	c.Now += 10 * time.Microsecond
	if len(c.Queue) > 0 {
		i := rng.IntN(len(c.Queue))
		e := c.Queue[i]
		c.Queue = slices.Delete(c.Queue, i, i+1)
		c.receive(&e)
	}
	if a := c.nodes["a"]; a.Next() <= c.Now {
		c.step("a", a.Tick)
	}
}

// Nine clients use the three pairs of three keys. Each hold makes others lose, even if its own attempt then fails.
func TestOverlappingTransactionsTakeTurns(t *testing.T) {
	type client struct {
		*transaction
		replies []*reply
		begun   int
	}
	c, rng := newCluster(t, "abc"), rand.New(rand.NewPCG(1, 2))
	var clients [9]client
	for end := c.Now + 100*time.Millisecond; c.Now < end; c.deliverAny(rng) {
		for i := range clients {
			switch x, pair := &clients[i], []string{"xy", "yz", "xz"}[i%3]; {
			case x.transaction == nil || len(x.pending) == 0:
				x.transaction = c.beginWith(incrementAll, pair[:1], pair[1:])
				x.begun++
			case len(x.replies) < len(x.pending):
				x.replies = append(x.replies, x.send(len(x.replies)))
			case !slices.ContainsFunc(x.replies, func(r *reply) bool { return r.Code == 0 }):
				var results []clientop.Result
				for _, r := range x.replies {
					results = append(results, clientop.Result(*r))
				}
				x.replies = nil
				x.answer(results...)
			}
		}
	}
	for i, x := range clients {
		if x.begun < 10 {
			t.Errorf("client %d has begun only %d transactions", i, x.begun)
		}
	}
}

func TestUnusedReservationEnds(t *testing.T) {
	c := newCluster(t, "abc")
	c.await(c.submit("a", &clientop.Request{Op: clientop.OpGuardedGet, Guarded: &clientop.Guarded{Step: &clientop.GuardedStep{ID: 1, Losses: 1}}}))
	began := c.Now
	if r := c.await(c.create("a", "x")); !r.won() || c.Now-began < transactionPatience || c.Now-began > transactionPatience+2*maxHold {
		t.Errorf("a write ends with %v after %v", r.Code, c.Now-began)
	}
	if c.run("abc", 2*rememberBlocked); len(c.nodes["a"].blocked) > 0 {
		t.Error("the proposer remembers the key")
	}
}

func TestFullOwnersEndHolds(t *testing.T) {
	for kind, want := range map[clientop.StepKind]string{clientop.CommitStep: missing, clientop.InstallStep: "1"} {
		c := newCluster(t, "abc")
		c.begin(incrementBoth).before(kind)
		for _, n := range c.nodes {
			n.full = true
		}
		c.want(want, want)
		if r := c.begin(incrementBoth).finish(); r.Code != contract.CodeStorageFull || r.Outcome != clientop.NotWritten {
			t.Errorf("a further transaction ends with %v, %v", r.Code, r.Outcome)
		}
		c.want(want, want)
	}
}

func TestReceiptsAreLimited(t *testing.T) {
	c := newCluster(t, "abc")
	const keys = 127
	for i, size := range []int{2048, 2048, 8} { // the first two fill the state
		step := &clientop.GuardedStep{Kind: clientop.CommitStep, ID: uint64(i), Held: slices.Repeat([]kvstore.Key{kvstore.NewKey(strings.Repeat("k", size))}, keys)}
		step.Stamp = c.await(c.at("y").submit("a", &clientop.Request{Op: clientop.OpGuardedGet, Guarded: &clientop.Guarded{Step: &clientop.GuardedStep{}}})).Guarded.Stamp
		if r := c.await(c.submit("a", &clientop.Request{Op: clientop.OpGuardedWrite, Guarded: &clientop.Guarded{Step: step}})); r.won() != (i < 2) {
			t.Fatalf("commit %d ends with %v", i, r.Code)
		}
	}
	if r := c.begin(incrementBoth).finish(); r.Code != contract.CodeOverloaded || r.Outcome != clientop.NotWritten || c.stored("a", "x").Hold != nil {
		t.Errorf("a transaction ends with %v, %v, or leaves its hold", r.Code, r.Outcome)
	}
}

// Plain writes store no stamps, and still change them.
func TestPlainWritesChangeTheStamp(t *testing.T) {
	c := newCluster(t, "abc")
	x := c.begin(incrementBoth).before(clientop.CommitStep)
	c.at("y").set("bac", value("1"))
	c.set("bac", clientop.GuardedValue{})
	if s := c.stored("b", "y"); s.Format() != keystate.FormatVersion {
		t.Errorf("the delete is stored as %+v", s)
	}
	if r := x.do(0); r.Code != contract.CodeConditionFailed {
		t.Errorf("the commit ends with %v", r.Code)
	}
}

func TestKeyKeepsTheHighestTime(t *testing.T) {
	const seconds = "redis.call('incr', 'x') redis.call('incr', 'y') return tonumber(redis.call('time')[1])"
	c := newCluster(t, "abc")
	ahead := value("1")
	ahead.Time = int64(9 * time.Second)
	c.at("y").set("abc", ahead)
	c.set("abc", value("2"))
	for _, deleted := range []string{"y", "x"} { // each key passes the time on to the other one
		if got := c.begin(seconds).finish().Reply.Number; got != 9 {
			t.Errorf("TIME is %d s; want 9", got)
		}
		c.at(deleted).set("abc", clientop.GuardedValue{})
	}
	c.at("y").set("abc", clientop.GuardedValue{})
	if got := c.begin(seconds).finish().Reply.Number; got != int64(c.Now/time.Second) {
		t.Errorf("TIME of missing keys is %d s at %v", got, c.Now)
	}
	c.run("abc", time.Second)
	c.setView("a", func(v *core.View) { v.Clock.State = core.ClockWrong })
	if with, without := c.begin(seconds).finish(), c.begin(incrementBoth).finish(); with.Code != contract.CodeWrongClock || without.Code != contract.CodeOK {
		t.Errorf("with a wrong clock, a script ends with %v if it calls TIME, and otherwise with %v", with.Code, without.Code)
	}
}
