package httpapi

import (
	"encoding/json"
	"io"
	"net/http"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/server/explain"
)

// dividedStatus is the status of n1 in us. n2 is in eu, the first datacentre, and n3 in ap.
func dividedStatus(t *testing.T) telemetry.ClusterStatus {
	t.Helper()
	layoutOf := func(m ring.Member) core.LayoutState {
		l, err := ring.Form(8, 1, []ring.Member{m})
		if err != nil {
			t.Fatal(err)
		}
		return core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone}
	}
	return telemetry.ClusterStatus{
		Self: "n1", Layouts: layoutOf(ring.Member{ID: "n1", Weight: 1}), Decisions: decision.State{Home: "us"},
		Members: []telemetry.MemberStatus{
			{ID: "n1", Datacentre: "us", HomeID: "us", State: core.Active, Status: core.Alive},
			{ID: "n2", Datacentre: "eu", State: core.Active, Status: core.Alive},
			{ID: "n3", Datacentre: "ap", HomeID: "ap", State: core.Active, Status: core.Alive},
		},
		OtherDatacentres: []core.Datacentre{
			datacentreOf("", "eu", layoutOf(ring.Member{ID: "n2", Weight: 1})), datacentreOf("ap", "ap", layoutOf(ring.Member{ID: "n3", Weight: 1})),
		},
		Hints: core.HintReport{Pending: []core.HintsPending{
			{Target: "n1", Keys: 1}, {Target: core.DatacentreOwner(""), Keys: 2}, {Target: core.DatacentreOwner("ap"), Keys: 3},
		}},
	}
}

func datacentreOf(name, datacentre string, l core.LayoutState) core.Datacentre {
	s := core.NewDatacentre(name, l)
	s.Decisions.Home = datacentre
	return s
}

// The status and explanations name datacentres, and not the owners under which hints for them are stored.
func TestHintsForDatacentres(t *testing.T) {
	b := &holder{copy: siblings("v")}
	b.status = dividedStatus(t)
	b.hint = &clientop.HintItem{Owners: []clientop.HintOwner{{Node: core.DatacentreOwner(""), Since: 1}, {Node: core.DatacentreOwner("ap"), Since: 1}}}

	w := call(t, &b.fake, http.MethodGet, "/v1/status", "")
	var got nodestatus.Status
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	want := []nodestatus.Pending{{Target: "n1", Keys: 1}, {Target: "datacentre eu", Keys: 2}, {Target: "datacentre ap", Keys: 3}}
	if diff := cmp.Diff(want, got.Hints.Pending); diff != "" {
		t.Error(diff)
	}
	for _, m := range got.Members {
		if m.Partitions != 8 {
			t.Errorf("%s has %d partitions; want all 8 in its datacentre", m.ID, m.Partitions)
		}
	}

	_, explained := explainIt(t, explainServer(b), "/v1/explain/k")
	if h := explained.Nodes[0].Held.Hint; h == nil || len(h.Owners) != 2 || h.Owners[0].ID != "datacentre eu" || h.Owners[1].ID != "datacentre ap" {
		t.Errorf("the hint is explained as %+v", h)
	}
}

// The owners are not equal while those of another datacentre have not answered.
func TestExplainAsksAllDatacentres(t *testing.T) {
	st := dividedStatus(t)
	for _, cutOff := range []id.Node{"", "n3"} {
		report := explain.Key(&st, kvstore.NewKey("k"), func(node id.Node, _ string) (*explain.Replica, error) {
			if node == cutOff {
				return nil, io.EOF
			}
			return new(explain.Replica), nil
		})
		var got []string
		for _, n := range report.Nodes {
			got = append(got, n.ID+" "+n.Role+" "+n.Datacentre)
		}
		if diff := cmp.Diff([]string{"n1 owner ", "n2 owner eu", "n3 owner ap"}, got); diff != "" || report.Equal != (cutOff == "") {
			t.Errorf("without %q, equal is %v\n%s", cutOff, report.Equal, diff)
		}
	}
}
