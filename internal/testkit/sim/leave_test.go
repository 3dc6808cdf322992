package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func leaveScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "one-successor", Bug: "pass-to-fewer", Run: oneSuccessor},
		{Name: "cut-off-planner", Bug: "plan-alone", Run: cutOffPlanner},
	}
}

func TestLeaveScenarios(t *testing.T) { coretest.RunScenarios(t, leaveScenarios()) }

// stage is a cluster in which a scenario chooses each request and fault.
type stage struct {
	*Cluster
	t *testing.T
}

func (s stage) run(d time.Duration) { s.RunUntil(s.Now() + d) }

// await runs until something has happened.
func (s stage) await(what string, happened func() bool) {
	s.t.Helper()
	for end := s.Now() + 10*time.Minute; !happened(); s.RunUntil(s.Next()) {
		if s.Now() > end || s.w.aborted {
			s.t.Fatalf("%s has not happened: %v", what, s.Violations())
		}
	}
}

// do sends a request, and returns the code of its result.
func (s stage) do(r Request) (code contract.Code) {
	s.t.Helper()
	done := false
	if err := s.Submit(r, func(res *clientop.Result) { code, done = res.Code, true }); err != nil {
		s.t.Fatal(err)
	}
	s.await("the answer", func() bool { return done })
	return code
}

// leave tells a node to leave, and returns when that is decided. Nobody stops the node, and it joins again when the
// faults end.
func (s stage) leave(node int) {
	s.t.Helper()
	o := &operator{kind: Leave, node: s.w.nodes[node]}
	s.w.crew.addOperator(o)
	s.await("the decision", func() bool { return o.state != opAsking })
	s.w.crew.endOperator(o)
}

// delayPlans restarts nodes with a layout delay that lets two changes share a layout.
func (s stage) delayPlans(nodes []int) {
	s.w.plan.LayoutDelay = time.Minute
	for _, n := range nodes {
		s.cutPower(s.w.nodes[n])
		s.w.start(s.w.nodes[n])
	}
	s.run(10 * time.Second)
}

// cut cuts or mends the links between a node and some others.
func (s stage) cut(node int, others []int, cut bool) {
	for _, other := range others {
		s.SetCut(node, other, cut)
	}
}

// violations ends all faults, and returns what the checkers have found.
func (s stage) violations() string {
	if s.Check(); len(s.Violations()) == 0 {
		return ""
	}
	return fmt.Sprint(s.Violations())
}

// oneSuccessor plays the scenario one-successor: x is on its owner A, and in a hint of F. F leaves, and reaches
// only A. Then A loses its disk. G connects A with the others, and takes no hints because it leaves too.
func oneSuccessor(t *testing.T) string {
	t.Helper()
	s := stage{NewCluster(1, 5, nil), t}
	var list []int
	for _, n := range s.Layout().AppendPreference(nil, s.Layout().Partition([]byte("k")), -1) {
		list = append(list, peerIndex(n))
	}
	a, b, c, f, g := list[0], list[1], list[2], list[3], list[4]
	s.delayPlans(list)
	s.cut(a, []int{b, c, g}, true)
	s.cut(f, []int{b, c, g}, true)
	if code := s.do(Request{Node: a, Op: clientop.OpPut, Key: "k", Value: "x"}); code != contract.CodeOK {
		t.Fatalf("the put ends with %v", code)
	}
	s.leave(g)
	s.SetCut(a, g, false)
	s.leave(f)
	s.await("the next layout", func() bool { return !s.w.nodes[f].view.Layouts.Newest().Has(s.w.nodes[f].id) })
	s.run(time.Minute)
	if err := s.Wipe(a); err != nil {
		return err.Error()
	}
	return s.violations()
}

// cutOffPlanner plays the scenario cut-off-planner: the first node leaves, plans the next layout, and is cut off.
// Another node leaves too, and the others finish this change. One of them misses their writes, and is the first that
// the first node reaches again. Strict reads must not miss the writes. Digests order two layouts of one number, so each
// other node has its turn.
func cutOffPlanner(t *testing.T) string {
	t.Helper()
	others := []int{1, 2, 3, 4, 5}
	for _, second := range others {
		s := stage{NewCluster(1, 6, nil), t}
		s.delayPlans(others)
		s.leave(0)
		s.await("the plan", func() bool { return s.w.nodes[0].view.Layouts.Phase == core.PhaseCopy })
		s.cut(0, others, true)
		s.leave(second)
		s.run(5 * time.Minute)
		rest := slices.DeleteFunc(slices.Clone(others), func(n int) bool { return n == second })
		behind, stays := rest[0], rest[1]
		if l := s.w.nodes[stays].view.Layouts; l.Phase != core.PhaseDone || len(l.Newest().Members()) != 4 {
			t.Fatalf("the others have not finished their change: %v", l.Stamp())
		}
		s.cut(behind, append(rest[1:], second), true)
		for i := range 32 {
			s.do(Request{Node: stays, Op: clientop.OpPut, Key: fmt.Sprint(i), Value: "x", Strict: true})
		}
		s.cut(0, []int{behind}, false)
		s.run(time.Minute)
		for i := range 32 {
			s.do(Request{Client: 1, Op: clientop.OpGet, Key: fmt.Sprint(i), Strict: true})
		}
		s.cut(0, others, false)
		s.cut(behind, append(rest[1:], second), false)
		for i := range 4 * 32 {
			s.do(Request{Client: 1, Node: i / 32 % 2 * stays, Op: clientop.OpGet, Key: fmt.Sprint(i % 32), Strict: true})
		}
		if bad := s.violations(); bad != "" {
			return bad
		}
	}
	return ""
}
