//go:build simbugs

package sim

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func TestFullScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, fullScenarios())
}

func TestStopScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, stopScenarios())
}
