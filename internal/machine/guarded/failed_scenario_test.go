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
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// failedWriteScenarios play the failures in the section of README.md on failed writes.
func failedWriteScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "failed-late-accept", Bug: "failed-late-accept", Run: failedLateAccept},
		{Name: "failed-after-deadline", Bug: "failed-after-deadline", Run: failedAfterDeadline},
		{Name: "failed-before-limit", Bug: "failed-before-limit", Run: failedBeforeLimit},
		{Name: "failed-before-limit-forwarded", Bug: "failed-before-limit", Run: failedBeforeLimitForwarded},
		{Name: "failed-stop-during-round", Bug: "failed-stop-early", Run: failedStopDuringRound},
		{Name: "failed-stop-after-forward", Bug: "failed-stop-early", Run: failedStopAfterForward},
		{Name: "failed-stop-after-answer", Bug: "failed-stop-early", Run: failedStopAfterAnswer},
		{Name: "failed-round-unread", Bug: "failed-round-unread", Run: failedRoundUnread},
		{Name: "failed-large-unread", Bug: "large-promise-ignored", Run: failedLargeUnread},
		{Name: "failed-large-unlisted", Bug: "failed-large-unlisted", Run: failedLargeUnlisted},
		{Name: "failed-large-restart", Bug: "large-promise-volatile", Run: failedLargeRestart},
		{Name: "failed-round-ends", Bug: "failed-round-ends", Run: failedRoundEnds},
		{Name: "failed-restart", Bug: "failed-restart", Run: failedRestart},
		{Name: "failed-verified-early", Bug: "failed-verified-early", Run: failedVerifiedEarly},
		{Name: "failed-verified-by-majority", Bug: "failed-verified-by-majority", Run: failedVerifiedByMajority},
		{Name: "failed-verified-unrepaired", Bug: "failed-verified-unrepaired", Run: failedVerifiedUnrepaired},
		{Name: "failed-list-after-restart", Bug: "failed-scan-hides", Run: failedListAfterRestart},
		{Name: "failed-list-during-round", Bug: "failed-scan-hides", Run: failedListDuringRound},
		{Name: "seal-missing", Bug: "seal-missing", Run: sealMissing},
		{Name: "seal-ignored", Bug: "seal-ignored", Run: sealMissing},
		{Name: "seal-at-same-ballot", Bug: "seal-at-same-ballot", Run: sealAtSameBallot},
		{Name: "seal-of-older-value", Bug: "seal-ignored", Run: sealOfOlderValue},
		{Name: "seal-unrepaired", Bug: "seal-unrepaired", Run: sealUnrepaired},
		{Name: "seal-without-promise", Bug: "seal-without-promise", Run: sealWithoutPromise},
		{Name: "seal-after-damage", Bug: "seal-after-damage", Run: sealAfterDamage},
		{Name: "seal-short-round", Bug: "seal-short-round", Run: sealShortRound},
		{Name: "seal-copied-state", Bug: "seal-copied-state", Run: sealCopiedState},
		{Name: "seal-not-copied", Bug: "seal-not-copied", Run: sealNotCopied},
		{Name: "seal-own-state", Bug: "seal-own-state", Run: sealOwnState},
		{Name: "failed-copy-after-restart", Bug: "failed-copy", Run: failedCopyAfterRestart},
		{Name: "failed-copy-during-round", Bug: "failed-scan-hides", Run: failedCopyDuringRound},
		{Name: "failed-copy-of-promise", Bug: "failed-copy", Run: failedCopyOfPromise},
		{Name: "failed-erased", Bug: "failed-erased", Run: failedErased},
	}
}

func isAccept(e *core.Envelope) bool {
	_, is := e.Msg.(*core.Accept)
	return is
}

// awaitError lets a node work alone until a write has failed.
func (c *cluster) awaitError(at string, write *reply) {
	c.t.Helper()
	for end := c.Now + 4*time.Second; write.Code == 0 && c.Now < end; {
		c.runWith(at, time.Millisecond, func(*core.Envelope) bool { return false })
	}
	if write.Outcome != clientop.Unknown {
		c.t.Fatalf("the write has ended with %v and the outcome %v", write.Code, write.Outcome)
	}
}

// mustStayFailed reads through e with some owners, delivers the waiting second questions, and reads with other owners. It returns a
// failure if the two reads differ.
func (c *cluster) mustStayFailed(before, after string) string {
	c.t.Helper()
	late := slices.DeleteFunc(c.Queue, func(e core.Envelope) bool { return !isAccept(&e) })
	c.Queue = nil
	first := c.read("e" + before)
	c.Queue = late
	c.Deliver(isAccept)
	c.Queue = nil
	if second := c.read("e" + after); second != first {
		return fmt.Sprintf("after a write has failed, a read shows %.20s and the next one %.20s", first, second)
	}
	return ""
}

