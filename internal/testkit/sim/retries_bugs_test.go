//go:build simbugs

package sim

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// TestRetryScenariosNeedTheirRules checks that each scenario fails when its rule is turned off.
func TestRetryScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, retryScenarios())
}
