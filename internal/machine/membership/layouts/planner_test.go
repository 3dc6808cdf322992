package layouts_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/layouts"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
	"github.com/dynamo-kv/dynamo/internal/testkit/membertest"
)

func unchanged(*core.Member) {}

// start returns the planner of the first of three members. A fourth one has just joined.
func start(t *testing.T) (*layouts.Planner, membertest.Node) {
	t.Helper()
	n := membertest.Start(t, "a", "b", "c")
	n.Hear(core.Now{}, "d", unchanged)
	cfg := layouts.Config{Shards: 1, R: 2, LayoutDelay: time.Second, LayoutAuto: true}
	return layouts.New(cfg, false, n.Topology, n.Health, n.Roster, n.Counters), n
}

// decide gives a node the next decision.
func decide(n membertest.Node, s decision.State) {
	s.Number++
	n.Topology.Learn(&s)
}

// plan lets the layout delay pass, and returns what the planner proposes, or nil.
func plan(pl *layouts.Planner) *ring.Layout {
	if pl.Plan(core.Now{}, true); pl.PlanAt != core.Never {
		pl.Plan(core.Now{Mono: pl.PlanAt}, true)
	}
	return pl.Proposed
}

// A node uses a plan of another one if its own is the same. If it differs, or was replaced, the next
// one is higher than the other plan, and than the layout that would follow if that were cancelled.
func TestPlansOfOthers(t *testing.T) {
	pl, n := start(t)
	top := n.Topology
	n.Hear(core.Now{}, "b", unchanged)
	same := plan(pl).Name()
	decide(n, top.Decisions.WithPlan(same))
	pl = layouts.New(layouts.Config{LayoutAuto: true}, false, top, n.Health, n.Roster, n.Counters)
	if plan(pl) != nil || top.Layouts.Newest().Name() != same {
		t.Fatalf("it uses %v; want %v", top.Layouts.Stamp(), same)
	}
	top.Publish()
	decide(n, top.Decisions.WithPlan(ring.Name{Number: 4, Digest: 7}))
	next := plan(pl)
	if next == nil || next.Name().Number != 6 || next.Parent() != top.Layouts.Live[0].Name() {
		t.Fatalf("after plan 4 it proposes %v; want 6, from the current layout", next)
	}
}

func scenarios() []coretest.Scenario {
	return []coretest.Scenario{{Name: "planner-behind", Bug: "plan-behind", Run: plannerBehind}}
}

func TestScenarios(t *testing.T) { coretest.RunScenarios(t, scenarios()) }

// plannerBehind plays the scenario planner-behind: a node learns from a vote that reads have moved to a
// layout that it does not have. It may plan from its own only if no peer has that one either.
func plannerBehind(t *testing.T) string {
	t.Helper()
	pl, n := start(t)
	n.Hear(core.Now{}, "b", unchanged)
	moved := n.Topology.Decisions
	moved.Moved = ring.Name{Number: 2, Digest: 7}
	decide(n, moved)
	if next := plan(pl); next != nil {
		return fmt.Sprintf("it plans %v from %v, whose owners miss the writes of %v", next.Name(), next.Parent(), moved.Moved)
	}
	for _, p := range n.Roster.Peers {
		p.Stamp, p.Decided = n.Topology.Layouts.Stamp(), n.Topology.Decisions.Number
	}
	if next := plan(pl); next == nil || next.Name().Number != 3 {
		t.Errorf("when layout 2 is lost it proposes %v; want 3", next)
	}
	return ""
}

func TestWhenANodePlans(t *testing.T) {
	pl, n := start(t)
	expect := func(when string, now time.Duration, confirmed bool, want time.Duration) {
		t.Helper()
		if pl.Plan(core.Now{Mono: now}, confirmed); pl.PlanAt != want {
			t.Fatalf("%s it plans at %v; want %v", when, pl.PlanAt, want)
		}
	}
	expect("without a majority", 0, true, core.Never)
	n.Hear(core.Now{}, "b", unchanged)
	expect("with a disk that is not confirmed", 0, false, core.Never)
	expect("with a majority", 0, true, time.Second)
	n.Hear(core.Now{}, "e", unchanged)
	expect("after a further member has joined", time.Second/2, true, 3*time.Second/2)
	expect("after the plan", 3*time.Second/2, true, core.Never)
	if phase := n.Topology.Layouts.Phase; phase != core.PhaseDone {
		t.Fatalf("without a decision the phase is %v", phase)
	}
	decide(n, n.Topology.Decisions.WithPlan(pl.Proposed.Name()))
	expect("after the decision", 3*time.Second/2, true, core.Never)
	if l := n.Topology.Layouts; l.Phase != core.PhaseCopy || len(l.Newest().Members()) != 5 {
		t.Errorf("the layouts are %v, with %d members", l.Stamp(), len(l.Newest().Members()))
	}
}

func TestPhasesEnd(t *testing.T) {
	pl, n := start(t)
	top := n.Topology
	expect := func(when string, want core.Phase) {
		t.Helper()
		top.Publish()
		if pl.AdvancePhase(); top.Layouts.Phase != want {
			t.Fatalf("%s the phase is %v; want %v", when, top.Layouts.Phase, want)
		}
	}
	n.Hear(core.Now{}, "b", unchanged)
	decide(n, top.Decisions.WithPlan(plan(pl).Name()))
	pl.Plan(core.Now{}, true)
	expect("after the plan", core.PhaseCopy)
	moved := top.Decisions
	moved.Moved = top.Layouts.Newest().Name()
	decide(n, moved)
	expect("after the decision", core.PhaseMoved)
	adopt := func(m *core.Member) { m.Stamp = top.Layouts.Stamp() }
	n.Hear(core.Now{}, "b", adopt)
	expect("while two old owners answer reads", core.PhaseMoved)
	n.Hear(core.Now{}, "c", adopt)
	expect("when one old owner answers reads", core.PhaseDone)
}
