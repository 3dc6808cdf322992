//go:build simbugs

package bug_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
)

func TestSetTurnsOnSeveralBugs(t *testing.T) {
	t.Cleanup(func() { bug.Set(bug.None) })
	bug.Set(bug.EqualDots, bug.ReapEarly)
	if !bug.On(bug.EqualDots) || !bug.On(bug.ReapEarly) || bug.On(bug.HintsExpire) {
		t.Error("Set has not turned on exactly its two bugs")
	}
}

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
