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
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// scenarios play the failures in README.md.
func scenarios() []coretest.Scenario {
	return slices.Concat(failedWriteScenarios(), watchScenarios(), manyKeysScenarios(), queueScenarios(), []coretest.Scenario{
		{Name: "guarded-volatile-promise", Bug: "guarded-volatile-promise", Run: volatilePromise},
		{Name: "guarded-volatile-value", Bug: "guarded-volatile-value", Run: volatileValue},
		{Name: "guarded-same-ballot", Bug: "guarded-same-ballot", Run: sameBallot},
		{Name: "guarded-one-group", Bug: "guarded-one-group", Run: oneGroup},
		{Name: "guarded-old-rounds", Bug: "guarded-old-rounds", Run: oldRounds},
		{Name: "guarded-low-ballot", Bug: "guarded-low-ballot", Run: lowBallot},
		{Name: "guarded-one-source", Bug: "guarded-one-source", Run: oneSource},
		{Name: "guarded-copy-refused", Bug: "guarded-copy-refused", Run: copyRefused},
		{Name: "guarded-stay-uncopied", Bug: "guarded-stay-uncopied", Run: stayUncopied},
		{Name: "guarded-old-records", Bug: "guarded-old-records", Run: oldRecords},
		{Name: "guarded-erase-promise", Bug: "guarded-erase-promise", Run: erasePromise},
		{Name: "guarded-erase-early", Bug: "guarded-erase-early", Run: eraseEarly},
		{Name: "guarded-forget-promise", Bug: "guarded-forget-promise", Run: forgetPromise},
		{Name: "guarded-repeat", Bug: "guarded-repeat", Run: repeatedCreate},
		{Name: "guarded-loss-unstored", Bug: "guarded-loss-unstored", Run: lateAfterLoss},
		{Name: "guarded-read-undecided", Bug: "guarded-read-undecided", Run: readUndecided},
		{Name: "guarded-list-undecided", Bug: "guarded-list-undecided", Run: listUndecided},
		{Name: "guarded-list-volatile", Bug: "guarded-list-volatile", Run: listVolatile},
		{Name: "count-without-hashes", Bug: "count-without-hashes", Run: countWithoutHashes},
		{Name: "count-despite-holds", Bug: "count-despite-holds", Run: countDespiteHolds},
		{Name: "count-void-records", Bug: "count-void-records", Run: countVoidRecords},
		{Name: "guarded-copy-decides", Bug: "guarded-copy-decides", Run: copyDecides},
		{Name: "guarded-end-unstored", Bug: "guarded-end-unstored", Run: expiryUnstored},
		{Name: "guarded-wrong-clock", Bug: "guarded-wrong-clock", Run: wrongClock},
		{Name: "guarded-wall-ttl", Bug: "guarded-wall-ttl", Run: wallTTL},
		{Name: "guarded-one-age", Bug: "guarded-one-age", Run: oneAge},
		{Name: "guarded-age-anew", Bug: "guarded-age-anew", Run: ageAnew},
		{Name: "guarded-late-write", Bug: "guarded-late-write", Run: lateWrite},
		{Name: "guarded-answer-early", Bug: "guarded-answer-early", Run: answerEarly},
		{Name: "short-promise-ignored", Bug: "short-promise-ignored", Run: shortPromiseIgnored},
		{Name: "short-promise-ends", Bug: "short-promise-ends", Run: shortPromiseEnds},
		{Name: "short-no-ceiling", Bug: "short-no-ceiling", Run: shortNoCeiling},
		{Name: "short-volatile-ceiling", Bug: "short-volatile-ceiling", Run: shortVolatileCeiling},
		{Name: "short-no-base", Bug: "short-no-base", Run: shortNoBase},
		{Name: "short-same-ballot", Bug: "short-same-ballot", Run: shortSameBallot},
		{Name: "short-proposer-first", Bug: "short-proposer-first", Run: shortProposerFirst},
		{Name: "short-same-range", Bug: "short-same-range", Run: shortSameRange},
		{Name: "short-five-owners", Bug: "short-five-owners", Run: shortFiveOwners},
		{Name: "short-vote-unheard", Bug: "short-vote-unheard", Run: shortVoteUnheard},
		{Name: "short-one-age", Bug: "short-one-age", Run: shortOneAge},
		{Name: "large-promise-ignored", Bug: "large-promise-ignored", Run: largePromiseIgnored},
		{Name: "large-promise-volatile", Bug: "large-promise-volatile", Run: largePromiseVolatile},
		{Name: "kept-data-is-old", Bug: "kept-data-is-old", Run: keptDataIsOld},
		{Name: "kept-data-is-old-with-a-new-expiry", Bug: "kept-data-is-old", Run: keptDataIsOldWithNewExpiry},
		{Name: "kept-data-of-other-version", Bug: "kept-data-of-other-version", Run: keptDataOfOtherVersion},
		{Name: "kept-data-too-early", Bug: "kept-data-too-early", Run: keptDataTooEarly},
		{Name: "kept-data-stays-missing", Bug: "kept-data-stays-missing", Run: keptDataStaysMissing},
		{Name: "read-own-volatile", Bug: "read-own-volatile", Run: readOwnVolatile},
		{Name: "guess-answers", Bug: "guess-answers", Run: guessAnswers},
		{Name: "guess-time-left", Bug: "guess-time-left", Run: guessTimeLeft},
		{Name: "missing-without-stamp", Bug: "missing-without-stamp", Run: missingWithoutStamp},
		{Name: "read-keys-not-held", Bug: "read-keys-not-held", Run: readKeysNotHeld},
		{Name: "abort-keeps-stamp", Bug: "abort-keeps-stamp", Run: abortKeepsStamp},
		{Name: "receipt-dropped-early", Bug: "receipt-dropped-early", Run: receiptDroppedEarly},
		{Name: "held-value-expires", Bug: "held-value-expires", Run: heldValueExpires},
		{Name: "rerun-after-unknown", Bug: "rerun-after-unknown", Run: rerunAfterUnknown},
		{Name: "shared-commit-rerun", Bug: "shared-commit-rerun", Run: sharedCommitRerun},
		{Name: "first-keys-checked", Bug: "first-keys-checked", Run: firstKeysChecked},
		{Name: "failed-install-forgotten", Bug: "failed-install-forgotten", Run: failedInstallForgotten},
		{Name: "abort-erased", Bug: "abort-erased", Run: abortErased},
		{Name: "commit-any-time", Bug: "commit-any-time", Run: commitAnyTime},
		{Name: "receipt-undecided", Bug: "receipt-undecided", Run: receiptUndecided},
		{Name: "cache-evicts-newer", Bug: "cache-evicts-newer", Run: cacheEvictsNewer},
		{Name: "cache-evicts-held", Bug: "cache-evicts-held", Run: cacheEvictsHeld},
		{Name: "cache-evicts-locally", Bug: "cache-evicts-locally", Run: cacheEvictsLocally},
		{Name: "cache-keeps-stamp", Bug: "cache-keeps-stamp", Run: cacheKeepsStamp},
		{Name: "cache-evicts-behind", Bug: "cache-evicts-behind", Run: cacheEvictsBehind},
		{Name: "cache-forgets-outcome", Bug: "cache-forgets-outcome", Run: cacheForgetsOutcome},
		{Name: "cache-checks-late", Bug: "cache-checks-late", Run: cacheChecksLate},
		{Name: "cache-abort-erased", Bug: "cache-abort-erased", Run: cacheAbortErased},
		{Name: "cache-retries-held", Bug: "cache-retries-held", Run: cacheRetriesHeld},
		{Name: "cache-retries-at-once", Bug: "cache-retries-at-once", Run: cacheRetriesAtOnce},
		{Name: "hold-age-anew", Bug: "hold-age-anew", Run: holdAgeAnew},
		{Name: "turn-of-dead-owner", Bug: "turn-of-dead-owner", Run: turnOfDeadOwner},
		{Name: "background-competes", Bug: "background-competes", Run: backgroundCompetes},
		{Name: "pause-below-round", Bug: "pause-below-round", Run: pauseBelowRound},
		{Name: "wait-for-distant-owner", Bug: "wait-for-distant-owner", Run: waitForDistantOwner},
		{Name: "leave-needed-owner", Bug: "leave-needed-owner", Run: leaveNeededOwner},
		{Name: "waitlist-keeps-first", Bug: "waitlist-keeps-first", Run: waitlistKeepsFirst},
		{Name: "commit-breaks-reservation", Bug: "commit-breaks-reservation", Run: commitBreaksReservation},
		{Name: "turn-ends-early", Bug: "turn-ends-early", Run: turnEndsEarly},
		{Name: "outdated-name-skips-waitlist", Bug: "outdated-name-skips-waitlist", Run: outdatedNameSkipsWaitlist},
		{Name: "shared-counter-ignored", Bug: "shared-counter-ignored", Run: sharedCounterIgnored},
		{Name: "rerun-counts-as-young", Bug: "rerun-counts-as-young", Run: rerunCountsAsYoung},
		{Name: "distant-turn-ends-early", Bug: "turn-ends-early", Run: distantTurnEndsEarly},
		{Name: "release-overtakes", Bug: "release-overtakes", Run: releaseOvertakes},
	})
}

