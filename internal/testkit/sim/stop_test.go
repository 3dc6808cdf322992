package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// In these scenarios A, B and C own the key k, and F is its first fallback.
func stopScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "stop-after-crash", Bug: "stop-by-gossip", Run: stopAfterCrash},
		{Name: "stop-cut-off-fallback", Bug: "stop-by-gossip", Run: stopCutOffFallback},
		{Name: "stop-after-first-hint", Bug: "late-first-hint", Run: stopAfterFirstHint},
		{Name: "stop-beside-silent-fallback", Bug: "stop-beside-silent-fallback", Run: stopBesideSilentFallback},
		{Name: "damaged-hint-then-stop", Bug: "hide-lost-hints", Run: damagedHintThenStop},
	}
}

func TestStopScenarios(t *testing.T) { coretest.RunScenarios(t, stopScenarios()) }

// mayStop asks a node whether another one may stop, as an operator does.
func (s *fillStage) mayStop(asked, node int) bool {
	p := s.w.nodes[asked]
	s.w.crew.askWithoutWaiting(p, &clientop.Change{Kind: clientop.StopNode, Nodes: []id.Node{nodeID(node)}})
	s.run(operatorPause)
	return p.ctl.control.Status().Decisions.Stop.Node == nodeID(node)
}

// mustPut writes x to k through a node, and returns at the answer.
func (s *fillStage) mustPut(node int) {
	s.t.Helper()
	if code := s.do(Request{Node: node, Op: clientop.OpPut, Key: "k", Value: "x"}); code != contract.CodeOK {
		s.t.Fatalf("the put ends with %v", code)
	}
}

// stopAfterCrash: C has just crashed, so B must not stop until C is back.
func stopAfterCrash(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 3))
	s.cutPower(s.w.nodes[s.c])
	if s.mayStop(s.a, s.b) {
		return "B may stop although C is down"
	}
	s.w.start(s.w.nodes[s.c])
	if s.run(5 * time.Second); !s.mayStop(s.a, s.b) {
		return "B must not stop although C is back"
	}
	return s.end()
}

// stopCutOffFallback: two fallbacks have just been cut off from the owners, and acknowledge x.
func stopCutOffFallback(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 5))
	for _, fallback := range s.list[3:] {
		s.cut(fallback, s.list[:3], true)
	}
	if s.mayStop(s.a, s.f) {
		return "F may stop although nobody knows what it stores"
	}
	return s.end()
}

// stopAfterFirstHint: F has just reported that it has delivered all hints, and gets another one.
func stopAfterFirstHint(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 4))
	hasHints := func() bool { return s.w.nodes[s.f].ctl.control.Status().Hints.Records > 0 }
	s.cut(s.a, []int{s.b, s.c}, true)
	s.run(10 * time.Second)
	s.mustPut(s.a)
	s.await("the report of the hint", hasHints)
	s.noRepairs = false
	s.await("the report of its delivery", func() bool { return !hasHints() })
	s.noRepairs = true
	s.mustPut(s.a)
	if s.mayStop(s.f, s.f) {
		return "F may stop with a hint"
	}
	return s.end()
}

// stopBesideSilentFallback: N is 5, so the quorums can spare two nodes. The fallback has a hint, and crashes.
func stopBesideSilentFallback(t *testing.T) string {
	t.Helper()
	plan := manualPlan(1, 6)
	plan.N, plan.R, plan.W = 5, 3, 3
	s := newFillStage(t, plan)
	fallback := s.list[5]
	s.put(s.a, false, s.list[2:5]...)
	s.cutPower(s.w.nodes[fallback])
	if s.mayStop(s.c, s.b) {
		return "B may stop although the fallback may be lost"
	}
	return s.end()
}

// damagedHintThenStop: x is on A, and in a hint of F, which damage destroys. A may stop only when the other owners have x.
func damagedHintThenStop(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 4))
	s.noRepairs = false
	s.await("the first comparison", func() bool { return s.refusal(s.c, clientop.StopNode, s.a) == "" })
	s.noRepairs = true
	// A crash right after the answer loses the marker for the owner that has no hint.
	s.cut(s.a, []int{s.b, s.c}, true)
	s.mustPut(s.a)
	s.cutPower(s.w.nodes[s.a])
	s.cut(s.a, []int{s.b, s.c}, false)
	s.w.start(s.w.nodes[s.a])
	s.damage(s.f, s.key().Hint(), unreadable)
	if why := s.refusal(s.c, clientop.StopNode, s.a); !strings.Contains(why, "has not compared") {
		return "A need not compare its partitions; the refusal is: " + why
	}
	s.noRepairs = false
	s.await("the permission", func() bool { return s.refusal(s.c, clientop.StopNode, s.a) == "" })
	s.replace(s.a)
	return s.end()
}
