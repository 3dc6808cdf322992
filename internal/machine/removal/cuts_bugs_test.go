//go:build simbugs

package removal

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// Each scenario must fail when the bug turns its rule off.
func TestCutScenariosNeedTheirRules(t *testing.T) { coretest.RunScenariosWithBugs(t, cutScenarios()) }
