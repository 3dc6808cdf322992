package httpapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func TestHealthDuringRefill(t *testing.T) {
	for _, c := range []struct {
		nodes, query string
		want         int
	}{
		{"raa", "", 200},
		{"raa", "?filled=false", 200},
		{"raa", "?filled=true", 503},
		{"ara", "?filled=true", 200},
		{"rrd", "?filled=true", 200}, // clients have no other node
	} {
		w := call(t, &fake{status: *coretest.Status(t, c.nodes)}, http.MethodGet, "/health"+c.query, "")
		if w.Code != c.want || strings.Contains(w.Body.String(), `"refill":{"partitions":16,"left":4`) != (c.nodes[0] == 'r') {
			t.Errorf("%+v: %d %s", c, w.Code, w.Body)
		}
	}
	wantStatus(t, call(t, &fake{status: *coretest.Status(t, "aaa")}, http.MethodGet, "/health?filled=perhaps", ""), http.StatusBadRequest)
}

// With all=true a node finds empty disks of which gossip has not told it.
func TestLayoutAsksAllOwners(t *testing.T) {
	st, refills := *coretest.Status(t, "aaddr"), *coretest.Status(t, "araaa")
	refills.Self = "n2"
	filled := *coretest.Status(t, "aaaaa")
	filled.Self = "n5"
	for i, there := range map[int]telemetry.ClusterStatus{1: refills, 2: {Self: "n3"}, 3: {Self: "another"}, 4: filled} {
		s := httptest.NewServer(newServer(&fake{status: there}))
		defer s.Close()
		st.Members[i].Addr = s.Listener.Addr().String()
	}
	var got []string
	for _, n := range askLayout(t, st, "/v1/layout?all=true&timeout=1m").Nodes {
		got = append(got, fmt.Sprint(n.Health, " ", n.Refill != nil))
	}
	if diff := cmp.Diff([]string{"serving false", "serving true", "waiting false", "silent false", "serving true"}, got); diff != "" {
		t.Errorf("the health, and whether the node refills (-want +got):\n%s", diff)
	}
}

// The status advises only removals that the voters and operator.Apply accept.
func TestAdvice(t *testing.T) {
	elsewhere, expelled := *coretest.Status(t, "aad"), *coretest.Status(t, "add")
	elsewhere.Members[2].HomeID, expelled.ExpelledBy = "us", "n2"
	for name, c := range map[string]struct {
		st   telemetry.ClusterStatus
		want nodestatus.Advice
	}{
		"healthy":               {*coretest.Status(t, "aaa"), nodestatus.Advice{}},
		"one is dead":           {*coretest.Status(t, "aad"), nodestatus.Advice{Remove: []string{"n3"}}},
		"no majority":           {*coretest.Status(t, "add"), nodestatus.Advice{Remove: []string{"n2", "n3"}, Force: true}},
		"writes may be lost":    {*coretest.Status(t, "aaadd"), nodestatus.Advice{Remove: []string{"n4", "n5"}, Force: true}},
		"a voter may not agree": {*coretest.Status(t, "asd"), nodestatus.Advice{}},
		"another datacentre":    {elsewhere, nodestatus.Advice{}},
		"this node was removed": {expelled, nodestatus.Advice{}},
	} {
		var got nodestatus.Status
		if err := json.Unmarshal(call(t, &fake{status: c.st}, http.MethodGet, "/v1/status", "").Body.Bytes(), &got); err != nil {
			t.Fatal(err)
		}
		if !cmp.Equal(got.Advice, c.want) {
			t.Errorf("%s: %+v; want %+v", name, got.Advice, c.want)
		}
	}
}
