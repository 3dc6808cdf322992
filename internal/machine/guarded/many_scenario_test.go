package guarded

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// manyKeysScenarios play the failures of shared reads, verified keys and pauses in README.md.
func manyKeysScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "shared-read-undecided", Bug: "shared-read-undecided", Run: sharedReadUndecided},
		{Name: "shared-read-promise", Bug: "shared-read-promise", Run: sharedReadPromise},
		{Name: "shared-read-held", Bug: "shared-read-held", Run: sharedReadHeld},
		{Name: "shared-read-expired", Bug: "shared-read-expired", Run: sharedReadExpired},
		{Name: "shared-read-other-shard", Bug: "shared-read-other-shard", Run: sharedReadOtherShard},
		{Name: "reads-never-checked", Bug: "reads-never-checked", Run: readsNeverChecked},
		{Name: "old-change-forgotten", Bug: "old-change-forgotten", Run: oldChangeForgotten},
		{Name: "unchanged-at-one-owner", Bug: "unchanged-at-one-owner", Run: unchangedAtOneOwner},
		{Name: "late-job-unchecked", Bug: "late-job-unchecked", Run: lateJobUnchecked},
		{Name: "read-keys-not-verified", Bug: "read-keys-not-verified", Run: readKeysNotVerified},
		{Name: "last-key-not-held", Bug: "last-key-not-held", Run: lastKeyNotHeld},
		{Name: "abort-keeps-hold", Bug: "abort-keeps-hold", Run: abortKeepsHold},
		{Name: "wanted-value-is-missing", Bug: "wanted-value-is-missing", Run: wantedValueIsMissing},
		{Name: "pause-ignored", Bug: "pause-ignored", Run: pauseIgnored},
		{Name: "pause-never-ends", Bug: "pause-never-ends", Run: pauseNeverEnds},
	}
}

// readShared is read for a node that takes the others for alive, so that it asks them a shared question.
func (c *cluster) readShared(nodes string) string {
	at := id.Node(nodes[:1])
	c.judge(at, nodes[1:], core.Alive)
	defer c.judge(at, nodes[1:], core.Suspected)
	return c.read(nodes)
}

// acceptAlone lets a and b promise a create of x, which only a accepts, and which then fails.
func (c *cluster) acceptAlone() {
	c.create("a", "x")
	c.Deliver(without[*core.Accept]("ab"))
	c.Deliver(among("a"))
	c.Queue = nil
	c.restart("a")
}

func sharedReadUndecided(t *testing.T) string {
	c := newCluster(t, "abc")
	c.acceptAlone()
	return c.mustRead("bc", c.readShared("ac"))
}

func sharedReadPromise(t *testing.T) string {
	c := newCluster(t, "abc")
	c.acceptAlone()
	return c.mustRead("ac", c.readShared("bc"))
}

func sharedReadHeld(t *testing.T) string {
	c := newCluster(t, "abc")
	c.begin(incrementBoth).before(clientop.InstallStep)
	c.judge("d", "abc", core.Alive)
	r := c.at("x").submit("d", &clientop.Request{Op: clientop.OpGuardedGet, Guarded: &clientop.Guarded{}})
	if c.run("abcd", 2*time.Second); !r.won() {
		return "a key of a transaction that has committed is " + r.Code.String()
	}
	return ""
}

func sharedReadExpired(t *testing.T) string {
	c := newCluster(t, "abc")
	v := value("x")
	v.Expires = int64(c.Now + 2*time.Second)
	c.set("abc", v)
	c.Now += 2 * time.Second
	if got := c.readShared("ab"); got != missing {
		return "an expired value is read as " + got
	}
	return ""
}

// The asking node has taken the owner's number of shards for another one.
func sharedReadOtherShard(t *testing.T) string {
	c := newCluster(t, "abc")
	c.set("abc", value("x"))
	b, out := c.nodes["b"], new(core.Out)
	b.config.Shard, b.config.Shards = 1, 2
	question := &core.ReadMany{Guard: c.guard.Name, Keys: []core.KeyRead{{Key: kvstore.NewGuardedKey(c.database, kvstore.NewKey(c.key))}}}
	b.Serve(core.Now{Mono: c.Now}, &core.Envelope{From: "a", To: "b", Partition: 1, Msg: question}, out)
	if out.Sends[0].Msg.(*core.ReadManyReply).States[0].Settled {
		return "a shard answers for a key whose latest votes it does not know"
	}
	return ""
}

