//go:build simbugs

package membership_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// Each scenario of layout changes must fail when its rule is turned off by a seeded bug.
func TestTransitionScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, []coretest.Scenario{
		{Name: "read-gap-retire", Bug: "retire-at-once", Run: readGapRetire},
		{Name: "two-layouts-six", Bug: "synced-by-number", Run: twoLayoutsSix},
	})
}

// The same for the changes of operators.
func TestOperatorScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, operatorScenarios())
}

// The same for older programs.
func TestFormatScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, formatScenarios())
}

// The same for the start of equal new nodes.
func TestFirstStartNeedsItsRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, []coretest.Scenario{
		{Name: "lone-founder", Bug: "serve-forming", Run: loneFounder},
		{Name: "two-founders", Bug: "leave-founder", Run: twoFounders},
		{Name: "first-node-wiped", Bug: "form-at-once", Run: firstNodeReturns},
		{Name: "first-node-called-late", Bug: "serve-when-called", Run: firstNodeIsCalledLate},
	})
}

// The same for datacentres with their own copies.
func TestDatacentreScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, datacentreScenarios())
}

// The same for datacentres that were removed.
func TestLostDatacentreScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, lostDatacentreScenarios())
}
