package overview

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/server/history"
)

func TestOnlyOldestOverdueKeyHasNote(t *testing.T) {
	since := map[string]time.Duration{"n1": 2 * time.Hour, "n2": time.Hour}
	report := func(node string) *Report {
		st := nodestatus.Of(telemetry.ClusterStatus{
			Self: id.Node(node), Serving: true, UnderReplicated: true, Removal: core.Removal{Blocker: "n4", OverdueSince: since[node]},
		}, time.UTC)
		return Own(&st, "", 0, history.Series{}, time.Now())
	}
	st := telemetry.ClusterStatus{Self: "n1"}
	for _, n := range []id.Node{"n1", "n2", "n3", "n4"} {
		st.Members = append(st.Members, telemetry.MemberStatus{ID: n, Addr: string(n), Status: core.Alive})
	}
	st.Members[3].Status = core.Dead
	got := Collect(&st, func() *Report { return report("n1") }, func(addr string) (Overview, error) {
		return Overview{Nodes: []Node{{ID: addr, Report: report(addr)}}}, nil
	})
	for i, want := range []int{1, 2, 1} { // each node is also under-replicated
		if n := got.Nodes[i]; len(n.Report.Notes) != want {
			t.Errorf("%s has the notes %v; want %d", n.ID, n.Report.Notes, want)
		}
	}
}
