package operator_test

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// layoutOf returns a layout after another one, which may be nil.
func layoutOf(t *testing.T, after *ring.Layout, replicas int, names ...id.Node) *ring.Layout {
	t.Helper()
	var members []ring.Member
	for _, n := range names {
		members = append(members, ring.Member{ID: n, Weight: 1})
	}
	l, err := ring.Form(16, replicas, members)
	if after != nil {
		l, err = after.Plan(after.Name().Number+1, members, replicas)
	}
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// TestWaits checks whom the cluster waits for. n1 to n4 are members, and n1 is asked.
func TestWaits(t *testing.T) {
	four := layoutOf(t, nil, 3, "n1", "n2", "n3", "n4")
	three := layoutOf(t, four, 3, "n1", "n2", "n3")
	leaves := func(st *telemetry.ClusterStatus) {
		st.Decisions = st.Decisions.WithLeaving(decision.Leaving{Disk: st.Members[3].Disk()})
	}
	sync := func(st *telemetry.ClusterStatus) {
		for i := range st.Members {
			st.Members[i].Synced, st.Members[i].Stamp = three.Name(), st.Layouts.Stamp()
		}
	}
	die := func(st *telemetry.ClusterStatus, members ...int) {
		for _, i := range members {
			st.Members[i].Status = core.Dead
		}
	}
	copying := core.LayoutState{Live: []*ring.Layout{four, three}, Phase: core.PhaseCopy}
	moved := core.LayoutState{Live: []*ring.Layout{four, three}, Phase: core.PhaseMoved}
	for name, test := range map[string]struct {
		layouts core.LayoutState
		change  func(st *telemetry.ClusterStatus)
		want    []core.Wait
	}{
		"no cluster": {core.LayoutState{}, func(st *telemetry.ClusterStatus) { st.Members = nil }, nil},
		"no change":  {core.LayoutState{Live: []*ring.Layout{four}, Phase: core.PhaseDone}, func(*telemetry.ClusterStatus) {}, nil},
		"the next layout is not planned yet": {
			core.LayoutState{Live: []*ring.Layout{four}, Phase: core.PhaseDone},
			func(st *telemetry.ClusterStatus) { leaves(st); die(st, 0) },
			[]core.Wait{{Node: "n2", Why: "it plans the next layout when the members have not changed for some time"}},
		},
		"too few nodes know the layout": {
			core.LayoutState{Live: []*ring.Layout{four}, Phase: core.PhaseDone},
			func(st *telemetry.ClusterStatus) { leaves(st); die(st, 1, 2) },
			[]core.Wait{
				{Node: "n2", Why: "it does not answer, and more than half of the 4 nodes must agree"},
				{Node: "n3", Why: "it does not answer, and more than half of the 4 nodes must agree"},
			},
		},
		"copying": {
			copying,
			func(st *telemetry.ClusterStatus) {
				leaves(st)
				die(st, 2)
				st.Members[1].Synced = three.Name()
				st.Pulls, st.PullsLeft = 5, 2
			},
			[]core.Wait{{Node: "n1", Why: "it has copied 3 of 5 partitions"}, {Node: "n3", Why: "it does not answer, and has not copied its partitions"}},
		},
		"an owner has missed the change": {
			copying,
			func(st *telemetry.ClusterStatus) {
				leaves(st)
				die(st, 2)
				st.Members[2].Stamp = core.Stamp{Layout: four.Name(), Phase: core.PhaseDone}
			},
			[]core.Wait{{Node: "n3", Why: "it does not answer, and has not copied its partitions"}},
		},
		"a source of copies is missing": {
			copying,
			func(st *telemetry.ClusterStatus) {
				leaves(st)
				sync(st)
				die(st, 2, 3)
				st.Members[0].Synced = ring.Name{}
			},
			[]core.Wait{
				{Node: "n1", Why: "it is copying its partitions"},
				{Node: "n3", Why: "it does not answer, and has writes that others must copy"},
				{Node: "n4", Why: "it does not answer, and has writes that others must copy"},
			},
		},
		"a removed source is not missing": {
			copying,
			func(st *telemetry.ClusterStatus) {
				sync(st)
				st.Members[0].Synced, st.Members = ring.Name{}, st.Members[:3]
			},
			[]core.Wait{{Node: "n1", Why: "it is copying its partitions"}},
		},
		"too few voters": {
			copying,
			func(st *telemetry.ClusterStatus) {
				for _, m := range st.Members {
					st.Decisions.Voters = append(st.Decisions.Voters, m.Disk())
				}
				leaves(st)
				sync(st)
				die(st, 1, 3)
			},
			[]core.Wait{
				{Node: "n2", Why: "it does not answer, and more than half of the 4 nodes must agree"},
				{Node: "n4", Why: "it does not answer, and more than half of the 4 nodes must agree"},
			},
		},
		"a cancelled change": {copying, func(st *telemetry.ClusterStatus) { st.Decisions.Cancelled = three.Name() }, nil},
		"reads move": {
			moved,
			func(st *telemetry.ClusterStatus) {
				sync(st)
				st.Members[1].Stamp, st.Members[3].Stamp = core.Stamp{}, core.Stamp{}
				die(st, 3)
			},
			[]core.Wait{
				{Node: "n2", Why: "it still answers reads using the old layout"},
				{Node: "n4", Why: "it does not answer, and may still answer reads using the old layout"},
			},
		},
		"a node that leaves has hints": {
			core.LayoutState{Live: []*ring.Layout{three}, Phase: core.PhaseDone},
			func(st *telemetry.ClusterStatus) { leaves(st); sync(st) },
			[]core.Wait{{Node: "n4", Why: "it still stores writes for other nodes"}},
		},
		"this node leaves and has hints": {
			core.LayoutState{Live: []*ring.Layout{three}, Phase: core.PhaseDone},
			func(st *telemetry.ClusterStatus) {
				leaves(st)
				sync(st)
				st.Self, st.UnownedPartitions = "n4", 2
				st.Hints = core.HintReport{Records: 7, Pending: []core.HintsPending{{Target: "n1"}, {Target: "n2"}}}
			},
			[]core.Wait{{Node: "n4", Why: "it still stores keys of 2 partitions for their new owners, and 7 keys with writes that n1, n2 missed"}},
		},
		"too few nodes can take the hints of a node that leaves": {
			core.LayoutState{Live: []*ring.Layout{three}, Phase: core.PhaseDone},
			func(st *telemetry.ClusterStatus) { leaves(st); sync(st); die(st, 1); die(st, 2) },
			[]core.Wait{
				{Node: "n4", Why: "it still stores writes for other nodes"},
				{Node: "n2", Why: "it does not answer, and n4 must give each write that it still stores to its owner or to 2 other nodes"},
				{Node: "n3", Why: "it does not answer, and n4 must give each write that it still stores to its owner or to 2 other nodes"},
			},
		},
		"a node has left": {
			core.LayoutState{Live: []*ring.Layout{three}, Phase: core.PhaseDone},
			func(st *telemetry.ClusterStatus) { leaves(st); sync(st); st.Members[3].State = core.Left },
			nil,
		},
	} {
		st := telemetry.ClusterStatus{Self: "n1", Layouts: test.layouts, Quorums: ring.Quorums{R: 2, W: 2}}
		for _, n := range []id.Node{"n1", "n2", "n3", "n4"} {
			st.Members = append(st.Members, telemetry.MemberStatus{ID: n, Weight: 1, State: core.Active, Status: core.Alive})
		}
		test.change(&st)
		if got := operator.Waits(&st); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %+v\nwant %+v", name, got, test.want)
		}
	}
}

