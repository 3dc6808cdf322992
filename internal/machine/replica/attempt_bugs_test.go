//go:build simbugs

package replica

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// TestAttemptScenariosNeedTheirRules checks that each scenario fails when its rule is turned off.
func TestAttemptScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, attemptScenarios())
}
