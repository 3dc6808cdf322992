//go:build simbugs

package sim

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// TestBarrierScenariosNeedTheirRules checks that each scenario fails when its rule is turned off.
func TestBarrierScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, barrierScenarios())
}
