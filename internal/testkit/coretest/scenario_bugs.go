//go:build simbugs

package coretest

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
)

// RunScenariosWithBugs turns on the bug of each scenario, and checks that the scenario ends in
// its failure.
func RunScenariosWithBugs(t *testing.T, all []Scenario) {
	t.Cleanup(func() { bug.Set(bug.None) })
	for _, s := range all {
		t.Run(s.Name, func(t *testing.T) {
			bug.Set(s.Bug)
			bad := s.Run(t)
			if bad == "" {
				t.Errorf("no failure with the bug %v", s.Bug)
			}
			t.Log(bad)
		})
	}
}
