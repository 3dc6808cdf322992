//go:build simbugs

package library

import (
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
)

// The power cuts and checks of the virtual tests find seeded bugs, and pass without a bug.
func TestVirtualBlackoutsNeedTheirRules(t *testing.T) {
	t.Cleanup(func() { bug.Set(bug.None) })
	const budget = 5 // seeds
	for _, test := range []struct {
		bug     bug.Bug
		promise string
	}{
		{bug.None, ""},
		{"skip-fsync-wait", "no lost write"},
		{"context-covers-unseen", "contexts"},
	} {
		bug.Set(test.bug)
		caught := false
		for seed := uint64(0); seed < budget && !caught; seed++ {
			inLab(t, 4, seed, nil, func(t *testing.T, l *lab) {
				l.blackouts()
				problems := l.problems()
				if test.bug == bug.None {
					for _, p := range problems {
						t.Errorf("without a bug: %+v", p)
					}
				}
				caught = slices.ContainsFunc(problems, func(p audit.Problem) bool { return p.Promise == test.promise })
			})
			if caught {
				t.Logf("%v is found with seed %d", test.bug, seed)
			}
		}
		if !caught && test.bug != bug.None {
			t.Errorf("%v is not found by the check %q with %d seeds", test.bug, test.promise, budget)
		}
	}
}
