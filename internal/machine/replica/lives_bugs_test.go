//go:build simbugs

package replica

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
)

// The audit must notice in random histories when a rule for lives is missing.
func TestLivesModelNeedsTheRules(t *testing.T) {
	t.Cleanup(func() { bug.Set(bug.None) })
	for _, b := range []bug.Bug{
		"replace-hidden", "drop-hidden", "removal-skips-hidden", "void-other-lives",
		"lives-expire-alone", "join-only-first", "no-links", "nothing-is-late", "late-counts-stay", "deadline-beats-never",
	} {
		bug.Set(b)
		problem := ""
		for seed := uint64(0); seed < 4000 && problem == ""; seed++ {
			problem = playLives([]types.Type{types.Value, types.Map}[seed%2], seed)
		}
		if problem == "" {
			t.Errorf("no history shows the bug %s", b)
		}
	}
}
