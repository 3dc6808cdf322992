//go:build simbugs

package antientropy

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
)

func TestCellsNeedTheirCheck(t *testing.T) {
	t.Cleanup(func() { bug.Set(bug.None) })
	bug.Set("locate-unchecked")
	if repairsCrowdedCells(t) {
		t.Error("all keys were repaired in spite of the bug")
	}
}
