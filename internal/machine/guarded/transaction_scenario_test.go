package guarded

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/redis/script"
)

// Scripts for the keys x and y. So x is held, and y is the last key.
const (
	incrementBoth = "redis.call('incr', 'x') return redis.call('incr', 'y')"
	copyXToY      = "local x = redis.call('get', 'x') if x then redis.call('set', 'y', x) return 1 end return 0"
	countBoth     = "return redis.call('exists', 'x', 'y')"
)

// transaction is a script that the shipped queue executes at node a, phase by phase. The queue's clock stands still, so that the
// script never times out.
type transaction struct {
	c         *cluster
	mono      time.Duration // of the queue
	scheduler *schedule.Scheduler
	attempts  []*schedule.Transaction // they run one after the other
	pending   []*clientop.Request
	result    schedule.Result // its code is 0 until the script has ended
}

func (c *cluster) begin(source string) *transaction { return c.beginWith(source, "x", "y") }

func (c *cluster) beginWith(source string, keys ...string) *transaction {
	x := c.newTransaction()
	x.add(source, keys...)
	x.next()
	return x
}

// newTransaction returns a transaction without a script.
func (c *cluster) newTransaction() *transaction {
	c.starts++
	limits := schedule.Limits{Timeout: time.Second, MaxBytes: 100, Agreed: func() core.Format { return c.format }}
	return &transaction{c: c, scheduler: schedule.NewScheduler(limits, rand.New(rand.NewPCG(c.starts, 0)))}
}

// add gives the scheduler a further script.
func (x *transaction) add(source string, names ...string) { x.addJob(x.newJob(source, names...)) }

func (x *transaction) addJob(j *schedule.Job) { x.attempts = append(x.attempts, x.scheduler.Add(j)...) }

func (x *transaction) newJob(source string, names ...string) *schedule.Job {
	s, line := script.NewEngine(exec.NewTable()).Load([]byte(source))
	if line != "" {
		x.c.t.Fatal(line)
	}
	var keys [][]byte
	for _, name := range names {
		keys = append(keys, []byte(name))
	}
	return &schedule.Job{Command: s.Command(script.Call{Keys: keys, ReadOnly: x.c.readOnly, Database: x.c.database}), Database: x.c.database, Done: func(r schedule.Result) { x.result = r }}
}

// next sets the pending requests.
func (x *transaction) next() {
	for len(x.attempts) > 0 {
		q := x.attempts[0]
		x.pending, _ = q.Next(x.clock)
		x.attempts = append(x.attempts, x.scheduler.Release(q)...)
		if len(x.pending) > 0 {
			return
		}
		x.attempts = x.attempts[1:]
	}
}

func (x *transaction) clock() core.Now { return core.Now{Mono: x.mono, Wall: x.c.Now} }

// at chooses the key of the next requests.
func (c *cluster) at(key string) *cluster {
	c.key = key
	return c
}

// await lets the owners work until a request has ended.
func (c *cluster) await(r *reply) *reply {
	for c.Deliver(among("abc")); r.Code == 0; {
		c.run("abc", 10*time.Millisecond)
	}
	return r
}

// send submits one of the pending requests.
func (x *transaction) send(i int) *reply {
	return x.c.at(x.pending[i].Key.String()).submit("a", x.pending[i])
}

// do executes one of the pending requests.
func (x *transaction) do(i int) clientop.Result { return clientop.Result(*x.c.await(x.send(i))) }

// answer gives the queue the results of the pending requests.
func (x *transaction) answer(results ...clientop.Result) {
	x.attempts[0].Finish(x.clock(), results)
	x.next()
}

// step executes the pending requests.
func (x *transaction) step() {
	var results []clientop.Result
	for i := range x.pending {
		results = append(results, x.do(i))
	}
	x.answer(results...)
}

// before runs the transaction until a kind of step is pending.
func (x *transaction) before(kind clientop.StepKind) *transaction {
	for !x.pending[0].Guarded.Step.Is(kind) {
		x.step()
	}
	return x
}

// finish runs the transaction to its end.
func (x *transaction) finish() schedule.Result {
	for len(x.pending) > 0 {
		x.step()
	}
	return x.result
}

func unknownOutcome() clientop.Result {
	return clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown}
}

