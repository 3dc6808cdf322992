//go:build simbugs

package sim

import (
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// TestFillScenariosNeedTheirRules checks that each scenario fails when its rule is turned off.
func TestFillScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, fillScenarios())
}

func TestClockScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, clockScenarios())
}

func TestRowScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, slices.DeleteFunc(rowScenarios(), func(s coretest.Scenario) bool { return s.Bug == bug.None }))
}
