package nodestatus_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// guardedCluster returns the status of three healthy nodes that own all guarded keys.
func guardedCluster(t *testing.T) *telemetry.ClusterStatus {
	t.Helper()
	nodes := []id.Node{"n1", "n2", "n3"}
	l, err := ring.Form(4, 3, []ring.Member{{ID: "n1", Weight: 1}, {ID: "n2", Weight: 1}, {ID: "n3", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	st := &telemetry.ClusterStatus{Self: "n1", Serving: true, Layouts: core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone}}
	var disks []decision.Disk
	for _, n := range nodes {
		m := core.Member{ID: n, Instance: 7, State: core.Active, Stamp: st.Layouts.Stamp()}
		st.Members, disks = append(st.Members, telemetry.MemberStatus{Member: m, Status: core.Alive}), append(disks, m.Acceptor())
	}
	st.Guard = decision.NewGuard(1, false, decision.NewGroup(st.Layouts.Live, disks))
	return st
}

func TestGuardedKeys(t *testing.T) {
	for name, c := range map[string]struct {
		change    func(st *telemetry.ClusterStatus)
		reachable int
		note      string // empty: there is none
	}{
		"healthy":        {func(*telemetry.ClusterStatus) {}, 3, ""},
		"one dead owner": {func(st *telemetry.ClusterStatus) { st.Members[2].Status = core.Dead }, 2, ""},
		"a dead owner and a lost disk": {
			func(st *telemetry.ClusterStatus) { st.Members[1].Renewed, st.Members[2].Status = 9, core.Dead },
			1, "in 4 of 4 partitions, because this node cannot reach a majority",
		},
		"two lost disks": {
			func(st *telemetry.ClusterStatus) { st.Members[1].Instance, st.Members = 8, st.Members[:2] },
			1, "too many disks",
		},
		"a change": {
			func(st *telemetry.ClusterStatus) {
				old := st.Guard.Newest()
				st.Members[2].Renewed = 9
				st.Guard = decision.NewGuard(2, false, old, decision.NewGroup(st.Layouts.Live, append(old.Disks[:2:2], st.Members[2].Acceptor())))
			},
			2, "have not finished: n3",
		},
	} {
		st := guardedCluster(t)
		c.change(st)
		key := nodestatus.GuardedKeyOf(st, kvstore.NewGuardedKey(2, kvstore.NewKey("lock")))
		if g := key.Groups[0]; g.Reachable != c.reachable || g.Majority != 2 || len(g.Owners) != 3 || key.Available != (c.reachable > 1) {
			t.Errorf("%s: %+v; want %d reachable owners", name, key, c.reachable)
		}
		status := nodestatus.Of(*st, time.UTC)
		notes := slices.DeleteFunc(status.Notes(time.Now()), func(n nodestatus.Note) bool { return !strings.HasPrefix(n.Text, "guarded") })
		if len(notes) != min(1, len(c.note)) || len(notes) > 0 && (!strings.Contains(notes[0].Text, c.note) || notes[0].Urgent == key.Available) {
			t.Errorf("%s: the notes are %+v; want %q", name, notes, c.note)
		}
	}
}

func TestClusterWithoutGuardedKeys(t *testing.T) {
	st := guardedCluster(t)
	st.Guard = nil
	if g := nodestatus.Of(*st, time.UTC).Guarded; g != nil {
		t.Errorf("the status has %+v", g)
	}
	if key := nodestatus.GuardedKeyOf(st, kvstore.NewGuardedKey(1, kvstore.NewKey("lock"))); len(key.Groups) > 0 {
		t.Errorf("the key has the owners %+v", key.Groups)
	}
}
