package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

func readable(row) bool   { return false }
func unreadable(row) bool { return true }

// key returns k, which may be a row.
func (s *fillStage) key() kvstore.Key { return s.w.history.byKey["k"].stored() }

// damage lets a node discard the record at a store key, and starts it again.
func (s *fillStage) damage(node int, key []byte, isLost func(row) bool) {
	p := s.w.nodes[node]
	s.cutPower(p)
	p.disk.Recover()
	s.w.faults.discard(p, kvstore.Lost{{From: key, To: append(key, 0)}}, isLost)
	s.w.start(p)
	s.run(10 * time.Second)
}

// damagedBlockRead: A and B have x, and A discards it. A strict read without B must not say that there is no value, and B
// must not be allowed to stop. A copies only this partition, also after a restart.
func damagedBlockRead(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 3))
	for node := range 3 { // A has formed the cluster, so that it has no records of copied partitions
		if s.w.nodes[node].view.Joined {
			continue
		}
		s.a, s.b, s.c = node, (node+1)%3, (node+2)%3
	}
	s.put(s.a, true, s.c)
	s.noPulls = true
	s.damage(s.a, kvstore.NewKey([]byte("k")).Data(), unreadable)
	mayStop := s.refusal(s.c, clientop.StopNode, s.b) == ""
	s.cutPower(s.w.nodes[s.b])
	if r := s.get(s.c, true); r.Code == contract.CodeNotFound || mayStop {
		return fmt.Sprintf("without B a strict read ends with %v; B may stop: %v", r.Code, mayStop)
	}
	s.cutPower(s.w.nodes[s.a])
	s.w.start(s.w.nodes[s.a])
	s.w.start(s.w.nodes[s.b])
	s.run(10 * time.Second)
	if f := s.fill(s.a); f.Left != 1 {
		return fmt.Sprintf("A must copy %d partitions, want 1", f.Left)
	}
	s.noPulls = false
	s.awaitFilled(s.a)
	s.cutPower(s.w.nodes[s.b])
	if r := s.get(s.c, true); r.Code != contract.CodeOK {
		return fmt.Sprintf("after the copy a strict read without B ends with %v", r.Code)
	}
	s.w.start(s.w.nodes[s.b])
	return s.end()
}

// lastCopiesKept: A and B discard x, which they can still read, and C gets an empty disk. One salvage must bring x back.
func lastCopiesKept(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 3))
	s.put(s.a, true)
	s.noPulls = true
	s.damage(s.a, s.key().Data(), readable)
	s.damage(s.b, s.key().Data(), readable)
	return s.replaceAndSalvage()
}

// discardAtAllOwners lets each owner discard its readable record of k.
func (s *fillStage) discardAtAllOwners() {
	s.noPulls = true
	for _, node := range s.list[:3] {
		s.damage(node, s.key().Data(), readable)
	}
	s.noPulls = false
	s.run(time.Minute)
}

// lastTombstoneKept: all owners discard the tombstone of x, which they must not take for one that was removed.
func lastTombstoneKept(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 3))
	s.put(s.a, true)
	s.do(Request{Node: s.b, Op: clientop.OpDelete, Key: "k", Quorum: 3})
	if s.discardAtAllOwners(); s.fill(s.a).Kept != core.KeptNeeded {
		return "the last copy of the tombstone is destroyed"
	}
	return s.end()
}

// searchBesideKept: all owners discard x. A client that has seen x must not be told that there is no value.
func searchBesideKept(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 4))
	s.put(s.a, true)
	s.discardAtAllOwners()
	for _, node := range []int{s.a, s.f} {
		if code := s.do(Request{Node: node, Op: clientop.OpGet, Key: "k", Seen: true}); code != contract.CodeStale {
			return fmt.Sprintf("the read ends with %v", code)
		}
	}
	return s.end()
}

// newDiskBesideKept: only A and C have x. A discards it, and C gets an empty disk. B and C must not answer strict reads.
func newDiskBesideKept(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 3))
	s.put(s.c, true, s.b)
	s.noPulls = true
	s.damage(s.a, s.key().Data(), readable)
	return s.replaceAndSalvage()
}

// replaceAndSalvage gives C an empty disk, after which x is only in kept records, and then salvages A.
func (s *fillStage) replaceAndSalvage() string {
	s.t.Helper()
	s.replace(s.c)
	s.noPulls = false
	s.run(3 * time.Minute)
	s.cutPower(s.w.nodes[s.c]) // its stored progress must not end the wait
	s.w.start(s.w.nodes[s.c])
	s.run(time.Minute)
	if r, a, c := s.get(s.c, true), s.fill(s.a), s.fill(s.c); r.Code == contract.CodeNotFound || a.Kept != core.KeptNeeded || c.Left != 1 {
		return fmt.Sprintf("a strict read ends with %v; A reports %+v, and C %+v", r.Code, a, c)
	}
	s.w.salvage(s.w.nodes[s.a])
	s.run(time.Minute)
	for _, node := range s.list {
		if f := s.fill(node); f.IsFilling() || f.Kept != core.KeptNone {
			return fmt.Sprintf("after the salvage %v reports %+v", nodeID(node), f)
		}
	}
	if s.Key("k").Copies[s.c].Durable.IsEmpty() {
		return "C is filled without x"
	}
	return s.end()
}

// withKeptHint returns a cluster in which F has discarded its hint with x, and keeps it.
func withKeptHint(t *testing.T) *fillStage {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 4))
	s.put(s.a, false, s.b, s.c)
	s.damage(s.f, s.key().Hint(), readable)
	s.noRepairs = false
	s.run(3 * time.Minute)
	return s
}

// reapBesideKept: x is deleted. The tombstone must stay until F has salvaged and delivered x.
func reapBesideKept(t *testing.T) string {
	t.Helper()
	s := withKeptHint(t)
	s.do(Request{Node: s.b, Op: clientop.OpDelete, Key: "k", Quorum: 3})
	s.run(2 * s.w.plan.removalTime())
	s.w.salvage(s.w.nodes[s.f])
	if s.run(time.Minute); s.get(s.a, true).Code != contract.CodeNotFound {
		return "the salvage has brought a deleted value back"
	}
	return s.end()
}

// stopWithKept: F may neither stop nor leave, because its operator would then give up the disk.
func stopWithKept(t *testing.T) string {
	t.Helper()
	s := withKeptHint(t)
	mayStop := s.refusal(s.a, clientop.StopNode, s.f) == ""
	hasLeft := func() bool {
		st := s.w.nodes[s.a].ctl.control.Status()
		m := st.Member(nodeID(s.f))
		return m == nil || m.State == core.Left
	}
	s.leave(s.f)
	if s.run(5 * time.Minute); mayStop || hasLeft() {
		return fmt.Sprintf("F may stop: %v; it has left: %v", mayStop, hasLeft())
	}
	s.w.salvage(s.w.nodes[s.f])
	s.await("the end of the leave", hasLeft)
	return s.end()
}

// TestDamageBesideNewDisk checks that no operator is needed if the only filled owner has all that A keeps.
func TestDamageBesideNewDisk(t *testing.T) {
	s := newFillStage(t, manualPlan(1, 3))
	s.put(s.a, true)
	s.noPulls = true
	s.damage(s.a, s.key().Data(), readable)
	s.replace(s.c)
	s.noPulls = false
	s.awaitFilled(s.a)
	s.awaitFilled(s.c)
	if kept, found := s.fill(s.a).Kept, s.end(); kept != core.KeptNone || found != "" {
		t.Errorf("A reports the state %v of kept records: %s", kept, found)
	}
}
