package redis

import (
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// A node that owns half of the partitions reports twice the keys that it stores.
func TestKeysOfTheClusterAreEstimated(t *testing.T) {
	layout, err := ring.Form(16, 1, []ring.Member{{ID: "n1", Weight: 1}, {ID: "n2", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		node   id.Node
		stored uint64
		want   string
	}{{"n1", 500, "db0:keys=1000,expires=0,avg_ttl=0\n"}, {"n1", 0, ""}, {"spare", 0, ""}} {
		s := &session{server: &Server{StoredKeys: func() []uint64 { return []uint64{test.stored} }}}
		st := telemetry.ClusterStatus{Self: test.node, Layouts: core.LayoutState{Live: []*ring.Layout{layout}, Phase: core.PhaseDone}}
		if got := s.describeKeys(&st); got != test.want {
			t.Errorf("%s with %d keys: %q, want %q", test.node, test.stored, got, test.want)
		}
	}
}

func TestKeyspaceHasTheNumbersOfTheClient(t *testing.T) {
	layout, err := ring.Form(16, 1, []ring.Member{{ID: "n1", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	st := telemetry.ClusterStatus{Self: "n1", Layouts: core.LayoutState{Live: []*ring.Layout{layout}, Phase: core.PhaseDone}}
	server := &Server{StoredKeys: func() []uint64 { return []uint64{10, 11, 12} }}
	for selected, want := range []string{
		"db0:keys=12 db1:keys=11 db100:keys=10 ", "db0:keys=12 db1:keys=11 db100:keys=10 ", "db1:keys=11 db2:keys=12 db100:keys=10 ",
	} {
		s := &session{server: server, selected: kvstore.DatabaseNumber(selected), database0: 2}
		if got := strings.ReplaceAll(s.describeKeys(&st), ",expires=0,avg_ttl=0\n", " "); got != want {
			t.Errorf("in database %d: %q, want %q", selected, got, want)
		}
	}
}
