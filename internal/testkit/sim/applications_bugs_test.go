//go:build simbugs

package sim

import (
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
)

func TestTwoTypesNeedTheirRules(t *testing.T) {
	t.Cleanup(func() { bug.Set(bug.None) })
	bug.Set("drop-hidden-type")
	if r := twoTypesInACut(t); !slices.Contains(r.Checkers(), "not lost") {
		t.Errorf("the model has not found that a type is removed: %v", r.Violations)
	}
	bug.Set("newest-type-wins")
	if r := twoTypesStay(t); !slices.Contains(r.Checkers(), "not lost") {
		t.Errorf("the model has not found that a type is hidden: %v", r.Violations)
	}
}
