package sim_test

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/sim"
)

// TestRows runs clusters whose keys are mostly rows, with ranges and watchers.
func TestRows(t *testing.T) {
	var total sim.Stats
	for seed := range uint64(4) {
		r := sim.Run(sim.NewPlan(seed, 30*time.Minute).WithRows(), nil)
		check(t, r)
		total.Add(&r.Stats)
	}
	s := total.Rows
	for what, n := range map[string]uint64{
		"short ranges": s.ShortRanges, "ranges with fallbacks": s.SloppyRanges, "events": s.Events, "notices": s.Notices,
		"resets": s.Resets, "moves to another source": s.Moves, "restarts of a source": s.Restarted, "comparisons": s.Checked,
	} {
		if n == 0 {
			t.Errorf("the runs had no %s", what)
		}
	}
}
