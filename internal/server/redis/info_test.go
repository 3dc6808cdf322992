package redis

import (
	"strings"
	"testing"
	"time"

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
		stored telemetry.KeyEstimate
		want   string
	}{
		{"n1", telemetry.KeyEstimate{Keys: 500, Expiring: 100, AverageTTL: time.Minute}, "db0:keys=1000,expires=200,avg_ttl=60000\n"},
		{"n1", telemetry.KeyEstimate{}, ""},
		{"spare", telemetry.KeyEstimate{}, ""},
	} {
		s := &session{server: &Server{StoredKeys: func() []telemetry.KeyEstimate { return []telemetry.KeyEstimate{test.stored} }}}
		st := telemetry.ClusterStatus{Self: test.node, Layouts: core.LayoutState{Live: []*ring.Layout{layout}, Phase: core.PhaseDone}}
		if got := s.describeKeys(&st); got != test.want {
			t.Errorf("%s with %+v: %q, want %q", test.node, test.stored, got, test.want)
		}
	}
}

func TestKeyspaceHasTheNumbersOfTheClient(t *testing.T) {
	layout, err := ring.Form(16, 1, []ring.Member{{ID: "n1", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	st := telemetry.ClusterStatus{Self: "n1", Layouts: core.LayoutState{Live: []*ring.Layout{layout}, Phase: core.PhaseDone}}
	server := &Server{StoredKeys: func() []telemetry.KeyEstimate { return []telemetry.KeyEstimate{{Keys: 10}, {Keys: 11}, {Keys: 12}} }}
	for selected, want := range []string{
		"db0:keys=12 db1:keys=11 db100:keys=10 ", "db0:keys=12 db1:keys=11 db100:keys=10 ", "db1:keys=11 db2:keys=12 db100:keys=10 ",
	} {
		s := &session{server: server, selected: kvstore.DatabaseNumber(selected), database0: 2}
		if got := strings.ReplaceAll(s.describeKeys(&st), ",expires=0,avg_ttl=0\n", " "); got != want {
			t.Errorf("in database %d: %q, want %q", selected, got, want)
		}
	}
}