// forwardLate lets d forward a create, and lose its peers. The first owner gets the create shortly before d gives up.
func (c *cluster) forwardLate(first string) *reply {
	c.trust("d")
	x := c.create("d", "x")
	c.Deliver(func(e *core.Envelope) bool {
		q, isProposal := e.Msg.(*core.Propose)
		return !isProposal || q.Write == nil // the ping for the clock
	})
	c.judge("d", "abc", core.Dead)
	c.run("d", minPatience+peerTimeout/2)
	c.Deliver(func(e *core.Envelope) bool { return string(e.To) == first })
	if !slices.ContainsFunc(c.Queue, func(e core.Envelope) bool { return isAccept(&e) }) {
		c.t.Fatal("the first owner has begun no short round")
	}
	return x
}

// leaveAtOnePeer lets only the second owner accept a create, and restarts the first owner. Catch-up runs from then on.
func (c *cluster) leaveAtOnePeer(first, second string) {
	c.create(id.Node(first), "x")
	c.deliverOnly(first, second)
	c.compare = time.Minute
	c.restart(id.Node(first))
}

// refuseAndLosePeers ends a short round long before its limit. The question for the second owner is still on its way.
func (c *cluster) refuseAndLosePeers(first, second, third string) {
	c.setView(id.Node(third), func(v *core.View) { v.Acceptor = 0 })
	c.Deliver(among(first + third))
	c.setView(id.Node(third), func(v *core.View) { v.Acceptor = 1 })
	c.judge(id.Node(first), second+third, core.Dead)
}

func failedLateAccept(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.awaitError(first, c.create(id.Node(first), "x"))
	return c.mustStayFailed(second+third, second+third)
}

func failedAfterDeadline(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.awaitError("d", c.forwardLate(first))
	return c.mustStayFailed(second+third, second+third)
}

func failedBeforeLimit(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	x := c.create(id.Node(first), "x")
	c.refuseAndLosePeers(first, second, third)
	c.awaitError(first, x)
	return c.mustStayFailed(second+third, second+third)
}

func failedBeforeLimitForwarded(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	x := c.forwardLate(first)
	c.refuseAndLosePeers(first, second, third)
	c.run(first+"d", peerTimeout/10)
	c.awaitError("d", x)
	return c.mustStayFailed(second+third, second+third)
}

// stop stops a node as its runtime does, and returns when its client has the error for a write.
func (c *cluster) stop(name string, write *reply) {
	n := c.nodes[id.Node(name)]
	c.Now = max(c.Now, n.WritesFinalAt())
	c.step(id.Node(name), func(_ core.Now, out *core.Out) { n.Abandon(out) })
	if write.Code != contract.CodeStopped {
		c.t.Fatalf("the write has ended with %v", write.Code)
	}
}

func failedStopDuringRound(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.stop(first, c.create(id.Node(first), "x"))
	return c.mustStayFailed(second+third, second+third)
}

func failedStopAfterForward(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.stop("d", c.forwardLate(first))
	return c.mustStayFailed(second+third, second+third)
}

func failedStopAfterAnswer(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	x := c.forwardLate(first)
	c.refuseAndLosePeers(first, second, third)
	c.run(first+"d", peerTimeout/10)
	c.stop("d", x)
	return c.mustStayFailed(second+third, second+third)
}

func failedRoundUnread(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	x := c.forwardLate(first)
	c.deliverOnly(first, second)
	c.awaitError("d", x)
	return c.mustStayFailed(first+third, second+third)
}

// failLargeAtB lets only b accept a write that replaces a large value.
func failLargeAtB(t *testing.T) *cluster {
	c := newCluster(t, "abc")
	c.set("abc", value(largeData()))
	x := c.write("d", clientop.GuardedWrite{Value: value("x")})
	c.Deliver(without[*core.Accept]("abd"))
	c.deliverOnly("d", "b")
	c.awaitError("d", x)
	c.Queue = nil
	return c
}

func failedLargeUnread(t *testing.T) string { return failLargeAtB(t).mustStayFailed("ac", "bc") }

func failedLargeUnlisted(t *testing.T) string {
	c := failLargeAtB(t)
	return c.mustRead("ebc", c.readByList("eac"))
}

