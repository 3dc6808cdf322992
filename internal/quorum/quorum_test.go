package quorum

import (
	"testing"

	"pgregory.net/rapid"

	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// referenceVerdict tries certain possible results of the open votes.
func referenceVerdict(t Tally) Verdict {
	open := t.Total - t.Yes - t.No
	possible, certain := false, true
	for yes := range open + 1 {
		met := t.Yes+yes >= t.Need
		possible = possible || met
		certain = certain && met
	}
	switch {
	case certain:
		return Won
	case possible:
		return Pending
	}
	return Lost
}

func TestVerdictMatchesReference(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		total := rapid.IntRange(0, 7).Draw(t, "total")
		yes := rapid.IntRange(0, total).Draw(t, "yes")
		no := rapid.IntRange(0, total-yes).Draw(t, "no")
		tally := Tally{Need: rapid.IntRange(0, 8).Draw(t, "need"), Total: total, Yes: yes, No: no}
		if got, want := tally.Verdict(), referenceVerdict(tally); got != want {
			t.Fatalf("%+v: %v, want %v", tally, got, want)
		}
		if (tally.Missing() == 0) != (tally.Verdict() == Won) {
			t.Fatalf("%+v: Missing %d, verdict %v", tally, tally.Missing(), tally.Verdict())
		}
	})
}
