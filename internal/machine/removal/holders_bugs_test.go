//go:build simbugs

package removal

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// TestHolderScenariosNeedTheirRules checks that each scenario fails when its rule is turned off.
func TestHolderScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, holderScenarios())
}
