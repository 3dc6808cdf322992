//go:build simbugs

package sim

import (
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
)

func TestUpgradeNeedsItsRule(t *testing.T) {
	bug.Set("agree-without-dead")
	t.Cleanup(func() { bug.Set(bug.None) })
	if r := upgradeBesideDeadNode(core.FormatGuarded); !slices.Contains(r.Checkers(), "format") {
		t.Errorf("the checker of formats has not found the bug: %v", r.Violations)
	}
}
