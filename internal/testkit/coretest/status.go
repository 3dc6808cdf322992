package coretest

import (
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Status returns the status of n1 in a stable cluster with N=3 and R=W=2. Each word of the datacentres has a letter for
// each node: a is alive, s is suspected, d is dead, and r refills. If there are several, they have their own copies.
func Status(t *testing.T, datacentres ...string) *telemetry.ClusterStatus {
	t.Helper()
	st := &telemetry.ClusterStatus{Self: "n1", Serving: true, Replicas: 3, Quorums: ring.Quorums{R: 2, W: 2}}
	for i, letters := range datacentres {
		var members []ring.Member
		for _, letter := range letters {
			m := telemetry.MemberStatus{
				Status: core.Alive,
				ID:     id.Node(fmt.Sprint("n", len(st.Members)+1)), Instance: 7, Weight: 1, State: core.Active,
			}
			switch letter {
			case 's':
				m.Status = core.Suspected
			case 'd':
				m.Status = core.Dead
			case 'r':
				m.Fill = core.Fill{Partitions: 16, Left: 4}
			}
			st.Members, members = append(st.Members, m), append(members, ring.Member{ID: m.ID, Weight: 1})
		}
		l, err := ring.Form(16, 3, members)
		if err != nil {
			t.Fatal(err)
		}
		layouts := core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone}
		if i == 0 {
			st.Layouts = layouts
		} else {
			st.OtherDatacentres, st.Decisions.Home = append(st.OtherDatacentres, core.NewDatacentre("us", layouts)), "eu"
		}
	}
	return st
}
