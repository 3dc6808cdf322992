//go:build simbugs

package sim

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// TestLeaveScenariosNeedTheirRules checks that each scenario fails when its rule is turned off.
func TestLeaveScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, leaveScenarios())
}
