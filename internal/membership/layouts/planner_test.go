package layouts_test

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/membership/layouts"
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
	pl.Plan(core.Now{}, true)
	pl.Plan(core.Now{Mono: pl.PlanAt}, true)
	expect("after the plan", core.PhaseCopy)
	moved := top.Decisions
	moved.Number, moved.Moved = 2, top.Layouts.Newest().Name()
	top.Learn(&moved)
	expect("after the decision", core.PhaseMoved)
	adopt := func(m *core.Member) { m.Stamp = top.Layouts.Stamp() }
	n.Hear(core.Now{}, "b", adopt)
	expect("while two old owners answer reads", core.PhaseMoved)
	n.Hear(core.Now{}, "c", adopt)
	expect("when one old owner answers reads", core.PhaseDone)
}