// tokenReader returns a transaction that is about to count x and y. y has had a token for a while.
func tokenReader(t *testing.T) (*cluster, *transaction) {
	t.Helper()
	c := newCluster(t, "abc")
	c.judge("a", "bc", core.Alive)
	c.at("y").set("abc", value("token"))
	c.Now += time.Second
	return c, c.begin(countBoth)
}

// moveTokenBetweenReads lets a transaction find both keys missing. afterMove runs before its second read.
func moveTokenBetweenReads(t *testing.T, afterMove func(*Machine)) string {
	t.Helper()
	c, reader := tokenReader(t)
	x := reader.do(0)
	c.Now += time.Millisecond
	c.begin("redis.call('rename', 'y', 'x')").finish()
	for _, name := range each("abc") {
		afterMove(c.nodes[name].Machine)
	}
	reader.answer(x, reader.do(1))
	if n := reader.finish().Reply.Number; n != 1 {
		return fmt.Sprintf("a transaction finds %d tokens", n)
	}
	return ""
}

func readsNeverChecked(t *testing.T) string { return moveTokenBetweenReads(t, func(*Machine) {}) }

func oldChangeForgotten(t *testing.T) string {
	return moveTokenBetweenReads(t, func(m *Machine) { m.records.evict(0) })
}

// Only a has accepted x when the read arrives, so a read of b and c may still find nothing.
func unchangedAtOneOwner(t *testing.T) string {
	c := newCluster(t, "abc")
	c.Now += time.Second
	c.create("a", "x")
	c.Deliver(without[*core.Accept]("ab"))
	c.Deliver(among("a"))
	c.restart("a")
	c.Now += 2 * time.Millisecond
	c.judge("a", "b", core.Alive)
	r := c.submit("a", &clientop.Request{Op: clientop.OpGuardedGet, Guarded: &clientop.Guarded{}})
	c.Now += time.Millisecond
	if c.await(r); r.UnchangedFor > 0 {
		return "a read says that its value was decided before it arrived"
	}
	return ""
}

// x is written after an attempt has read it. Then a further transaction joins the attempt.
func lateJobUnchecked(t *testing.T) string {
	c, reader := tokenReader(t)
	x, y := reader.do(0), reader.do(1)
	c.at("x").set("abc", value("token"))
	reader.add(countBoth, "x", "y")
	attempt := reader.attempts[0]
	attempt.Finish(reader.clock(), []clientop.Result{x, y})
	reader.scheduler.Fill(attempt)
	reader.next()
	if reader.finish().Reply.Number != 2 {
		return "a transaction misses a write that had ended before it began"
	}
	return ""
}

func TestUnchangedKeysNeedNoCheck(t *testing.T) {
	_, reader := tokenReader(t)
	if reader.step(); len(reader.pending) > 0 || reader.result.Reply.Number != 1 {
		t.Errorf("after its reads, the transaction has %d further requests and the result %+v", len(reader.pending), reader.result)
	}
}

// deleteSourceBefore deletes x, and then sees y missing, before a step of a transaction that copies x to y.
func deleteSourceBefore(c *cluster, step clientop.StepKind) string {
	c.at("x").set("abc", value("1"))
	copying := c.begin(copyXToY).before(step)
	c.at("x").set("abc", clientop.GuardedValue{})
	early := c.mustHave(missing, missing)
	copying.finish()
	return cmp.Or(early, c.mustHave(missing, missing))
}

func readKeysNotVerified(t *testing.T) string {
	return deleteSourceBefore(newCluster(t, "abc"), clientop.HoldStep)
}

func lastKeyNotHeld(t *testing.T) string {
	return deleteSourceBefore(newCluster(t, "abc"), clientop.CommitStep)
}

