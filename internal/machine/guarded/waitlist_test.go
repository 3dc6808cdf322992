package guarded

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// sendStep submits a step without a write at node a, and delivers all messages.
func (c *cluster) sendStep(kind clientop.StepKind, attempt uint64, losses uint32) *reply {
	q := &clientop.Request{Op: clientop.OpGuardedGet, Guarded: &clientop.Guarded{Step: &clientop.GuardedStep{Kind: kind, ID: attempt, Losses: losses}}}
	if q.Guarded.Step.CleansUp() {
		q.Op = clientop.OpGuardedWrite
	}
	r := c.submit("a", q)
	c.Deliver(among("abc"))
	return r
}

func TestAttemptsGetAKeyInTheOrderOfTheirArrival(t *testing.T) {
	c := newCluster(t, "abc")
	attempts := []uint64{2, 1, 4, 3}
	var waits []*reply
	for _, attempt := range attempts {
		waits = append(waits, c.sendStep(clientop.WaitStep, attempt, 0))
	}
	for turn, attempt := range attempts {
		if r := c.sendStep(clientop.ReadStep, 9, 0); r.Code != contract.CodeConditionFailed {
			t.Errorf("a read that skips the list ends with %v", r.Code)
		}
		if turn != 1 { // this attempt gives up before it reserves the key
			c.sendStep(clientop.ReadStep, attempt, 1)
		}
		c.run("abc", transactionPatience/2)
		for i, wait := range waits {
			if hasEnded := wait.Code != 0; hasEnded != (i <= turn) {
				t.Errorf("in turn %d, wait %d has the code %v", turn, i, wait.Code)
			}
		}
		c.sendStep(clientop.ReleaseStep, attempt, 0)
	}
	if r := c.sendStep(clientop.ReadStep, 9, 0); r.Code != contract.CodeNotFound {
		t.Errorf("after all turns a read ends with %v", r.Code)
	}
}

func TestAbandonedTurnEnds(t *testing.T) {
	for _, reserves := range []bool{false, true} {
		c := newCluster(t, "abc")
		c.sendStep(clientop.WaitStep, 1, 0)
		if reserves {
			c.sendStep(clientop.ReadStep, 1, 1)
		}
		next := c.sendStep(clientop.WaitStep, 2, 0)
		c.run("abc", transactionPatience+2*maxHold)
		if next.Code != contract.CodeNotFound {
			t.Errorf("the next attempt has the code %v", next.Code)
		}
		c.run("abc", 2*rememberBlocked)
		if len(c.nodes["a"].blocked) > 0 {
			t.Error("the proposer remembers the key")
		}
	}
}

// forwardedTo returns the nodes to which node d has sent requests other than pings, and forgets all messages.
func (c *cluster) forwardedTo() (nodes []id.Node) {
	for _, e := range c.Queue {
		if p, ok := e.Msg.(*core.Propose); ok && p.BeginBy != longAgo {
			nodes = append(nodes, e.To)
		}
	}
	c.Queue = nil
	return nodes
}

func TestTransactionsReturnToAnAvoidedOwner(t *testing.T) {
	c := newCluster(t, "abc")
	c.judge("d", "abc", core.Alive)
	owners := slices.Clone(c.nodes["d"].ownersOf(0))
	c.nodes["d"].contact(owners[0]).avoided = c.Now + avoidFor
	for _, step := range []*clientop.GuardedStep{{Kind: clientop.WaitStep}, nil} {
		c.submit("d", forwardedRead(step))
	}
	if got := c.forwardedTo(); !slices.Equal(got, owners[:2]) {
		t.Errorf("a step and a plain read go to %v; want %v", got, owners[:2])
	}
}

func TestRequestWaitsForANearProposerWithDistantOwners(t *testing.T) {
	const trip = 100 * time.Millisecond
	c := newCluster(t, "abc")
	c.judge("d", "abc", core.Alive)
	d := c.nodes["d"]
	first := d.ownersOf(0)[0]
	c.setView("d", func(v *core.View) {
		for i := range v.Peers {
			if v.Peers[i].ID != first {
				v.Peers[i].Trip = trip
			}
		}
	})
	c.submit("d", forwardedRead(nil))
	c.Now += 2 * trip
	c.step("d", d.Tick)
	if got := c.forwardedTo(); len(got) != 1 {
		t.Errorf("within one round, the request goes to %v", got)
	}
}