func failedLargeRestart(t *testing.T) string {
	c := newCluster(t, "abc")
	c.set("abc", value(largeData()))
	x := c.write("d", clientop.GuardedWrite{Value: value("x")})
	c.Deliver(without[*core.Accept]("abd"))
	late := slices.DeleteFunc(c.Queue, func(e core.Envelope) bool { return !isAccept(&e) || e.To != "c" })
	c.Queue = nil
	c.awaitError("d", x)
	c.restart("a")
	c.restart("b")
	c.Queue = late
	return c.mustStayFailed("abc", "bc")
}

func failedRoundEnds(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	x := c.create(id.Node(first), "x")
	c.deliverOnly(first, second)
	c.Now += 4 * time.Second // no time is left for a usual round, which would store the promise
	c.awaitError(first, x)
	return c.mustStayFailed(first+third, second+third)
}

func failedRestart(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.leaveAtOnePeer(first, second)
	return c.mustStayFailed(first+third, second+third)
}

func failedVerifiedEarly(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.create(id.Node(first), "x")
	c.compare = time.Minute
	c.restart(id.Node(first))
	c.runWith("abc", peerTimeout/2, without[*core.Accept]("abc"))
	c.deliverOnly(first, second)
	c.Now += 3 * time.Second // the timeout of the write
	return c.mustStayFailed(first+third, second+third)
}

func failedVerifiedByMajority(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.leaveAtOnePeer(first, second)
	c.run(first+third, 2*time.Minute)
	return c.mustStayFailed(first+third, second+third)
}

func failedVerifiedUnrepaired(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.leaveAtOnePeer(first, second)
	c.runWith("abc", 90*time.Second, without[*core.Prepare]("abc"))
	return c.mustStayFailed(first+third, second+third)
}

func listRequest() *clientop.Request {
	return &clientop.Request{Op: clientop.OpGuardedList, Range: new(clientop.Range), List: &clientop.ListOptions{Data: true}, Guarded: new(clientop.Guarded)}
}

// readByList lists the keys through the first of some nodes, and returns what a read would if it agreed with the list.
func (c *cluster) readByList(nodes string) string {
	c.t.Helper()
	list := c.submit(id.Node(nodes[:1]), listRequest())
	if c.Deliver(among(nodes)); list.Code == 0 {
		c.run(nodes, 2*time.Second)
	}
	if !list.won() {
		c.t.Fatalf("a list through %s has ended with %v", nodes, list.Code)
	}
	c.Queue = nil
	for _, item := range list.GuardedPage.Items {
		if string(item.Key.Bytes()) == c.key {
			return string(item.Value.Data)
		}
	}
	return missing
}

// mustListFinally lists the keys at the third owner, which prefers to ask the first one. It returns a failure if a later read differs.
func (c *cluster) mustListFinally(second, third string) string {
	c.trust(third)
	return c.mustRead("e"+second+third, c.readByList(third+"abc"))
}

func failedListAfterRestart(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.leaveAtOnePeer(first, second)
	return c.mustListFinally(second, third)
}

func failedListDuringRound(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	x := c.forwardLate(first)
	c.deliverOnly(first, second)
	c.awaitError("d", x)
	return c.mustListFinally(second, third)
}

func failedCopyAfterRestart(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.leaveAtOnePeer(first, second)
	c.move(second+third+"d", first+third+"d")
	c.restart("d")
	return c.mustStayFailed(third+"d", second+third)
}

func failedCopyDuringRound(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.create(id.Node(first), "x")
	c.deliverOnly(first, second)
	c.change(names, second+third+"d")
	if c.run(first+third+"d", peerTimeout/2); !c.finish() {
		t.Fatal("d has not copied the partition")
	}
	c.Now += 3 * time.Second // the timeout of the write
	return c.mustStayFailed(third+"d", second+third)
}

func failedCopyOfPromise(t *testing.T) string {
	c := newCluster(t, "abc")
	x := c.create("a", "x")
	c.Deliver(without[*core.Accept]("ab"))
	c.deliverOnly("a", "b")
	c.awaitError("a", x)
	c.Queue = nil
	c.move("bcd", "acd")
	return c.mustStayFailed("cd", "bc")
}

func failedErased(t *testing.T) string {
	c := newCluster(t, "abc")
	c.create("d", "z")
	c.Deliver(without[*core.Accept]("abcd"))
	c.restart("d")
	c.Queue = nil
	c.getAt("e", clientop.Guarded{}) // it decides on the empty state
	c.Deliver(without[*core.Erase]("abce"))
	x := c.create("d", "x")
	c.Deliver(without[*core.Accept]("abd"))
	c.Deliver(among("ace"))
	c.deliverOnly("d", "b")
	c.awaitError("d", x)
	return c.mustStayFailed("ac", "bc")
}
