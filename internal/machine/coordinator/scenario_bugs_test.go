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
		{"double-counted-fallback", "count-fallback-twice", playFile},
		{"fallback-asked-again", "earlier-hint-counts", playFile},
		{"forward-twice", "forward-twice", playFile},
		{"overwrite-unread", "overwrite-unread", playFile},
		{"wrong-clock", "trust-wrong-clock", playFile},
		{"change-by-wrong-clock", "change-by-wrong-clock", playFile},
		{"read-by-wrong-clock", "read-by-wrong-clock", playFile},
		{"tied-clocks-ttl", "tie-allows-short-ttl", playFile},
		{"tied-clocks-expiry", "tie-decides-expiry", playFile},
		{"uncompared-clock", "trust-uncompared-clock", playFile},
		{"reduced-too-early", "reduce-at-once", playFile},
		{"reduced-unmarked", "no-markers", playFile},
		{"removed-seen", "seek-forgotten", playFile},
		{"delivered-meanwhile", "hints-last", playFile},
		{"passed-on-meanwhile", "search-once", playFile},
		{"change-unseen", "change-unseen", playFile},
		{"relay-lost", "relay-at-once", relayLost},
		{"each-layout", "vote-by-older-layout", eachLayout},
		{"empty-datacentre-read", "read-empty-site", emptyDatacentreRead},
		{"delete-while-counting", "forget-counts", playFile},
		{"late-forward", "begin-late", playFile},
		{"late-after-read", "begin-late", playFile},
		{"stood-still", "ignore-standstill", playFile},
		{"repeat-elsewhere", "repeat-unasked", playFile},
		{"repeat-replaced", "repeat-replaced", playFile},
		{"repeat-context", "repeat-without-dot", playFile},
		{"overwrite-alone", "overwrite-needs-r", playFile},
		{"foreign-result", "refuse-foreign-result", foreignResult},
		{"first-owner", "any-owner-decides", playFile},
		{"busy-first-owner", "pass-busy-owner", playFile},
		{"forward-to-stopping", "execute-while-stopping", playFile},
		{"stopping-first-owner", "refuse-while-finishing", playFile},
		{"pending-write", "compare-only-read", playFile},
		{"transaction-twice", "count-again", playFile},
		{"counted-twice", "count-again", playFile},
		{"hidden-overflow", "combine-any-sign", hiddenOverflow},
		{"context-of-another", "combine-any-context", contextOfAnother},
		{"delete-missed", "skip-by-own-copy", deleteMissed},
		{"delete-repeated", "skip-repeated", deleteRepeated},
		{"delete-retried", "trust-unconfirmed", deleteRetried},
		{"read-unconfirmed", "trust-unconfirmed", readUnconfirmed},
		{"list-unconfirmed", "trust-unconfirmed", listUnconfirmed},
		{"list-of-fallbacks", "list-counts-fallbacks", listOfFallbacks},
		{"list-below-overlap", "list-reads-only-r", listBelowOverlap},
		{"missing-on-fallbacks", "fallbacks-say-missing", playFile},
		{"write-in-hints", "ignore-hint-holders", playFile},
		{"list-in-hints", "ignore-hint-holders", listInHints},
		{"write-at-holding-owner", "skip-holding-owner", playFile},
		{"hint-delivered-meanwhile", "ignore-hint-holders", playFile},
		{"failed-delete", "show-failed-delete", playFile},
		{"list-failed-delete", "list-failed-delete", listFailedDelete},
		{"large-difference", "difference-without-digest", largeDifference},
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
