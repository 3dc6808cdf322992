package sim

import (
	"flag"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

var (
	drainRuns = flag.Int("sim.drains", 8, "number of runs in TestDrainsLoseNothing")
	drainSeed = flag.Uint64("sim.drainseed", 0, "its first seed")
)

// Operators drain datacentres amid all other faults. In ordinary runs, long cuts of the link let few drains finish.
func TestDrainsLoseNothing(t *testing.T) {
	long.Only(t)
	var sum DatacentreStats
	for seed, runs := *drainSeed, 0; runs < *drainRuns; seed++ {
		p := NewDividedPlan(seed, 15*time.Minute)
		if !slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Drains }) {
			continue
		}
		runs++
		for i := range p.Faults {
			switch f := &p.Faults[i]; {
			case f.Kind == Divide:
				f.At = 0
			case f.Kind == Cut:
				f.For = min(f.For, time.Minute)
			case f.Drains:
				p.Bursts = append(p.Bursts, p.drawBurst(core.Stream(seed, "sim/drain"), f.At-time.Second, 5*time.Second))
			}
		}
		r := Run(p, nil)
		for _, v := range r.Violations {
			t.Errorf("-sim.drains 1 -sim.drainseed %d: %v", seed, v)
		}
		add(&sum, &r.Stats.Datacentres)
	}
	t.Log(&sum)
	if sum.Drained == 0 {
		t.Error("no datacentre was drained")
	}
}