func TestOlderTransactionGetsTheNextTurn(t *testing.T) {
	c := newCluster(t, "abc")
	c.sendStep(clientop.WaitStep, 1, 0)
	younger, older := c.sendStep(clientop.WaitStep, 2, 1), c.sendStep(clientop.WaitStep, 3, 10)
	if older.Code != 0 {
		t.Fatal("the older transaction takes a turn that another one has got")
	}
	c.sendStep(clientop.ReadStep, 1, 1)
	c.sendStep(clientop.ReleaseStep, 1, 0)
	c.run("abc", transactionPatience/2)
	if older.Code == 0 || younger.Code != 0 {
		t.Errorf("the wait of the older transaction has the code %v, and that of the younger one %v", older.Code, younger.Code)
	}
}

// An old transaction joins the list during a turn, when a younger one is already the first that waits.
func waitlistKeepsFirst(t *testing.T) string {
	c := newCluster(t, "abc")
	c.sendStep(clientop.WaitStep, 1, 0)
	c.sendStep(clientop.ReadStep, 1, 1)
	younger, older := c.sendStep(clientop.WaitStep, 2, 1), c.sendStep(clientop.WaitStep, 3, 10)
	c.sendStep(clientop.ReleaseStep, 1, 0)
	c.run("abc", transactionPatience/2)
	if older.Code == 0 || younger.Code != 0 {
		return fmt.Sprintf("the wait of the older transaction has the code %v, and that of the younger one %v", older.Code, younger.Code)
	}
	return ""
}

// An attempt reads its keys, and is slow. Attempt 1 gets its turn at the last key meanwhile.
func commitBreaksReservation(t *testing.T) string {
	c := newCluster(t, "abc")
	c.at("x").set("abc", value("1"))
	c.at("y").set("abc", value("1"))
	x := c.begin(incrementBoth).before(clientop.CommitStep)
	c.at(x.pending[0].Key.String()).sendStep(clientop.WaitStep, 1, 10)
	read := c.sendStep(clientop.ReadStep, 1, 10)
	slow := c.await(x.send(0))
	step := &clientop.GuardedStep{Kind: clientop.CommitStep, ID: 1, Stamp: read.Guarded.Stamp}
	commit := c.await(c.submit("a", &clientop.Request{Op: clientop.OpGuardedWrite, Guarded: &clientop.Guarded{Step: step}}))
	if !commit.won() {
		return fmt.Sprintf("the commit with the reservation ends with %v, and the slow one with %v", commit.Code, slow.Code)
	}
	if slow.Guarded.Stamp == read.Guarded.Stamp {
		return "the slow attempt cannot tell its loss from a lack of space for its receipt"
	}
	return ""
}

// The commit fails as above, but its round gets no answers. The reservation is over when a later round finds that outcome.
func TestRepeatedLossDoesNotLookLikeLackOfSpace(t *testing.T) {
	c := newCluster(t, "abc")
	c.at("x").set("abc", value("1"))
	c.at("y").set("abc", value("1"))
	x := c.begin(incrementBoth).before(clientop.CommitStep)
	c.at(x.pending[0].Key.String()).sendStep(clientop.WaitStep, 1, 10)
	read := c.sendStep(clientop.ReadStep, 1, 10)
	slow := x.send(0)
	c.runWith("abc", time.Second, func(e *core.Envelope) bool {
		_, accepted := e.Msg.(*core.Accepted)
		return !accepted
	})
	if c.await(slow); slow.Code != contract.CodeConditionFailed || slow.Guarded.Stamp == read.Guarded.Stamp {
		t.Errorf("the commit ends with %v and %+v; the key had the stamp %d", slow.Code, slow.Guarded, read.Guarded.Stamp)
	}
}

// Two attempts could otherwise take the reservation from each other, and neither would commit.
func TestAttemptCommitsAfterLosingItsReservation(t *testing.T) {
	c := newCluster(t, "abc")
	c.set("abc", value("1"))
	read := c.sendStep(clientop.ReadStep, 1, 1)
	c.sendStep(clientop.ReadStep, 2, 2)
	step := &clientop.GuardedStep{Kind: clientop.CommitStep, ID: 1, Stamp: read.Guarded.Stamp}
	if commit := c.await(c.submit("a", &clientop.Request{Op: clientop.OpGuardedWrite, Guarded: &clientop.Guarded{Step: step}})); !commit.won() {
		t.Errorf("the commit ends with %v", commit.Code)
	}
}

// newDistantCluster returns a cluster whose proposer has measured a round trip to the other owners. Attempt 1 has reserved the key in its turn.
func newDistantCluster(t *testing.T, trip time.Duration) *cluster {
	t.Helper()
	c := newCluster(t, "abc")
	for _, name := range each("abc") {
		c.setView(name, func(v *core.View) {
			for i := range v.Peers {
				v.Peers[i].Trip = trip
			}
		})
	}
	c.sendStep(clientop.WaitStep, 1, 0)
	c.sendStep(clientop.ReadStep, 1, 1)
	return c
}

