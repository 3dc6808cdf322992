//go:build simbugs

package sim

import (
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
)

// TestDiskScenariosNeedTheirRules checks that each scenario fails when its rule is turned off.
func TestDiskScenariosNeedTheirRules(t *testing.T) {
	t.Cleanup(func() { bug.Set(bug.None) })
	for _, s := range diskScenarios() {
		if s.bug == bug.None {
			continue
		}
		t.Run(s.name, func(t *testing.T) {
			bug.Set(s.bug)
			r := s.run()
			if !slices.Contains(r.Checkers(), s.checker) {
				t.Errorf("the checker %s does not find the bug %v; violations of %v; %v", s.checker, s.bug, r.Checkers(), &r.Stats.LostDisks)
			}
			for _, v := range r.Violations {
				t.Log(v)
			}
		})
	}
}
