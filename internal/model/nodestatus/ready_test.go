package nodestatus_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func TestReadinessWaitsForGuardedKeys(t *testing.T) {
	for _, c := range []struct {
		nodes    string // as in coretest.Status
		newDisks int    // the first nodes have other disks than the guard names
		ready    bool
	}{
		{"aaa", 0, true},
		{"aaa", 1, false},
		{"aaa", 2, false},
		{"aad", 2, true}, // clients have no better node
		{"aaa", 3, true},
		{"arr", 3, true},
		{"raa", 3, false},
	} {
		st := coretest.Status(t, c.nodes)
		var disks []decision.Disk
		for i := range st.Members {
			m := &st.Members[i]
			m.Stamp = st.Layouts.Stamp()
			disks = append(disks, m.Disk())
			if i < c.newDisks {
				m.Instance++
			}
		}
		st.Guard = decision.NewGuard(1, false, decision.NewGroup(st.Layouts.Live, disks))
		if why := nodestatus.WhyNotFilled(st); (why == "") != c.ready {
			t.Errorf("%+v: the reason is %q", c, why)
		}
	}
}
