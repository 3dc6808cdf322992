package guarded

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func watchScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "watch-misses-removal", Bug: "watch-misses-removal", Run: watchMissesRemoval},
		{Name: "watch-misses-expiry", Bug: "watch-misses-expiry", Run: watchMissesExpiry},
		{Name: "watch-misses-batch", Bug: "watch-misses-batch", Run: watchMissesBatch},
		{Name: "watch-outlives-record", Bug: "watch-outlives-record", Run: watchOutlivesRecord},
		{Name: "watch-commits-late", Bug: "watch-commits-late", Run: watchCommitsLate},
		{Name: "watch-takes-guess", Bug: "watch-takes-guess", Run: watchTakesGuess},
		{Name: "watch-renews-changed", Bug: "watch-renews-changed", Run: watchRenewsChanged},
	}
}

func watchLimits() schedule.Limits { return schedule.Limits{Timeout: time.Minute, MaxBytes: 100} }

func parseAll(commands ...string) (parsed []exec.Command) {
	for _, command := range commands {
		args := bytes.Fields([]byte(command))
		one, _ := exec.NewTable()[string(args[0])].Parse(args)
		parsed = append(parsed, one)
	}
	return parsed
}

// runBatch executes commands for one key in the shipped queue at node a.
func (c *cluster) runBatch(commands ...exec.Command) {
	key := commands[0].Key
	queue := schedule.NewKeyQueue(watchLimits(), c.database, kvstore.NewKey(key), rand.New(rand.NewPCG(1, 0)))
	for _, command := range commands {
		queue.Add(&schedule.Job{Command: command, Arrived: c.Now, Done: func(schedule.Result) {}})
	}
	clock := func() core.Now { return core.Now{Mono: c.Now, Wall: c.Now} }
	for q, _ := queue.Next(clock); q != nil; q, _ = queue.Next(clock) {
		queue.Finish(clock(), clientop.Result(*c.await(c.at(string(key)).submit("a", q))))
	}
}

func (c *cluster) watch(key string) *exec.Watch {
	w := &exec.Watch{Key: []byte(key)}
	c.runBatch(w.Begin())
	return w
}

// exec begins a transaction. w may be nil.
func (c *cluster) exec(w *exec.Watch, commands ...string) *transaction {
	var watches []*exec.Watch
	if w != nil {
		watches = append(watches, w)
	}
	c.starts++
	x := &transaction{c: c, mono: c.Now, scheduler: schedule.NewScheduler(watchLimits(), rand.New(rand.NewPCG(c.starts, 0)))}
	job := &schedule.Job{Command: exec.Transaction(parseAll(commands...), watches), Database: c.database, Arrived: c.Now}
	job.Done = func(r schedule.Result) { x.result = r }
	x.attempts = x.scheduler.Add(job)
	x.next()
	return x
}

// mustAbort returns a failure if a transaction commits, although its watched key was written in some way.
func (x *transaction) mustAbort(how string) string {
	if r := x.finish(); r.Code == contract.CodeOK && r.Reply.Kind != exec.KindNullArray {
		return "EXEC commits after " + how
	}
	return ""
}

func (x *transaction) mustCommit(how string) string {
	if r := x.finish(); r.Code != contract.CodeOK || r.Reply.Kind != exec.KindArray {
		return fmt.Sprintf("EXEC ends with %v and no replies after %s", r.Code, how)
	}
	return ""
}

func (c *cluster) createAndDelete() {
	c.at("x").set("abc", value("1"))
	c.at("x").set("abc", clientop.GuardedValue{})
}

func watchMissesRemoval(t *testing.T) string {
	c := newCluster(t, "abc")
	w := c.watch("x")
	c.createAndDelete()
	early := c.exec(w, "set x 2").mustAbort("a create and a delete")

	x := c.exec(c.watch("x"), "set x 2").before(clientop.CommitStep)
	c.createAndDelete()
	return cmp.Or(early, x.mustAbort("a create and a delete that follow its read"))
}

