//go:build simbugs

package upkeep_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// TestScenariosNeedTheirRules checks that each scenario fails when its rule is turned off.
func TestScenariosNeedTheirRules(t *testing.T) { coretest.RunScenariosWithBugs(t, scenarios()) }
