package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// In these scenarios A, B and C own the key k. The disks of A and B are copied while k has the value v.
func oldDiskScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "carry-own-versions", Bug: "carry-own-versions", Run: carryOwnVersions},
		{Name: "carry-beside-old-peer", Bug: "carry-own-versions", Run: carryBesideOldPeer},
		{Name: "overwrite-proof", Bug: "overwrite-proof", Run: overwriteProof},
		{Name: "trust-unverified", Bug: "trust-unverified", Run: trustUnverified},
		{Name: "empty-witness", Bug: "empty-witness", Run: refillBesideOldDisk},
		{Name: "refill-from-unverified", Bug: "refill-from-unverified", Run: refillBesideOldDisk},
		{Name: "verify-among-known", Bug: "verify-among-known", Run: verifyAmongKnown},
		{Name: "reap-unverified", Bug: "reap-unverified", Run: reapUnverified},
	}
}

func TestOldDiskScenarios(t *testing.T) {
	long.Only(t)
	coretest.RunScenarios(t, oldDiskScenarios())
}

type oldDiskStage struct{ *fillStage }

func newOldDiskStage(t *testing.T) oldDiskStage {
	t.Helper()
	s := oldDiskStage{newFillStage(t, manualPlan(1, 3))}
	s.noRepairs, s.w.plan.Swaps = false, false
	s.mustDo(Request{Node: s.a, Op: clientop.OpPut, Key: "k", Value: "v", Quorum: 3})
	s.must(s.Snapshot(s.a))
	s.must(s.Snapshot(s.b))
	return s
}

// deleteAndRemove deletes k, and waits until its tombstone is removed.
func (s oldDiskStage) deleteAndRemove() {
	s.t.Helper()
	s.mustDo(Request{Node: s.a, Op: clientop.OpDelete, Key: "k", Quorum: 3})
	if s.run(removalTime); !s.w.history.byKey["k"].tombstoneRemoved {
		s.t.Fatal("the tombstone is not removed")
	}
}

// revertPair cuts C off, and starts A and B from their copies, with right clocks.
func (s oldDiskStage) revertPair() {
	s.t.Helper()
	s.isolate(true, s.c)
	for _, n := range []int{s.a, s.b} {
		p := s.w.nodes[n]
		s.must(s.Kill(n))
		s.w.revert(p, s.snapshots[n])
		p.lostDisk.pair, p.lostDisk.provablyOld = 1, true
	}
	s.must(s.Start(s.a))
	s.must(s.Start(s.b))
	s.run(5 * time.Second)
}

// expectAside connects all nodes, and returns the violations, or how many nodes have not set their data aside.
func (s oldDiskStage) expectAside(nodes uint64) string {
	s.w.hold = nil
	s.cut(s.c, []int{s.a, s.b}, false)
	s.cut(s.a, []int{s.b}, false)
	s.run(time.Minute)
	if n := s.w.report.Stats.LostDisks.SetAside; n != nodes {
		return fmt.Sprintf("%d nodes have set their data aside, want %d", n, nodes)
	}
	return s.end()
}

// carryOwnVersions: A runs alone on its copy. A put replaces v by x, and fails. A restarts, and a put of y beside x fails too.
func carryOwnVersions(t *testing.T) string {
	t.Helper()
	s := newOldDiskStage(t)
	s.run(removalTime)
	s.revertAlone(s.a)
	s.do(Request{Node: s.a, Op: clientop.OpPut, Key: "k", Value: "x"})
	s.restart(s.a)
	s.do(Request{Node: s.a, Op: clientop.OpPut, Key: "k", Value: "y", Blind: true})
	s.SetClock(s.a, 0)
	return s.expectAside(1)
}

// carryBesideOldPeer: A replaces v by x, B adds y, and both writes are acknowledged. Only A restarts.
func carryBesideOldPeer(t *testing.T) string {
	t.Helper()
	s := newOldDiskStage(t)
	s.run(removalTime)
	s.revertPair()
	s.mustDo(Request{Node: s.a, Op: clientop.OpPut, Key: "k", Value: "x"})
	s.mustDo(Request{Node: s.b, Op: clientop.OpPut, Key: "k", Value: "y", Blind: true})
	s.restart(s.a)
	found := s.expectAside(2)
	if n := s.w.report.Stats.Excuses[oldDisk]; found == "" && n != 1 {
		t.Errorf("the excuse was needed %d times, want once", n)
	}
	return found
}