// A read of x aborts a transaction that holds its last key too.
func abortKeepsHold(t *testing.T) string {
	c := newCluster(t, "abc")
	slow := c.beginWith("redis.call('exists', 'z') "+incrementBoth, "x", "y", "z").before(clientop.CommitStep)
	early := c.at("x").mustRead("abc", missing)
	slow.finish()
	return cmp.Or(early, c.mustHave("1", "1"))
}

// A large script first runs without the data of x.
func wantedValueIsMissing(t *testing.T) string {
	c := newCluster(t, "abc")
	c.at("x").set("abc", value("large"))
	keys := []string{"x", "y"}
	for i := range clientop.SmallTransactionKeys {
		keys = append(keys, strconv.Itoa(i))
	}
	copying := c.beginWith(copyXToY, keys...)
	var results []clientop.Result
	for i := range copying.pending {
		r := copying.do(i)
		r.Guarded = new(r.Guarded.Within(1))
		results = append(results, r)
	}
	copying.answer(results...)
	copying.finish()
	return c.mustHave("large", "large")
}

// pausedReader returns a transaction that only reads x and y, whose first check has failed, and that has read them again.
func pausedReader(t *testing.T) (*cluster, *transaction) {
	t.Helper()
	c := newCluster(t, "abc")
	for _, name := range each("abc") {
		c.judge(name, "abc", core.Alive)
	}
	c.readOnly = true
	reader := c.begin(countBoth)
	reader.step()
	c.at("x").write("a", clientop.GuardedWrite{Value: value("1")})
	c.Deliver(among("abc")) // no time passes, so each read needs a check
	reader.step()
	reader.step()
	return c, reader
}

func pauseIgnored(t *testing.T) string {
	c, reader := pausedReader(t)
	write := c.at("y").write("b", clientop.GuardedWrite{Value: value("2")})
	c.Deliver(among("abc"))
	if reader.step(); reader.result.Reply.Number != 1 {
		return "a write has made the second check of a reader fail too"
	}
	began := c.Now
	reader.finish()
	if c.Deliver(among("abc")); !write.won() || c.Now > began {
		return fmt.Sprintf("the write that has waited ends with %v, %v after the reader", write.Code, c.Now-began)
	}
	return ""
}

// The reader's node fails.
func pauseNeverEnds(t *testing.T) string {
	c, _ := pausedReader(t)
	write := c.at("y").write("b", clientop.GuardedWrite{Value: value("2")})
	if c.run("abc", 2*transactionPatience); !write.won() {
		return "a write still waits for a reader that has failed"
	}
	return ""
}

func TestReadsOfOneDrainShareTheirMessages(t *testing.T) {
	for at, wantQuestions := range map[id.Node]int{"a": 1, "d": 2} {
		c := newCluster(t, "abc")
		var replies []*reply
		for i := range 20 {
			c.at(strconv.Itoa(i)).set("abc", value(strconv.Itoa(i)))
			replies = append(replies, new(reply))
		}
		c.judge(at, "abc", core.Alive)
		c.sent = 0
		c.step(at, func(now core.Now, out *core.Out) {
			for i, r := range replies {
				c.nodes[at].Submit(now, &clientop.Request{
					Op: clientop.OpGuardedGet, Key: kvstore.NewKey(strconv.Itoa(i)), To: r, Deadline: c.Now + time.Second, Guarded: &clientop.Guarded{Database: c.database},
				}, out)
			}
		})
		c.Deliver(among(names))
		isWrong := func(r *reply) bool {
			return !r.won() || string(r.Guarded.Data) != strconv.Itoa(slices.Index(replies, r))
		}
		if c.sent != 2*wantQuestions || slices.ContainsFunc(replies, isWrong) {
			t.Errorf("at %v, the reads take %d messages, and the first one ends with %+v", at, c.sent, replies[0])
		}
	}
}

func TestSharedReadAsksAnotherOwnerIfOneIsSilent(t *testing.T) {
	c := newCluster(t, "abc")
	c.set("abc", value("x"))
	c.judge("a", "bc", core.Alive)
	r := c.submit("a", &clientop.Request{Op: clientop.OpGuardedGet, Guarded: &clientop.Guarded{}})
	if c.run("ac", 2*minSpareDelay); !r.won() {
		t.Errorf("without b, the read has the code %v", r.Code)
	}
}
