//go:build simbugs

package removal

import (
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// Each scenario must fail when the bug turns its rule off.
func TestScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, slices.Concat(scenarios(), roundScenarios(), clockScenarios(), expiryScenarios(), livesScenarios(), silentScenarios()))
}
