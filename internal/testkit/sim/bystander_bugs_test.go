//go:build simbugs

package sim

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// TestBystanderScenariosNeedTheirRules checks that each scenario fails when its rule is turned off.
func TestBystanderScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, bystanderScenarios())
}