// A permission ends when the node is back, or did not stop in time.
func TestStopping(t *testing.T) {
	const until = time.Hour
	for name, test := range map[string]struct {
		start   uint64
		status  core.Status
		stopped bool
		reached bool
		at      time.Duration
		may     bool
	}{
		"it may stop":                  {1, core.Alive, false, true, until - 1, true},
		"it has stopped":               {1, core.Dead, true, true, until + 1, true},
		"it is back":                   {2, core.Alive, false, true, until - 1, false},
		"it is heard, but not reached": {2, core.Alive, false, false, until - 1, true},
		"it did not stop":              {1, core.Alive, false, true, until, false},
		"it starts, and waits":         {2, core.Dead, false, false, until + 1, true},
	} {
		st := telemetry.ClusterStatus{
			Members:   []telemetry.MemberStatus{{ID: "n1", Start: test.start, Stopped: test.stopped, Status: test.status, Reached: test.reached}},
			Decisions: decision.State{Stop: decision.Stop{Node: "n1", Start: 1, Until: int64(until)}},
		}
		if got := operator.Stopping(&st, test.at); (got.Node != "") != test.may {
			t.Errorf("%s: %+v", name, got)
		}
	}
	if got := operator.Stopping(new(telemetry.ClusterStatus), 0); got != (decision.Stop{}) {
		t.Errorf("without a permission: %+v", got)
	}
}
