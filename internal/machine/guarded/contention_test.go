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
)

const (
	incrementAll = "for _, key in ipairs(KEYS) do redis.call('incr', key) end"

	// manyKeys is more than an attempt asks at a time.
	manyKeys = 300
)

// beginLarge begins a script for manyKeys keys, from k000 on, and for x and y, which come last.
func (c *cluster) beginLarge(source string) *transaction {
	keys := []string{"x", "y"}
	for i := range manyKeys {
		keys = append(keys, fmt.Sprintf("k%03d", i))
	}
	return c.beginWith(source, keys...)
}

// timeOfRead returns how long a read of a key takes.
func (c *cluster) timeOfRead(key string) time.Duration {
	began := c.Now
	c.await(c.at(key).get())
	return c.Now - began
}

func TestAbandonedHoldsCostOneWait(t *testing.T) {
	for kind, want := range map[clientop.StepKind]string{clientop.CommitStep: missing, clientop.InstallStep: "1"} {
		c := newCluster(t, "abc")
		c.beginWith(incrementAll, "v", "w", "x", "y").before(kind)
		if first, further := c.timeOfRead("v"), c.timeOfRead("w")+c.timeOfRead("x"); first < transactionPatience || further > 0 {
			t.Errorf("step %d: the first read takes %v, and the further ones %v", kind, first, further)
		}
		c.want(want, want)
	}
}

// A read shares the round that adds a hold to an old state.
func TestNewHoldLacksTheAgeOfItsKey(t *testing.T) {
	c := newCluster(t, "abc")
	c.at("x").set("abc", value("1"))
	c.begin(incrementBoth).before(clientop.HoldStep).send(0)
	read := c.get()
	c.run("abc", transactionPatience/2)
	if read.Code != 0 {
		t.Errorf("the read has aborted the transaction, and ends with %v", read.Code)
	}
}

func TestReadersWaitLongerForALargeTransaction(t *testing.T) {
	c := newCluster(t, "abc")
	c.beginLarge(incrementAll).before(clientop.CommitStep)
	if took := c.timeOfRead("x"); took < largePatience || took > largePatience+2*maxHold {
		t.Errorf("a read takes %v", took)
	}
}

func TestAttemptThatGivesUpEndsItsReservations(t *testing.T) {
	c := newCluster(t, "abc")
	x := c.begin(incrementBoth).before(clientop.HoldStep)
	c.at("x").set("abc", value("5"))
	x.before(clientop.ReadStep).answer(x.do(0), clientop.NotExecuted(contract.CodeTimeout))
	write := c.at("x").write("a", clientop.GuardedWrite{})
	c.Deliver(among("abc"))
	if write.Code != 0 {
		t.Fatal("the key is not reserved")
	}
	if r := x.finish(); r.Code != contract.CodeTimeout || !write.won() {
		t.Errorf("the transaction ends with %v, and the write with %v", r.Code, write.Code)
	}
}

// The attempt is interrupted while its hold waits for slow disks, and then releases the key.
func releaseOvertakes(t *testing.T) string {
	c := newCluster(t, "abc")
	x := c.begin(incrementBoth).before(clientop.HoldStep)
	hold := x.send(0)
	x.answer(clientop.Result{})
	release := x.send(0)
	c.run("abc", transactionPatience/2)
	if !hold.won() || !release.won() {
		t.Fatalf("the hold ends with %v, and the release with %v", hold.Code, release.Code)
	}
	if c.stored("a", "x").Hold != nil {
		return "the key is held after its release"
	}
	return ""
}

// Attempt 2 is interrupted while its read waits for the reservation of attempt 1.
func TestInterruptedReadLeavesNoReservation(t *testing.T) {
	c := newCluster(t, "abc")
	c.sendStep(clientop.ReadStep, 1, 5)
	c.sendStep(clientop.ReadStep, 2, 1)
	c.sendStep(clientop.ReleaseStep, 2, 0)
	c.sendStep(clientop.ReleaseStep, 1, 0)
	c.run("abc", transactionPatience/2)
	write := c.create("a", "x")
	if c.Deliver(among("abc")); !write.won() {
		t.Errorf("after both releases, a write has the code %v", write.Code)
	}
}

