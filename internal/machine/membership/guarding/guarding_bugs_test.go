//go:build simbugs

package guarding_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// Each scenario must fail when the bug turns its rule off.
func TestScenariosNeedTheirRules(t *testing.T) { coretest.RunScenariosWithBugs(t, scenarios()) }
