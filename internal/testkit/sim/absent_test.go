package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

// newOutdatedStage forms a cluster of A and a spare node, which is switched off. The cluster grows to A, B and C, and gets x.
// Then A starts with an empty disk, and reaches only the spare node.
func newOutdatedStage(t *testing.T, w int) *fillStage {
	t.Helper()
	plan := manualPlan(1, 4)
	plan.W = w
	plan.Initial = 2
	plan.HasSpare = true
	s := &fillStage{stage: stage{formCluster(plan, nil), t}, a: 0, b: 2, c: 3}
	s.must(s.Kill(spareNode))
	s.w.startNextNode()
	s.w.startNextNode()
	s.await("the growth", func() bool {
		live := s.w.nodes[s.a].view.Layouts.Live
		return len(live) == 1 && live[0].OwnerCount() == 3
	})
	s.put(s.a, true)
	s.cut(s.a, []int{s.b, s.c}, true)
	s.cut(spareNode, []int{s.b, s.c}, true)
	s.must(s.Start(spareNode))
	s.replace(s.a)
	s.run(5 * time.Minute)
	if owners := s.w.nodes[s.a].view.ReadLayout().OwnerCount(); owners != 1 {
		t.Fatalf("the new disk has a layout with %d owners; want the first one", owners)
	}
	return s
}

// outdatedRead: the new disk is the only owner in its layout. It must not say that there is no value in a strict read, or to the
// client that has written x.
func outdatedRead(t *testing.T) string {
	t.Helper()
	s := newOutdatedStage(t, 2)
	if code := s.get(s.a, true).Code; code != contract.CodeQuorum {
		return fmt.Sprintf("a strict read ends with %v", code)
	}
	if code := s.do(Request{Node: s.a, Op: clientop.OpGet, Key: "k", Seen: true}); code != contract.CodeStale {
		return fmt.Sprintf("a read of the writer ends with %v", code)
	}
	if code := s.get(s.a, false).Code; code != contract.CodeNotFound {
		return fmt.Sprintf("a sloppy read ends with %v", code)
	}
	return s.end()
}

// outdatedWrite: the new disk must not acknowledge a strict write alone, because a strict read of B and C would miss it. It takes
// sloppy writes, because it reaches W nodes. They have a single copy until they reach B and C, as the manual says.
func outdatedWrite(t *testing.T) string {
	t.Helper()
	s := newOutdatedStage(t, 2)
	for _, node := range []int{s.a, spareNode} {
		if code := s.do(Request{Node: node, Op: clientop.OpPut, Key: "k", Value: "strict", Strict: true}); code != contract.CodeQuorum {
			return fmt.Sprintf("a strict write ends with %v", code)
		}
	}
	if code := s.do(Request{Node: s.a, Op: clientop.OpPut, Key: "k", Value: "sloppy"}); code != contract.CodeOK {
		return fmt.Sprintf("a sloppy write ends with %v", code)
	}
	if s.w.report.Stats.Excuses[outdatedLayout] == 0 {
		return "the single copy needs no excuse"
	}
	noted := func(c checker) bool {
		missing, ok := c.(*missingChecker)
		return ok && len(missing.fewCopies) > 0
	}
	if !slices.ContainsFunc(s.w.checkers, noted) {
		return "the checker of pending hints expects reads to find the single copy"
	}
	return s.end()
}

// outdatedFewMembers: W is 3, and the new disk knows only the spare node. It must not acknowledge a sloppy write with one copy,
// unless the client asks for that.
func outdatedFewMembers(t *testing.T) string {
	t.Helper()
	s := newOutdatedStage(t, 3)
	for _, node := range []int{s.a, spareNode} {
		if code := s.do(Request{Node: node, Op: clientop.OpPut, Key: "k", Value: "y"}); code != contract.CodeQuorum {
			return fmt.Sprintf("a sloppy write ends with %v", code)
		}
	}
	st := s.w.nodes[s.a].ctl.control.Status()
	if nodestatus.AvailabilityOf(&st, nodestatus.Policy{}).Writes.Unavailable == 0 {
		return "the status says that writes work"
	}
	s.mustDo(Request{Node: s.a, Op: clientop.OpPut, Key: "k", Value: "z", Quorum: 1})
	return s.end()
}

// unadmittedWrite: W is 1, and the new disk of A reaches only one of the two other voters. It cannot know that it is still an
// owner, so it acknowledges no strict write until they have admitted it.
func unadmittedWrite(t *testing.T) string {
	t.Helper()
	return writeAloneUnadmitted(t, 1, 0)
}

// unadmittedSmallWrite is unadmittedWrite in a cluster with W=2, where the request asks for W=1.
func unadmittedSmallWrite(t *testing.T) string {
	t.Helper()
	return writeAloneUnadmitted(t, 2, 1)
}

func writeAloneUnadmitted(t *testing.T, configuredW, chosenW int) string {
	t.Helper()
	plan := manualPlan(1, 3)
	plan.R = 3
	plan.W = configuredW
	s := newFillStage(t, plan)
	s.noPulls = true
	s.must(s.Kill(s.c))
	s.replace(s.a)
	if code := s.do(Request{Node: s.a, Op: clientop.OpPut, Key: "k", Value: "early", Strict: true, Quorum: chosenW}); code != contract.CodeQuorum {
		return fmt.Sprintf("a strict write ends with %v", code)
	}
	s.must(s.Start(s.c))
	s.run(10 * time.Second)
	s.put(s.a, true)
	return s.end()
}

// TestRefillNeedsNoOperator replaces a disk in clusters where one voter survives, with and without another copy.
func TestRefillNeedsNoOperator(t *testing.T) {
	for _, replicas := range []int{1, 2} {
		plan := manualPlan(1, 2)
		plan.N, plan.R, plan.W = replicas, replicas, replicas
		s := newFillStage(t, plan)
		s.replace(s.a)
		s.awaitFilled(s.a)
		s.put(s.a, true)
		if bad := s.end(); bad != "" {
			t.Errorf("with N=%d: %s", replicas, bad)
		}
	}
}

// TestLayoutLostWithItsDisks: C is off while the layout changes, and then A and B lose their disks. No node can know of that change,
// so the cluster goes on from the layout of C.
func TestLayoutLostWithItsDisks(t *testing.T) {
	s := newFillStage(t, manualPlan(1, 3))
	changeLayout := func(limit int) {
		s.commandAt(s.a, &clientop.Change{Kind: clientop.SetFallbacks, Fallbacks: limit})
		s.run(changeTime)
	}
	s.w.mayLimit = true
	s.must(s.Kill(s.c))
	changeLayout(1)
	s.must(s.Kill(s.a))
	s.must(s.Kill(s.b))
	s.must(s.Start(s.c))
	s.replace(s.a)
	s.replace(s.b)
	s.run(changeTime)
	changeLayout(2)
	changeLayout(3)
	if bad := s.end(); bad != "" {
		t.Error(bad)
	}
}
