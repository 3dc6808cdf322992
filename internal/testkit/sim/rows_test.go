package sim_test

import (
	"fmt"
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

// TestPrunedAtSomeOwners runs a seed that ends while only two owners have pruned a clock. The checker of hints must accept that.
func TestPrunedAtSomeOwners(t *testing.T) {
	check(t, sim.Run(sim.NewPlan(200000111, time.Hour).WithRestores().WithRows().WithDamage(), nil))
}

// TestRowRegressions runs the seeds that have failed once.
func TestRowRegressions(t *testing.T) {
	for seed, what := range map[uint64]string{
		240000066: "the checker expected an overwrite to replace the increments that it had missed, although a new TTL had followed it",
		270000280: "the checker expected a removed node that reaches nobody to know the latest writes",
		270000045: "the checker left too little time to repair 31 rows of one partition between two datacentres",
	} {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			t.Log(what)
			check(t, sim.Run(sim.NewPlan(seed, time.Hour).WithRows(), nil))
		})
	}
}
