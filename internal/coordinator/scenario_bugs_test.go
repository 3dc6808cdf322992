//go:build simbugs

package coordinator

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/bug"
)

// Each scenario must fail when its safety rule is switched off.
func TestCoordinatorScenariosNeedTheirRules(t *testing.T) {
	t.Cleanup(func() { bug.Set(bug.None) })
	for _, s := range []struct {
		name string
		bug  bug.Bug
		run  func(t *testing.T) string
	}{
		{"double-counted-fallback", bug.CountFallbackTwice, doubleCountedFallback},
		{"forward-twice", bug.ForwardTwice, forwardTwice},
		{"overwrite-unread", bug.OverwriteUnread, expiringOverwrite},
		{"wrong-clock", bug.TrustWrongClock, wrongClock},
		{"change-by-wrong-clock", bug.ChangeByWrongClock, changeByWrongClock},
		{"read-by-wrong-clock", bug.ReadByWrongClock, readByWrongClock},
		{"uncompared-clock", bug.TrustUncomparedClock, uncomparedClock},
		{"reduced-too-early", bug.ReduceAtOnce, reducedTooEarly},
		{"reduced-unmarked", bug.NoMarkers, reducedUnmarked},
		{"forgotten-seen", bug.SeekForgotten, forgottenSeen},
		{"delivered-meanwhile", bug.HintsLast, deliveredMeanwhile},
		{"passed-on-meanwhile", bug.SearchOnce, passedOnMeanwhile},
		{"change-unseen", bug.ChangeUnseen, changeUnseen},
		{"relay-lost", bug.RelayAtOnce, relayLost},
		{"each-layout", bug.VoteByOlderLayout, eachLayout},
		{"delete-while-counting", bug.ForgetCounts, deleteWhileCounting},
		{"late-forward", bug.BeginLate, lateForward},
		{"late-after-read", bug.BeginLate, lateAfterRead},
		{"late-second-version", bug.BeginLate, lateSecondVersion},
		{"stood-still", bug.IgnoreStandstill, stoodStill},
		{"repeat-elsewhere", bug.RepeatUnasked, repeatElsewhere},
		{"repeat-replaced", bug.RepeatReplaced, repeatReplaced},
		{"repeat-context", bug.RepeatWithoutDot, repeatContext},
		{"overwrite-missed", bug.OverwriteOwnCopy, overwriteMissed},
		{"overwrite-replaced", bug.OverwriteReplaced, overwriteReplaced},
		{"foreign-result", bug.RefuseForeignResult, foreignResult},
		{"counted-twice", bug.CountAgain, countedTwice},
	} {
		t.Run(s.name, func(t *testing.T) {
			bug.Set(s.bug)
			if s.run(t) == "" {
				t.Errorf("the scenario succeeds with the bug %v", s.bug)
			}
		})
	}
}