// overwriteProof: A and B confirm each other, and restart before they reach C.
func overwriteProof(t *testing.T) string {
	t.Helper()
	s := newOldDiskStage(t)
	s.deleteAndRemove()
	s.revertPair()
	s.restart(s.a)
	s.restart(s.b)
	return s.expectAside(2)
}

// trustUnverified: A and B confirm each other. When the network heals, a read reaches C before any gossip does.
func trustUnverified(t *testing.T) string {
	t.Helper()
	s := newOldDiskStage(t)
	s.deleteAndRemove()
	s.revertPair()
	s.also = func(e *core.Envelope) time.Duration {
		if e.Req.Machine() == core.MachineMembership && (e.From == nodeID(s.c) || e.To == nodeID(s.c)) {
			return core.Never
		}
		return 0
	}
	s.isolate(false, s.c)
	s.do(Request{Node: s.a, Op: clientop.OpGet, Key: "k", Quorum: 3})
	s.do(Request{Node: s.c, Op: clientop.OpGet, Key: "k", Quorum: 3})
	return s.expectAside(2)
}

// refillBesideOldDisk: only A reaches C, and sets its data aside. B restarts, and sees only the empty disk of A.
func refillBesideOldDisk(t *testing.T) string {
	t.Helper()
	s := newOldDiskStage(t)
	s.deleteAndRemove()
	s.revertPair()
	s.cut(s.a, []int{s.c}, false)
	s.run(time.Minute)
	s.restart(s.b)
	s.do(Request{Node: s.b, Op: clientop.OpGet, Key: "k"})
	s.run(time.Minute)
	return s.expectAside(2)
}

// verifyAmongKnown: after the disks were copied, C is removed, and joins again with a new disk. A reaches C, and sets its data aside. Then B
// reaches only A, and hears of the removal before it gets the new record of C.
func verifyAmongKnown(t *testing.T) string {
	t.Helper()
	s := newOldDiskStage(t)
	s.must(s.Kill(s.c))
	s.run(time.Minute)
	s.commandAt(s.a, &clientop.Change{Kind: clientop.RemoveNodes, Nodes: []id.Node{nodeID(s.c)}, Force: true})
	s.run(changeTime)
	s.must(s.Start(s.c))
	s.run(changeTime)
	s.deleteAndRemove()
	s.revertPair()
	s.cut(s.a, []int{s.b}, true)
	s.cut(s.a, []int{s.c}, false)
	s.run(time.Minute)
	s.cut(s.a, []int{s.c}, true)
	s.cut(s.a, []int{s.b}, false)
	if s.run(10 * time.Second); !s.w.nodes[s.b].view.Unverified {
		return "the old copy counts as verified"
	}
	return s.expectAside(2)
}

// reapUnverified: all nodes lose power, and F, which is no holder of k, stays down. The others confirm each other, and their
// peers get no new stamps. A's disk is copied, k is deleted, and A starts from the copy.
func reapUnverified(t *testing.T) string {
	t.Helper()
	s := newHolderStage(t)
	s.setLimit(1, s.a)
	s.run(removalTime)
	for n := range MaxNodes {
		s.must(s.Kill(n))
	}
	s.run(removalTime)
	for n := range MaxNodes {
		if n != s.f {
			s.must(s.Start(n))
		}
	}
	s.run(time.Minute)
	s.expectOK("the put", s.do(Request{Node: s.a, Op: clientop.OpPut, Key: "k", Value: "v"}))
	s.must(s.Snapshot(s.a))
	s.expectOK("the delete", s.do(Request{Node: s.a, Op: clientop.OpDelete, Key: "k"}))
	s.run(removalTime)
	s.must(s.Revert(s.a))
	s.run(2 * time.Minute)
	return s.end()
}

// A node whose disk is not verified tells its peers no new stamps, so they cannot recognize a copy from that time.
func TestCopyOfAnUnverifiedDiskIsNotProvablyOld(t *testing.T) {
	c := formCluster(manualPlan(1, 3), nil)
	c.RunUntil(c.Now() + 2*provableAfter)
	w, p := c.w, c.w.nodes[0]
	w.manual = false
	if !w.isProvablyOld(p, time.Hour) {
		t.Fatal("the copy of a verified disk is not provably old")
	}
	verified, unverified := p.view, *p.view
	unverified.Unverified = true
	p.view = &unverified
	during := w.isProvablyOld(p, time.Hour)
	oldDiskChecker{w.facts}.observe(viewChanges{p, verified})
	p.view = verified
	if after := w.isProvablyOld(p, time.Hour); during || after {
		t.Errorf("provably old while the disk is not verified: %t; just after that: %t", during, after)
	}
}