func TestScenarios(t *testing.T) { coretest.RunScenarios(t, scenarios()) }

const missing = "not_found"

// mustRead returns a failure unless some nodes read this.
func (c *cluster) mustRead(nodes, want string) string {
	if got := c.read(nodes); got != want {
		return fmt.Sprintf("%s read %s instead of %s", nodes, got, want)
	}
	return ""
}

// oneWinner completes two creates, first with a and b and then with b and c, and returns a failure unless one has won.
func (c *cluster) oneWinner(x, y *reply) string {
	c.Deliver(among("ab"))
	c.Deliver(among("bc"))
	if c.run("abc", 2*time.Second); x.won() == y.won() {
		return fmt.Sprintf("two creates end with %v and %v", x.Code, y.Code)
	}
	return ""
}

// raise has a node take a high ballot for its next round, because of a promise to a round that has failed.
func (c *cluster) raise(name id.Node) {
	high := c.nodes[name].firstBallot() + 1000
	c.step(name, func(now core.Now, out *core.Out) {
		q := &core.Prepare{Guard: c.guard.Name, Key: kvstore.NewGuardedKey(1, kvstore.NewKey(c.key)), First: high, Last: high}
		c.nodes[name].Serve(now, &core.Envelope{From: "e", Msg: q}, out)
	})
}

