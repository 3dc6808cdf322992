//go:build simbugs

package sim_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
	"github.com/dynamo-kv/dynamo/internal/testkit/bugedit"
	"github.com/dynamo-kv/dynamo/internal/testkit/sim"
)

// TestSeededBugs proves that the checkers find mistakes.
func TestSeededBugs(t *testing.T) {
	t.Cleanup(func() { bug.Set(bug.None) })
	plans := map[string]func(*sim.Plan) *sim.Plan{
		"":             func(p *sim.Plan) *sim.Plan { return p },
		"absentees":    (*sim.Plan).WithAbsentees,
		"caches":       withCaches,
		"counts":       withCounts,
		"damage":       func(p *sim.Plan) *sim.Plan { return p.WithDamage().WithGuarded() },
		"disruptions":  func(p *sim.Plan) *sim.Plan { return disruptedPlan(p.Seed, 3) },
		"five-owners":  func(p *sim.Plan) *sim.Plan { return disruptedPlan(p.Seed, 5) },
		"guarded":      (*sim.Plan).WithGuarded,
		"restores":     (*sim.Plan).WithRestores,
		"rows":         (*sim.Plan).WithRows,
		"shutdowns":    withForwardsToStopping,
		"small-disks":  (*sim.Plan).WithSmallDisks,
		"swaps":        (*sim.Plan).WithSwaps,
		"transactions": (*sim.Plan).WithTransactions,
	}
	records, err := bugedit.Records()
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range records {
		if r.Search == nil {
			continue
		}
		t.Run(string(r.Name), func(t *testing.T) {
			if plans[r.Search.Plans] == nil {
				t.Fatalf("there are no plans named %q", r.Search.Plans)
			}
			bug.Set(r.Name)
			mustBeFound(t, r.Name, r.Search, plans[r.Search.Plans])
		})
	}
}

func mustBeFound(t *testing.T, name bug.Bug, s *bugedit.Search, change func(*sim.Plan) *sim.Plan) {
	missing := slices.Clone(s.Checkers)
	for _, seed := range s.Order() {
		plan := change(sim.NewPlan(seed, time.Hour))
		plan.PrefetchTime = 0 // no seeded bug needs prefetches, and their delays would change which seeds find a bug
		plan.Rows, plan.StopAt = plan.Rows || sim.RowsInScenarios, missing
		if !strings.HasPrefix(string(name), "large-") { // indexes of large keys would bypass the edited code
			plan.LargeVersions = 0
		}
		r := sim.Run(plan, nil)
		missing = slices.DeleteFunc(missing, func(checker string) bool {
			i := slices.IndexFunc(r.Violations, func(v sim.Violation) bool { return v.Checker == checker })
			if i >= 0 {
				t.Logf("seed %d: %v", seed, r.Violations[i])
			}
			return i >= 0
		})
		if len(missing) == 0 {
			return
		}
	}
	t.Errorf("the bug %v was not found by %s within %d seeds", name, strings.Join(missing, ", "), s.Seeds)
}