func turnEndsEarly(t *testing.T) string {
	const trip = 200 * time.Millisecond
	return checkTurnLasts(newDistantCluster(t, trip), trip)
}

// checkTurnLasts gives attempt 1 two round trips to read further keys, and three each for its holds and its commit.
func checkTurnLasts(c *cluster, trip time.Duration) string {
	c.run("abc", 5*trip)
	next := c.sendStep(clientop.WaitStep, 2, 0)
	c.run("abc", 3*trip)
	if next.Code != 0 {
		return fmt.Sprintf("the next attempt has the code %v before the first one can commit", next.Code)
	}
	return ""
}

// The owners of the key are near each other. But attempt 1 runs on a node in another datacentre, or has further keys there.
func distantTurnEndsEarly(t *testing.T) string {
	const trip = 200 * time.Millisecond
	c := newCluster(t, "abc")
	c.setView("a", func(v *core.View) { v.Peers[len(v.Peers)-1].Trip = trip })
	c.sendStep(clientop.WaitStep, 1, 0)
	c.sendStep(clientop.ReadStep, 1, 1)
	return checkTurnLasts(c, trip)
}

func TestPlainWriteDoesNotWaitForAWholeTurn(t *testing.T) {
	const trip = 50 * time.Millisecond
	c := newDistantCluster(t, trip)
	write := c.create("a", "1")
	c.run("abc", transactionPatience)
	if write.Code != 0 {
		t.Fatalf("during the reservation the write ends with %v", write.Code)
	}
	c.run("abc", tripsPerRequest*trip+2*maxHold)
	if !write.won() {
		t.Errorf("behind an abandoned attempt the write has the code %v", write.Code)
	}
}

// nameAfterX writes a key that it names after the counter x.
const nameAfterX = "local n = redis.call('incr', 'x') redis.call('set', 'job' .. n, 1) return n"

// waitsAfterLossAt lets another node run nameAfterX just before the holds of an attempt. It reports whether the next attempt joins the waitlist of x.
func (x *transaction) waitsAfterLossAt(name string) bool {
	x.before(clientop.HoldStep)
	x.c.beginWith(nameAfterX, "x", name).finish()
	isPending := func(kind clientop.StepKind) bool { return len(x.pending) > 0 && x.pending[0].Guarded.Step.Is(kind) }
	for x.step(); isPending(clientop.ReleaseStep); {
		x.step()
	}
	return isPending(clientop.WaitStep) && x.pending[0].Key.String() == "x"
}

// Two scripts share their first attempt, and another node uses the name of one.
func sharedCounterIgnored(t *testing.T) string {
	c := newCluster(t, "abc")
	x := c.newTransaction()
	x.add(nameAfterX, "x", "y")
	x.add(nameAfterX, "x", "y")
	x.next()
	results := []clientop.Result{x.do(0), x.do(1)}
	x.attempts[0].Finish(x.clock(), results)
	x.scheduler.Fill(x.attempts[0])
	x.next()
	if !x.waitsAfterLossAt("job1") {
		return "the scripts do not wait for their turn at the counter"
	}
	return ""
}

// Other nodes use each name before a script can, although the script's second attempt has reserved its keys.
func outdatedNameSkipsWaitlist(t *testing.T) string {
	c := newCluster(t, "abc")
	x := c.newTransaction()
	job := x.newJob(nameAfterX, "x")
	job.Extend([][]byte{[]byte("job0")})
	x.addJob(job)
	x.next()
	for _, name := range []string{"job1", "job2"} {
		if !x.waitsAfterLossAt(name) {
			return "after a loss at " + name + ", the script does not wait for its turn at the counter"
		}
	}
	if n := x.finish().Reply.Number; n != 3 {
		return fmt.Sprintf("the script gets the number %d", n)
	}
	return ""
}

// A script that runs again stands behind a younger one, and their attempt loses.
func rerunCountsAsYoung(t *testing.T) string {
	const waited = 400 * time.Millisecond
	c := newCluster(t, "abc")
	x := c.newTransaction()
	x.mono = waited
	young := x.newJob(incrementBoth, "x", "y")
	young.Arrived = waited
	x.addJob(young)
	x.add(incrementBoth, "x", "y")
	x.next()
	x.before(clientop.HoldStep)
	c.begin(incrementBoth).finish()
	step := x.before(clientop.WaitStep).pending[0].Guarded.Step
	if age := time.Duration(step.Losses) * clientop.TimePerLoss; age != waited {
		return fmt.Sprintf("a script that has waited for %v joins the waitlist with an age of %v", waited, age)
	}
	return ""
}
