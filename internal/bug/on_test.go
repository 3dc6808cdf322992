//go:build simbugs

package bug_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/bug"
)

func TestSetTurnsOnOneBug(t *testing.T) {
	all := declared(t)
	t.Cleanup(func() { bug.Set(bug.None) })
	for _, b := range all {
		bug.Set(b)
		for _, other := range all {
			if bug.On(other) != (other == b) {
				t.Errorf("with %v set, On(%v) = %v", b, other, bug.On(other))
			}
		}
	}
}
