package sim

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
)

// TestOperatorEnlargesDiskForGuardedKeys gives a full node a stable layout. Deletes free its space unless guarded keys still move.
func TestOperatorEnlargesDiskForGuardedKeys(t *testing.T) {
	for groups, want := range map[int]int{1: 0, 2: smallDiskBytes} {
		w := newFillStage(t, manualPlan(1, 3)).w
		w.plan.SmallDisks = new(SmallDiskPlan)
		p := w.nodes[0]
		view := *p.view
		view.Space, view.Guard = &core.Space{State: core.SpaceFull}, &decision.Guard{Live: make([]*decision.Group, groups)}
		p.view = &view
		if w.enlargeStuckDisks(); p.smallDisk.added != want {
			t.Errorf("with %d live groups, the operator adds %d bytes; want %d", groups, p.smallDisk.added, want)
		}
	}
}