// The writes that wait for a reservation take all places of the node's limiter.
func TestReservingAttemptSkipsTheQueue(t *testing.T) {
	c := newCluster(t, "abc")
	x := c.begin(incrementBoth).before(clientop.HoldStep)
	c.at("x").set("abc", value("5"))
	x.before(clientop.ReadStep).step()
	for c.nodes["a"].Waiting() == 0 {
		c.at("x").write("a", clientop.GuardedWrite{})
	}
	began := c.Now
	if r := x.finish(); r.Code != contract.CodeOK || c.Now > began {
		t.Errorf("the transaction ends with %v after %v", r.Code, c.Now-began)
	}
}

func TestWaitingRequestReturnsToTheFirstOwner(t *testing.T) {
	c := newCluster(t, "abc")
	c.beginLarge(incrementAll).before(clientop.CommitStep)
	owners := slices.Clone(c.nodes["a"].ownersOf(0))
	c.judge("d", "abc", core.Alive)
	c.at("x").submit("d", forwardedRead(nil))
	c.Queue = nil // so d asks the second owner
	c.run("abcd", avoidFor+2*peerTimeout)
	for _, owner := range owners[:2] {
		if len(c.nodes[owner].blocked) == 0 {
			t.Errorf("the read has not waited at %v", owner)
		}
	}
}

func TestTimeoutSaysWhetherTheKeyWasHeld(t *testing.T) {
	for nodes, want := range map[string]bool{"abc": true, "a": false} {
		c := newCluster(t, "abc")
		c.begin(incrementBoth).before(clientop.CommitStep)
		read := c.at("x").submit("a", &clientop.Request{Op: clientop.OpGuardedGet, Guarded: &clientop.Guarded{Until: c.Now + peerTimeout}})
		c.run(nodes, time.Second)
		if read.Code != contract.CodeTimeout || read.Contended != want {
			t.Errorf("among %s, a read ends with %v, and Contended is %v", nodes, read.Code, read.Contended)
		}
	}
}

// A token moves from y to x between the reads of these keys, which are not among the first requests of a phase.
func firstKeysChecked(t *testing.T) string {
	c := newCluster(t, "abc")
	c.at("y").set("abc", value("token"))
	reader := c.beginLarge("return redis.call('exists', unpack(KEYS))")
	reader.step()
	var results []clientop.Result
	for i, q := range reader.pending {
		if q.Key.String() == "y" {
			c.begin("redis.call('rename', 'y', 'x')").finish()
		}
		results = append(results, reader.do(i))
	}
	reader.answer(results...)
	if n := reader.finish().Reply.Number; n != 1 {
		return fmt.Sprintf("a transaction finds %d tokens", n)
	}
	return ""
}

// The first requests that end holds are lost, and the remaining ones succeed.
func failedInstallForgotten(t *testing.T) string {
	c := newCluster(t, "abc")
	x := c.beginLarge(incrementAll).before(clientop.InstallStep)
	x.answer(slices.Repeat([]clientop.Result{unknownOutcome()}, len(x.pending))...)
	x.finish()
	c.run("abc", largePatience)
	return cmp.Or(c.at("k000").mustRead("abc", "1"), c.mustHave("1", "1"))
}

// Three transactions share a commit whose answer is lost. One of them lacks the last key, v.
func sharedCommitRerun(t *testing.T) string {
	c := newCluster(t, "abc")
	x := c.beginWith(incrementAll, "common", "w")
	x.add(incrementAll, "common", "x")
	x.add(incrementAll, "common", "v")
	x.add(incrementAll, "v", "y")
	x.before(clientop.InstallStep).before(clientop.CommitStep).do(0)
	x.answer(unknownOutcome())
	x.finish()
	return c.mustHave("1", "1")
}