func volatilePromise(t *testing.T) string {
	c := newCluster(t, "abc")
	x := c.create("a", "x")
	c.Deliver(without[*core.Accept]("ab"))
	c.nodes["b"].store.Slow = true
	c.raise("c")
	y := c.create("c", "y")
	c.Deliver(without[*core.Accept]("bc"))
	c.restart("b")
	return c.oneWinner(x, y)
}

func volatileValue(t *testing.T) string {
	c := newCluster(t, "abc")
	x := c.create("a", "x")
	c.Deliver(without[*core.Accept]("ab"))
	c.nodes["b"].store.Slow = true
	c.Deliver(among("ab"))
	if c.restart("b"); !x.won() {
		return ""
	}
	return c.mustRead("bc", "x")
}

func sameBallot(t *testing.T) string {
	c := newCluster(t, "abc")
	c.create("d", "x")
	c.Deliver(without[*core.Accept]("abcd"))
	c.Deliver(among("ad"))
	c.Queue, c.Now = nil, c.Now+time.Second
	c.restart("d")
	c.set("dbc", value("y"))
	return c.mustRead("ab", "y")
}

func oneGroup(t *testing.T) string {
	c := newCluster(t, "abc")
	c.change(names, "ade")
	c.run(names, time.Second)
	x := c.create("b", "x")
	if c.run("bc", time.Second); !c.finish() || !x.won() {
		return ""
	}
	return c.mustRead("de", "x")
}

func oldRounds(t *testing.T) string {
	c := newCluster(t, "abc")
	c.change("bcd", "bcd")
	c.run("bcd", time.Second)
	x := c.create("a", "x")
	if c.run("ac", time.Second); !c.finish() || !x.won() {
		return ""
	}
	return c.mustRead("db", "x")
}

func lowBallot(t *testing.T) string {
	c := newCluster(t, "abc")
	c.raise("a")
	c.create("a", "x")
	c.Deliver(without[*core.Accept]("ab"))
	c.Deliver(among("a"))
	c.Queue = nil
	c.restart("a")
	c.move("acd", "bcd")
	c.set("cd", value("y"))
	return c.mustRead("ac", "y")
}

func oneSource(t *testing.T) string {
	c := newCluster(t, "abc")
	c.set("ac", value("x"))
	c.change(names, "bcd")
	if c.run("bd", time.Second); !c.finish() {
		return ""
	}
	return c.mustRead("db", "x")
}

