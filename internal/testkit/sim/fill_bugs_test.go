//go:build simbugs

package sim

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// TestFillScenariosNeedTheirRules checks that each scenario fails when its rule is turned off.
func TestFillScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, fillScenarios())
}
