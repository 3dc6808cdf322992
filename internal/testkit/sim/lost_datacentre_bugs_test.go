//go:build simbugs

package sim

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
)

// TestLostDatacentreNeedsItsRule checks that a disk which the others have never heard of brings deleted values back.
func TestLostDatacentreNeedsItsRule(t *testing.T) {
	t.Cleanup(func() { bug.Set(bug.None) })
	bug.Set("remove-known-disks")
	bad := lostDatacentre(t)
	if bad == "" {
		t.Errorf("no failure with the bug %v", "remove-known-disks")
	}
	t.Log(bad)
}