func copyRefused(t *testing.T) string {
	c := newCluster(t, "abc")
	c.set("ac", value("x"))
	c.change(names, "bcd")
	c.create("e", "y")
	c.Deliver(among("de"))
	c.Queue = nil
	c.run("abcd", time.Second)
	c.finish()
	return c.mustRead("db", "x")
}

func stayUncopied(t *testing.T) string {
	c := newCluster(t, "abcde")
	c.set("cde", value("x"))
	c.move("abc", names)
	return c.mustRead("ab", "x")
}

func oldRecords(t *testing.T) string {
	c := newCluster(t, "abc")
	c.set("abc", value("x"))
	c.move("bcd", "abcd")
	c.set("bcd", clientop.GuardedValue{})
	c.run("bcd", 10*time.Minute)
	c.move("abc", "abcd")
	return c.mustRead("ab", missing)
}

func erasePromise(t *testing.T) string {
	c := newCluster(t, "abc")
	x := c.create("a", "x")
	c.Deliver(without[*core.Accept]("ab"))
	c.raise("c")
	y := c.create("c", "y")
	c.Deliver(without[*core.Accept]("bc"))
	c.getAt("e", clientop.Guarded{}) // it decides on the empty state
	if c.Deliver(func(e *core.Envelope) bool { return e.From == "e" || e.To == "e" }); c.nodes["b"].counters.Erased != 1 {
		t.Fatal("b has not erased the record")
	}
	return c.oneWinner(x, y)
}

func eraseEarly(t *testing.T) string {
	c := newCluster(t, "abc")
	c.set("abc", value("x"))
	c.set("ab", clientop.GuardedValue{})
	c.run("ab", 10*time.Minute)
	c.Queue = nil
	return c.mustRead("ac", missing)
}

// forgetPromise lets each owner in turn be the only one with a high promise.
func forgetPromise(t *testing.T) string {
	for _, ahead := range each("abc") {
		c := newCluster(t, "abc")
		c.raise(ahead)
		for _, data := range []string{"x", "y"} {
			c.set("dabc", value(data))
		}
		v, _ := c.nodes[ahead].load(kvstore.NewGuardedKey(1, kvstore.NewKey(c.key)), new(core.Out))
		if string(valueIn(v.State).Data) != "y" {
			return string(ahead) + " misses each write, although it answers"
		}
	}
	return ""
}

// forward begins a create at d, which passes it to the first owner. It returns the owners in the order in which d asks them.
func (c *cluster) forward() (x *reply, first, second, third string) {
	c.judge("d", "abc", core.Alive)
	owners := c.guard.Live[0].Owners(0)
	for _, owner := range owners {
		c.step("d", func(now core.Now, out *core.Out) {
			c.nodes["d"].contact(owner.Node).ping(now, kvstore.NewGuardedKey(1, kvstore.NewKey(c.key)), out)
		})
	}
	c.Deliver(among("abcd"))
	return c.create("d", "x"), string(owners[0].Node), string(owners[1].Node), string(owners[2].Node)
}

// The first owner's last messages were seconds late, and then it was cut off. The other two owners are near.
func waitForDistantOwner(t *testing.T) string {
	c := newCluster(t, "abc")
	owners := slices.Clone(c.nodes["a"].ownersOf(0))
	distant, asked, near := owners[0], owners[1], string(owners[1]+owners[2])
	c.judge(asked, "abc", core.Alive)
	c.setView(asked, func(v *core.View) {
		for i := range v.Peers {
			if v.Peers[i].ID == distant {
				v.Peers[i].Trip = 2 * time.Second
			}
		}
	})
	read := c.submit(asked, &clientop.Request{Op: clientop.OpGuardedGet, Guarded: &clientop.Guarded{}})
	create := c.at("other").create(asked, "x")
	if c.run(near, 3*time.Second); read.Code != contract.CodeNotFound || !create.won() {
		return fmt.Sprintf("a read ends with %v, and a write with %v", read.Code, create.Code)
	}
	return ""
}

func repeatedCreate(t *testing.T) string {
	c := newCluster(t, "abc")
	x, first, second, third := c.forward()
	c.Deliver(without[*core.Accept]("abcd"))
	c.Deliver(among(first))
	c.Queue = nil
	c.restart(each(first)[0])
	if got := c.read(second + first); got != "x" {
		t.Fatalf("the first try has left %s", got)
	}
	c.set(second+third, clientop.GuardedValue{})
	if c.run("d"+second+third, time.Second); !x.won() {
		t.Errorf("the create has ended with %v", x.Code)
	}
	return c.mustRead(second+third, missing)
}

