//go:build simbugs

package replica

import (
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// TestScenariosNeedTheirRules checks that each scenario fails when its rule is turned
// off.
func TestScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, slices.Concat(scenarios(), resetScenarios(), writeIDScenarios(), expiredScenarios(), typeScenarios(), lifeScenarios(), transactionScenarios(), rowScenarios()))
}
