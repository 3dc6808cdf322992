//go:build simbugs

package sim

import (
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
)

func TestTwoTypesNeedTheirRule(t *testing.T) {
	bug.Set("drop-hidden-type")
	t.Cleanup(func() { bug.Set(bug.None) })
	if r := twoTypesInACut(t); !slices.Contains(r.Checkers(), "not lost") {
		t.Errorf("the model has not found the bug: %v", r.Violations)
	}
}