func watchMissesExpiry(t *testing.T) string {
	c := newCache(t)
	w := c.watch("x")
	c.runBatch(parseAll("set x 1 px 100")...)
	c.run("abc", time.Second)
	expired := c.exec(w, "set y 2").mustAbort("an expiry")

	w = c.watch("x")
	c.at("x").set("abc", value("1"))
	c.evictOnce("abc")
	return cmp.Or(expired, c.at("x").mustRead("abc", missing), c.exec(w, "set y 2").mustAbort("an eviction"))
}

func watchMissesBatch(t *testing.T) string {
	c := newCluster(t, "abc")
	w := c.watch("x")
	c.runBatch(parseAll("get x", "incr x", "del x")...)
	failure := c.exec(w, "set x 2").mustAbort("INCR and DEL in one batch")
	for _, commands := range [][]string{{"set x 1", "del x"}, {"set x 1", "del x", "get z"}, {"set x 1", "rename x a"}} {
		w = c.watch("x")
		c.exec(nil, commands...).finish()
		failure = cmp.Or(failure, c.exec(w, "set y 2").mustAbort(fmt.Sprint(commands)))
	}
	return failure
}

func watchOutlivesRecord(t *testing.T) string {
	c := newCache(t)
	c.sweepOften()
	w := c.watch("x")
	c.createAndDelete()
	c.run("abc", soonErased)
	return c.exec(w, "set x 2").mustAbort("the record of a write was erased")
}

func watchCommitsLate(t *testing.T) string {
	c := newCache(t)
	c.sweepOften()
	x := c.exec(c.watch("x"), "set x 2").before(clientop.CommitStep)
	c.createAndDelete()
	c.run("abc", soonErased)
	return x.mustAbort("the record of a write that followed its read was erased")
}

// Node a has missed a create and a delete. Its record is the guess for a batch, in which a renewal follows a command without an effect.
func watchTakesGuess(t *testing.T) string {
	c := newCluster(t, "abc")
	w := c.watch("x")
	until := w.Until()
	c.run("abc", time.Second)
	c.at("x").set("bc", value("1"))
	c.at("x").set("bc", clientop.GuardedValue{})
	c.runBatch(parseAll("persist x")[0], w.Renew())
	if w.Until() != until {
		return "the WATCH is renewed although its key was written"
	}
	return ""
}

func watchRenewsChanged(t *testing.T) string {
	c := newCache(t)
	c.sweepOften()
	changed, unchanged := c.watch("x"), c.watch("y")
	c.createAndDelete()
	for began := c.Now; c.Now < began+soonErased; {
		c.run("abc", schedule.RemovalMemory(c.database)/2)
		c.runBatch(changed.Renew())
		c.runBatch(unchanged.Renew())
	}
	return cmp.Or(c.exec(changed, "set x 2").mustAbort("a write and some renewals"), c.exec(unchanged, "set y 2").mustCommit("some renewals"))
}

func TestOnlyWritesBreakAWatch(t *testing.T) {
	for name, meanwhile := range map[string]func(c *cluster){
		"another WATCH":         func(c *cluster) { c.exec(c.watch("x"), "set z 1").finish() },
		"a hold":                func(c *cluster) { c.exec(nil, "get x", "set z 1").finish() },
		"a commit":              func(c *cluster) { c.exec(nil, "set a 1", "get x").finish() },
		"commands that fail":    func(c *cluster) { c.runBatch(parseAll("del x", "set x 1 xx", "expire x 5")...) },
		"the record is dropped": func(c *cluster) { c.run("abc", 7*time.Second) },
	} {
		for _, wasDeleted := range []bool{false, true} {
			c := newCache(t)
			c.sweepOften()
			if wasDeleted {
				c.createAndDelete()
				c.run("abc", 7*time.Second)
			}
			w := c.watch("x")
			meanwhile(c)
			if failure := c.exec(w, "set x 2").mustCommit(name); failure != "" {
				t.Errorf("deleted before: %v: %s", wasDeleted, failure)
			}
		}
	}
}