// mustHave returns a failure unless the keys x and y have these values.
func (c *cluster) mustHave(x, y string) string {
	if gotX, gotY := c.at("x").read("abc"), c.at("y").read("abc"); gotX != x || gotY != y {
		return fmt.Sprintf("the keys have %s and %s instead of %s and %s", gotX, gotY, x, y)
	}
	return ""
}

// stored returns the state of a key at a node.
func (c *cluster) stored(name id.Node, key string) keystate.State {
	v, _ := c.nodes[name].load(kvstore.NewGuardedKey(1, kvstore.NewKey(key)), new(core.Out))
	s, _ := keystate.DecodeState(v.State)
	return s
}

// A token moves between two keys, and each read of a third transaction comes when its key is missing.
func missingWithoutStamp(t *testing.T) string {
	c := newCluster(t, "abc")
	c.at("y").set("abc", value("token"))
	reader := c.begin(countBoth)
	for range 2 {
		x := reader.do(0)
		c.begin("redis.call('rename', 'y', 'x')").finish()
		reader.answer(x, reader.do(1))
		c.begin("redis.call('rename', 'x', 'y')").finish()
	}
	if n := reader.finish().Reply.Number; n != 1 {
		return fmt.Sprintf("a transaction finds %d tokens", n)
	}
	return ""
}

// x is deleted, and y is then seen missing, just before the commit of a transaction that copies x to y.
func readKeysNotHeld(t *testing.T) string {
	c := newCluster(t, "abc")
	c.format = core.FormatManyKeys - 1 // so it verifies no key, as after a loss
	return deleteSourceBefore(c, clientop.CommitStep)
}

// commitAfterAbort lets a read abort a transaction, whose commit arrives some time later.
func commitAfterAbort(t *testing.T, delay time.Duration) string {
	t.Helper()
	c := newCluster(t, "abc")
	slow := c.begin(incrementBoth).before(clientop.CommitStep)
	early := c.mustHave(missing, missing)
	c.run("abc", delay)
	slow.step()
	return cmp.Or(early, c.mustHave(missing, missing))
}

func abortKeepsStamp(t *testing.T) string { return commitAfterAbort(t, 0) }
func abortErased(t *testing.T) string     { return commitAfterAbort(t, id.MaxMessageAge/2) }
func commitAnyTime(t *testing.T) string {
	return commitAfterAbort(t, keystate.KeepOutcomes+2*sweepPause)
}

func receiptDroppedEarly(t *testing.T) string {
	c := newCluster(t, "abc")
	x := c.begin(incrementBoth).before(clientop.InstallStep)
	x.answer(unknownOutcome())
	x.finish()
	return c.mustHave("1", "1")
}

// A transaction that keeps the TTL of x is slower than that TTL. The new value must not outlive it.
func heldValueExpires(t *testing.T) string {
	c := newCluster(t, "abc")
	lock := value("1")
	lock.TTL, lock.Expires = 2*time.Second, int64(time.Hour)
	c.at("x").set("abc", lock)
	slow := c.begin(incrementBoth).before(clientop.CommitStep)
	c.run("abc", 2*time.Second)
	slow.finish()
	return c.mustHave(missing, "1")
}

func rerunAfterUnknown(t *testing.T) string {
	c := newCluster(t, "abc")
	x := c.begin(incrementBoth).before(clientop.CommitStep)
	x.do(0)
	x.answer(unknownOutcome())
	x.finish()
	return c.mustHave("1", "1")
}

// Only the first owner accepts a commit, and the others then write y. The first owner's sweeper finds the receipt.
func receiptUndecided(t *testing.T) string {
	c := newCluster(t, "abc")
	owners := slices.Clone(c.nodes["a"].ownersOf(0))
	c.run("abc", sweepPause-oldHold/2)
	c.begin(incrementBoth).before(clientop.CommitStep).send(0)
	c.Deliver(without[*core.Accept]("abc"))
	c.Deliver(func(e *core.Envelope) bool { return e.To == owners[0] })
	c.Queue = nil
	c.step("a", func(_ core.Now, out *core.Out) { c.nodes["a"].Abandon(out) })
	c.Now += 3 * time.Second // the commit is too late for another round
	c.at("y").set(string(owners[1]+owners[2]), value("other"))
	c.run("abc", oldHold)
	return c.mustHave(missing, "other")
}
