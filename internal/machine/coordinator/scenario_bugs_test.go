//go:build simbugs

package coordinator

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
)

// Each scenario must fail when its safety rule is switched off. `go test -v` prints how.
func TestCoordinatorScenariosNeedTheirRules(t *testing.T) {
	t.Cleanup(func() { bug.Set(bug.None) })
	for _, s := range []struct {
		name string
		bug  bug.Bug
		run  func(t *testing.T) string
	}{
		{"double-counted-fallback", bug.CountFallbackTwice, playFile},
		{"fallback-asked-again", bug.EarlierHintCounts, playFile},
		{"forward-twice", bug.ForwardTwice, playFile},
		{"overwrite-unread", bug.OverwriteUnread, playFile},
		{"wrong-clock", bug.TrustWrongClock, playFile},
		{"change-by-wrong-clock", bug.ChangeByWrongClock, playFile},
		{"read-by-wrong-clock", bug.ReadByWrongClock, playFile},
		{"tied-clocks-ttl", bug.TieAllowsShortTTL, playFile},
		{"tied-clocks-expiry", bug.TieDecidesExpiry, playFile},
		{"uncompared-clock", bug.TrustUncomparedClock, playFile},
		{"reduced-too-early", bug.ReduceAtOnce, playFile},
		{"reduced-unmarked", bug.NoMarkers, playFile},
		{"removed-seen", bug.SeekForgotten, playFile},
		{"delivered-meanwhile", bug.HintsLast, playFile},
		{"passed-on-meanwhile", bug.SearchOnce, playFile},
		{"change-unseen", bug.ChangeUnseen, playFile},
		{"relay-lost", bug.RelayAtOnce, relayLost},
		{"each-layout", bug.VoteByOlderLayout, eachLayout},
		{"empty-datacentre-read", bug.ReadEmptySite, emptyDatacentreRead},
		{"delete-while-counting", bug.ForgetCounts, playFile},
		{"late-forward", bug.BeginLate, playFile},
		{"late-after-read", bug.BeginLate, playFile},
		{"late-second-version", bug.BeginLate, playFile},
		{"stood-still", bug.IgnoreStandstill, playFile},
		{"repeat-elsewhere", bug.RepeatUnasked, playFile},
		{"repeat-replaced", bug.RepeatReplaced, playFile},
		{"repeat-context", bug.RepeatWithoutDot, playFile},
		{"overwrite-missed", bug.OverwriteOwnCopy, playFile},
		{"overwrite-replaced", bug.OverwriteReplaced, playFile},
		{"foreign-result", bug.RefuseForeignResult, foreignResult},
		{"first-owner", bug.AnyOwnerDecides, playFile},
		{"busy-first-owner", bug.PassBusyOwner, playFile},
		{"forward-to-stopping", bug.ExecuteWhileStopping, playFile},
		{"stopping-first-owner", bug.RefuseWhileFinishing, playFile},
		{"pending-write", bug.CompareOnlyRead, playFile},
		{"transaction-twice", bug.CountAgain, playFile},
		{"counted-twice", bug.CountAgain, playFile},
		{"hidden-overflow", bug.CombineAnySign, hiddenOverflow},
		{"context-of-another", bug.CombineAnyContext, contextOfAnother},
		{"delete-missed", bug.SkipByOwnCopy, deleteMissed},
		{"delete-repeated", bug.SkipRepeated, deleteRepeated},
		{"delete-retried", bug.TrustUnconfirmed, deleteRetried},
		{"read-unconfirmed", bug.TrustUnconfirmed, readUnconfirmed},
		{"list-unconfirmed", bug.TrustUnconfirmed, listUnconfirmed},
		{"large-difference", bug.DifferenceWithoutDigest, largeDifference},
	} {
		t.Run(s.name, func(t *testing.T) {
			bug.Set(s.bug)
			failure := s.run(t)
			if failure == "" {
				t.Errorf("the scenario succeeds with the bug %v", s.bug)
			}
			t.Log(failure)
		})
	}
}

// playFile plays the file in testdata that has the name of the subtest. It returns the outputs that differ from the file.
func playFile(t *testing.T) string {
	var s scenario
	var differences strings.Builder
	datadriven.RunTest(t, filepath.Join("testdata", filepath.Base(t.Name())), func(t *testing.T, d *datadriven.TestData) string {
		if got := strings.TrimSpace(s.run(t, d)); got != strings.TrimSpace(d.Expected) {
			differences.WriteString("\n" + d.Pos + ": " + d.Cmd + " prints\n" + got)
		}
		return d.Expected
	})
	return differences.String()
}
