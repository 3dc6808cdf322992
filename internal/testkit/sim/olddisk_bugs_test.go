//go:build simbugs

package sim

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// TestOldDiskScenariosNeedTheirRules checks that each scenario fails when its rule is turned off.
func TestOldDiskScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, oldDiskScenarios())
}

// TestRestartScenariosNeedTheirRules checks that each scenario fails when its rule is turned off.
func TestRestartScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, restartScenarios())
}
