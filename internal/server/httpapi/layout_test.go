package httpapi

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

// changing returns the status of a cluster in which n2 leaves and n3 takes its place.
func changing(t *testing.T, self id.Node) telemetry.ClusterStatus {
	t.Helper()
	first, err := ring.Form(8, 1, []ring.Member{{ID: "n1", Weight: 1}, {ID: "n2", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	second, err := first.Replace(2, "n2", ring.Member{ID: "n3", Weight: 1})
	if err != nil {
		t.Fatal(err)
	}
	st := telemetry.ClusterStatus{
		Self: self, Replicas: 1, Quorums: ring.Quorums{R: 1, W: 1},
		Layouts: core.LayoutState{Live: []*ring.Layout{first, second}, Phase: core.PhaseCopy},
		Decisions: decision.State{
			Leaving: []decision.Leaving{{Node: "n2", Replacement: "n3"}},
			Removed: []decision.Removal{{}, {}},
		},
	}
	for _, n := range []id.Node{"n1", "n2", "n3"} {
		st.Members = append(st.Members, telemetry.MemberStatus{ID: n, State: core.Active, Status: core.Alive})
	}
	st.Members[0].Synced, st.Members[2].State = second.Name(), core.Joining
	return st
}

func askLayout(t *testing.T, st telemetry.ClusterStatus, target string) nodestatus.Progress {
	t.Helper()
	s := newChecked(Options{Backend: &fake{status: st}, Limits: testLimits, Peers: nodehttp.New(nodehttp.Options{}), Logger: slog.New(slog.DiscardHandler)})
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, target, http.NoBody))
	wantStatus(t, w, http.StatusOK)
	var got nodestatus.Progress
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
		t.Fatalf("%v: %s", err, w.Body)
	}
	return got
}

// The node asks the one that it waits for how far it is.
func TestLayout(t *testing.T) {
	there := changing(t, "n3")
	there.Pulls, there.PullsLeft = 4, 1
	n3 := httptest.NewServer(http.HandlerFunc(newServer(&fake{status: there}).ServePeer))
	defer n3.Close()
	st := changing(t, "n1")
	st.Members[2].Addr = n3.Listener.Addr().String()
	st.Decisions.Stop = decision.Stop{Node: "n1", Until: time.Now().Add(time.Minute).UnixNano()}

	got := askLayout(t, st, "/v1/layout?timeout=10s")
	if got.Version != 2 || got.Phase != "copying" || got.Replicas != 1 || got.R != 1 || got.W != 1 || got.Removed != 2 || got.MayStop.Node != "n1" {
		t.Errorf("%+v", got)
	}
	for i, want := range []nodestatus.Node{
		{ID: "n1", State: "active", Partitions: 4},
		{ID: "n2", State: "leaving", Partitions: 4, Replacement: "n3"},
		{ID: "n3", State: "joining", Copying: 4, Left: 1},
	} {
		n, next := got.Nodes[i], []int{4, 0, 4}[i]
		if n.NextPartitions == nil || *n.NextPartitions != next {
			t.Errorf("%s: the next partitions are %v; want %d", n.ID, n.NextPartitions, next)
		}
		n.NextPartitions, want.Status = nil, "alive"
		if n != want {
			t.Errorf("got %+v, want %+v", n, want)
		}
	}
	if want := (nodestatus.Wait{Node: "n3", Why: "it has copied 3 of 4 partitions"}); len(got.WaitsFor) != 1 || got.WaitsFor[0] != want {
		t.Errorf("waits for %+v, want %+v", got.WaitsFor, want)
	}

	own := askLayout(t, st, "/v1/layout?own=true")
	if own.Nodes[2].Copying != 0 || len(own.WaitsFor) != 1 || own.WaitsFor[0].Why != "it is copying its partitions" {
		t.Errorf("without asking others: %+v", own)
	}
	st.Members[2].Status = core.Dead
	dead := askLayout(t, st, "/v1/layout")
	if dead.Nodes[2].Copying != 0 || dead.WaitsFor[0].Why != "it does not answer, and has not copied its partitions" {
		t.Errorf("a dead node: %+v", dead)
	}
}

// A layout that does not change has no next one.
func TestStableLayout(t *testing.T) {
	st := changing(t, "n1")
	st.Layouts = core.LayoutState{Live: st.Layouts.Live[1:], Phase: core.PhaseDone}
	st.Members = st.Members[:1:1]
	st.FixedMembers = true
	st.Decisions = decision.State{}
	st.Members = append(st.Members, telemetry.MemberStatus{ID: "n3", State: core.Active, Status: core.Alive})
	got := askLayout(t, st, "/v1/layout")
	if got.Phase != "stable" || got.Nodes[0].NextPartitions != nil || got.WaitsFor == nil || got.Removed != 0 || got.MayStop != (nodestatus.Stop{}) {
		t.Errorf("%+v", got)
	}
	empty := askLayout(t, telemetry.ClusterStatus{Self: "n1", Replicas: 3}, "/v1/layout")
	if empty.Version != 0 || empty.Phase != "none" || empty.Replicas != 3 || len(empty.Nodes) != 0 {
		t.Errorf("without a cluster: %+v", empty)
	}
	for _, target := range []string{"/v1/layout?own=perhaps", "/v1/layout?r=1", "/v1/layout?timeout=0s"} {
		wantStatus(t, call(t, &fake{status: st}, http.MethodGet, target, ""), http.StatusBadRequest)
	}
}

// A member is only active if it serves.
func TestStatesOfMembers(t *testing.T) {
	for name, test := range map[string]struct {
		change func(st *telemetry.ClusterStatus, m *telemetry.MemberStatus)
		want   string
	}{
		"it serves":               {func(*telemetry.ClusterStatus, *telemetry.MemberStatus) {}, "active"},
		"it has just joined":      {func(_ *telemetry.ClusterStatus, m *telemetry.MemberStatus) { m.State = core.Joining }, "joining"},
		"a spare node":            {func(_ *telemetry.ClusterStatus, m *telemetry.MemberStatus) { m.ID, m.State = "n9", core.Leaving }, "spare"},
		"a spare node that joins": {func(_ *telemetry.ClusterStatus, m *telemetry.MemberStatus) { m.ID, m.State = "n3", core.Leaving }, "joining"},
		"it no longer leaves":     {func(_ *telemetry.ClusterStatus, m *telemetry.MemberStatus) { m.State = core.Leaving }, "active"},
		"it leaves, and does not know yet": {func(st *telemetry.ClusterStatus, m *telemetry.MemberStatus) {
			st.Decisions = st.Decisions.WithLeaving(decision.Leaving{Disk: m.Disk()})
		}, "leaving"},
		"it has left": {func(st *telemetry.ClusterStatus, m *telemetry.MemberStatus) {
			m.ID, m.State = "n9", core.Left
			st.Decisions = st.Decisions.WithLeaving(decision.Leaving{Disk: m.Disk()})
		}, "left"},
	} {
		st := changing(t, "n1")
		st.Decisions = decision.State{}
		test.change(&st, &st.Members[1])
		var got nodestatus.Status
		if err := json.Unmarshal(call(t, &fake{status: st}, http.MethodGet, "/v1/status", "").Body.Bytes(), &got); err != nil {
			t.Fatal(err)
		}
		if got.Members[1].State != test.want {
			t.Errorf("%s: %s, want %s", name, got.Members[1].State, test.want)
		}
	}
}
