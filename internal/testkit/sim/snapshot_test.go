package sim

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// newFormerOwnerStage takes a snapshot of A, and then moves the partition of k from A to another node. N is 2.
func newFormerOwnerStage(t *testing.T, r, w int) *fillStage {
	t.Helper()
	plan := manualPlan(1, 4)
	plan.N, plan.R, plan.W = 2, r, w
	plan.Weights = []uint32{100, 100, 100, 100}
	s := newFillStage(t, plan)
	s.noRepairs = false
	s.must(s.Snapshot(s.a))
	s.w.nodes[s.a].weight = 1
	s.restart(s.a)
	s.run(2 * changeTime)
	if l := s.layouts(); l.Phase != core.PhaseDone || l.Owns(nodeID(s.a), l.Newest().Partition([]byte("k"))) {
		t.Fatalf("A still owns k in the layout %v", l.Stamp())
	}
	return s
}

func (s stage) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s stage) restart(node int) {
	s.t.Helper()
	s.must(s.Kill(node))
	s.must(s.Start(node))
	s.run(5 * time.Second)
}

// revertAlone cuts a node off, and starts it from its snapshot with the clock of that time.
func (s *fillStage) revertAlone(node int) {
	s.t.Helper()
	s.isolate(true, node)
	s.SetClock(node, s.snapshots[node].at-s.w.now)
	s.must(s.Revert(node))
	s.run(5 * time.Second)
}

// reconnect ends what revertAlone has begun.
func (s *fillStage) reconnect(node int) {
	s.SetClock(node, 0)
	s.isolate(false, node)
	s.run(changeTime)
}

// A snapshot has the layout of its time. So its node answers for a partition that it has given away, and misses writes that
// its lost disk never had. The excuse ends when the node has the present layout.
func TestLayoutOfSnapshotIsExcused(t *testing.T) {
	for _, age := range []time.Duration{0, id.MaxDiskAge + time.Minute} {
		s := newFormerOwnerStage(t, 1, 2)
		s.run(age)
		s.mustDo(Request{Node: s.b, Op: clientop.OpPut, Key: "k", Value: "x", Strict: true})
		s.revertAlone(s.a)
		s.missUntilReconnected(s.a)
	}
}

// With W=1, such a node also acknowledges a strict write that the present owners lack.
func TestWriteByLayoutOfSnapshotIsExcused(t *testing.T) {
	s := newFormerOwnerStage(t, 2, 1)
	s.revertAlone(s.a)
	s.mustDo(Request{Node: s.a, Op: clientop.OpPut, Key: "k", Value: "x", Strict: true})
	s.missUntilReconnected(s.b)
}

// missUntilReconnected expects that a strict read through a node misses k with an excuse, and finds k when A is back.
func (s *fillStage) missUntilReconnected(node int) {
	s.t.Helper()
	if got := s.get(node, true); got.Code != contract.CodeNotFound {
		s.t.Fatalf("while A is isolated, a get ends with %v", got.Code)
	}
	s.reconnect(s.a)
	s.run(2 * time.Minute)
	if got := s.get(node, true); got.Code != contract.CodeOK {
		s.t.Errorf("a later get ends with %v", got.Code)
	}
	if found, n := s.end(), s.w.report.Stats.Excuses[recentCopy]; n != 1 || found != "" {
		s.t.Errorf("the excuse was needed %d times, and the violations are %q", n, found)
	}
}