func lateAfterLoss(t *testing.T) string {
	c := newCluster(t, "abc")
	c.set("abc", value("y"))
	x, _, second, third := c.forward()
	if c.run("d"+second+third, minPatience+time.Millisecond); x.Code != contract.CodeConditionFailed {
		t.Fatalf("the create has ended with %v", x.Code)
	}
	c.write(each(second)[0], clientop.GuardedWrite{}) // before the limit of the first try
	c.Deliver(among(second + third))
	c.run("abcd", time.Second)
	return c.mustRead("abc", missing)
}

func readUndecided(t *testing.T) string {
	c := newCluster(t, "abc")
	c.create("d", "x")
	c.Deliver(without[*core.Accept]("abcd"))
	c.Deliver(among("ad"))
	c.Queue = nil
	first := c.read("ab")
	return c.mustRead("bc", first)
}

// setExpiring writes x with an expiry in three seconds.
func (c *cluster) setExpiring() {
	x := value("x")
	x.Expires = int64(c.Now + 3*time.Second)
	c.set("abc", x)
}

func expiryUnstored(t *testing.T) string {
	c := newCluster(t, "abc")
	c.setExpiring()
	c.nodes["a"].skew = 5 * time.Second
	if got := c.read("ab"); got != missing {
		t.Fatalf("a reads %s after the end", got)
	}
	return c.mustRead("bc", missing)
}

func wrongClock(t *testing.T) string {
	c := newCluster(t, "abc")
	c.setExpiring()
	c.nodes["a"].skew = time.Hour
	c.setView("a", func(v *core.View) { v.Clock = core.Clock{State: core.ClockWrong, Origin: time.Hour} })
	c.read("ab")
	return c.mustRead("bc", "x")
}

// setLasting writes x with a TTL, which takes a second, and returns it.
func (c *cluster) setLasting(ttl time.Duration) clientop.GuardedValue {
	x := value("x")
	x.Expires, x.TTL = int64(c.Now+ttl), ttl
	x.Version = c.set("abc", x)
	return x
}

func wallTTL(t *testing.T) string {
	c := newCluster(t, "abc")
	c.setLasting(8 * time.Second)
	c.nodes["a"].skew = 9 * time.Second
	return c.mustRead("ab", "x")
}

// oneAge has b and c report 9 s left, because they were down for 8 s.
func oneAge(t *testing.T) string {
	c := newCluster(t, "abc")
	c.setLasting(10 * time.Second)
	c.run("a", 8*time.Second)
	c.restart("b")
	c.restart("c")
	c.run("abc", 2*time.Second)
	return c.mustRead("ab", "x")
}

func ageAnew(t *testing.T) string {
	c := newCluster(t, "abc")
	c.setLasting(3 * time.Second)
	for range 3 {
		c.write("a", clientop.GuardedWrite{If: clientop.IfVersion, Version: 1})
		c.run("abc", time.Second)
	}
	return c.mustRead("ab", missing)
}

// lateWrite lets d give up a create, and delivers it after a later delete.
func lateWrite(t *testing.T) string {
	c := newCluster(t, "abc")
	x, _, _, _ := c.forward()
	for x.Code == 0 {
		c.run("d", time.Millisecond)
	}
	c.Queue = slices.DeleteFunc(c.Queue, func(e core.Envelope) bool { _, is := e.Msg.(*core.Propose); return !is })
	c.run("abc", time.Second)
	c.write("a", clientop.GuardedWrite{})
	c.Deliver(among("abc"))
	c.Deliver(among("abcd"))
	return c.mustRead("abc", missing)
}

// answerEarly has d learn that the owners are dead right after it has sent the create.
func answerEarly(t *testing.T) string {
	c := newCluster(t, "abc")
	x, _, _, _ := c.forward()
	for c.judge("d", "abc", core.Dead); x.Code == 0; {
		c.run("d", time.Millisecond)
	}
	if got := c.read("abc"); got != missing {
		t.Fatalf("the owners read %s before the create has arrived", got)
	}
	c.Deliver(among("abcd"))
	return c.mustRead("abc", missing)
}
