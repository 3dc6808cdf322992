//go:build simbugs

package handoff

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// TestScenariosNeedTheirRules checks that each scenario fails when its rule is switched off.
func TestScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, append(append(hintScenarios(), refillScenarios()...),
		coretest.Scenario{Name: "read-gap-pull", Bug: "pull-from-one", Run: readGapPull},
		coretest.Scenario{Name: "read-gap-stay", Bug: "stay-without-copy", Run: readGapStay},
	))
}
