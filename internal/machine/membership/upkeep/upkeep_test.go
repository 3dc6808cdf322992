package upkeep_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/diskage"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/guarding"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/layouts"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/upkeep"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/voting"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
	"github.com/dynamo-kv/dynamo/internal/testkit/membertest"
)

// start returns the upkeep of the first of three members.
func start(t *testing.T, votes decision.Votes) (*upkeep.Upkeep, membertest.Node) {
	t.Helper()
	n := membertest.Start(t, "a", "b", "c")
	d := diskage.New(diskage.Config{ForceServe: true}, new(stored.State), n.Roster, n.Health, n.Counters)
	d.Begin(core.Now{})
	pl := layouts.New(layouts.Config{}, false, n.Topology, n.Health, n.Roster, n.Counters)
	v := voting.New(votes, n.Topology, n.Roster, nil, n.Rand, n.Counters) // it proposes nothing
	return upkeep.New(n.Topology, n.Health, n.Roster, d, pl, v, guarding.New(stored.Guard{}, n.Topology, n.Roster, d)), n
}

func TestAcceptedValueIsCompleted(t *testing.T) {
	u, _ := start(t, decision.Votes{Number: 2, Value: decision.State{Number: 2}})
	if u.Advance(core.Now{}); u.Wanted.Apply != nil || u.Next() == core.Never {
		t.Fatalf("its proposer gets no time: %+v, next at %v", u.Wanted, u.Next())
	}
	at := u.Next()
	if u.Advance(core.Now{Mono: at}); u.Wanted.Apply == nil || u.Wanted.At != at || u.Next() != core.Never {
		t.Errorf("at %v it wants %+v, next at %v", at, u.Wanted, u.Next())
	}
}

// Reads move when all members have copied the layout, and no new datacentre copies from the old one. The
// news of that datacentre alone must be enough: no record changes with them.
func TestReadsMoveWhenANewDatacentreIsFilled(t *testing.T) {
	u, n := start(t, decision.Votes{})
	top, old := n.Topology, n.Topology.Layouts.Newest()
	next, err := old.Plan(2, old.Members()[1:], 3)
	if err != nil {
		t.Fatal(err)
	}
	dc := decision.Datacentre{Name: "us", Founders: []decision.Disk{{Node: "x"}}, Layout: old.Name()}
	divided := top.Decisions.WithDatacentre(dc)
	top.Learn(&divided)
	top.SetLayouts(core.LayoutState{Live: []*ring.Layout{old, next}, Phase: core.PhaseCopy})
	top.Publish()
	for _, m := range next.Members() {
		n.Hear(core.Now{}, m.ID, func(m *core.Member) { m.Synced = next.Name() })
	}
	if u.Advance(core.Now{}); u.Wanted.Apply != nil {
		t.Fatal("reads move while the datacentre copies")
	}
	top.LearnDatacentre(&core.GossipState{DatacentreID: dc.ID(), Layouts: core.LayoutState{Live: []*ring.Layout{next}, Phase: core.PhaseDone}})
	if u.Advance(core.Now{}); u.Wanted.Apply == nil {
		t.Fatal("reads do not move when the datacentre has its data")
	}
	if got, _, _ := u.Wanted.Apply(top.Decisions); got.Moved != next.Name() || len(got.Voters) != 2 {
		t.Errorf("it wants %+v", got)
	}
}

func scenarios() []coretest.Scenario {
	return []coretest.Scenario{{Name: "replaced-plan", Bug: "move-replaced-plan", Run: replacedPlan}}
}

func TestScenarios(t *testing.T) { coretest.RunScenarios(t, scenarios()) }

// replacedPlan plays the scenario replaced-plan: all members have copied layout 2, and the voters have allowed
// layout 4, which only a node that is cut off has.
func replacedPlan(t *testing.T) string {
	t.Helper()
	u, n := start(t, decision.Votes{})
	top, old := n.Topology, n.Topology.Layouts.Newest()
	next, err := old.Plan(2, old.Members()[1:], 3)
	if err != nil {
		t.Fatal(err)
	}
	replaced := top.Decisions.WithPlan(ring.Name{Number: 4, Digest: 7})
	top.Learn(&replaced)
	top.SetLayouts(core.LayoutState{Live: []*ring.Layout{old, next}, Phase: core.PhaseCopy})
	top.Publish()
	for _, m := range next.Members() {
		n.Hear(core.Now{}, m.ID, func(m *core.Member) { m.Synced = next.Name() })
	}
	if u.Advance(core.Now{}); u.Wanted.Apply != nil {
		return "reads move to layout 2, and will return to layout 1 when layout 4 arrives"
	}
	return ""
}

// A node that has newer decisions than layouts must not make the members of its layout the voters again.
func TestVotersDoNotGoBack(t *testing.T) {
	u, n := start(t, decision.Votes{})
	moved := n.Topology.Decisions.WithVoters(n.Topology.Decisions.Voters[1:])
	moved.Moved = ring.Name{Number: 2, Digest: 7}
	n.Topology.Learn(&moved)
	if u.Advance(core.Now{}); u.Wanted.Apply != nil {
		t.Error("it proposes a change")
	}
}
