package coordinator

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/id"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// referenceVerdict tries all possible results of the open votes.
func referenceVerdict(t tally) verdict {
	open := t.total - t.yes - t.no
	possible, certain := false, true
	for yes := range open + 1 {
		met := t.yes+yes >= t.need
		possible = possible || met
		certain = certain && met
	}
	switch {
	case certain:
		return won
	case possible:
		return undecided
	}
	return lost
}

func TestVerdictMatchesReference(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		total := rapid.IntRange(0, 7).Draw(t, "total")
		yes := rapid.IntRange(0, total).Draw(t, "yes")
		no := rapid.IntRange(0, total-yes).Draw(t, "no")
		votes := tally{need: rapid.IntRange(0, 8).Draw(t, "need"), total: total, yes: yes, no: no}
		if got, want := votes.verdict(), referenceVerdict(votes); got != want {
			t.Fatalf("%+v: %v, want %v", votes, got, want)
		}
		if (votes.missing() == 0) != (votes.verdict() == won) {
			t.Fatalf("%+v: missing %d, verdict %v", votes, votes.missing(), votes.verdict())
		}
	})
}

// An owner has one vote: its own, or that of its best fallback if it cannot be reached.
func TestVoteOfAnOwner(t *testing.T) {
	b := newBench(t, "a", 5)
	l := b.Coordinator.view.ReadLayout()
	order := slices.DeleteFunc(l.AppendPreference(nil, 0, 5), func(n id.Node) bool { return n == "a" })
	owner, fallback := order[0], order[len(order)-1]
	for _, c := range []struct {
		own       state
		fallbacks []state
		sloppy    bool
		want      vote
	}{
		{asked, nil, true, pending},
		{done, []state{failed}, true, yes},
		{waiting, nil, true, pending},
		{failed, nil, false, no},
		{failed, []state{done}, false, no},
		{skipped, nil, true, no},
		{failed, []state{failed}, true, no},
		{failed, []state{failed, asked}, true, pending},
		{waiting, []state{asked, done}, true, yes},
		{asked, []state{done}, true, pending}, // it can be reached, so it votes itself
	} {
		r := &request{c: b.Coordinator, sloppy: c.sloppy, peers: []peer{{node: owner, state: c.own}}}
		for _, s := range c.fallbacks {
			r.add(peer{node: fallback, owner: owner, state: s})
		}
		if got := r.voteOf(l, owner); got != c.want {
			t.Errorf("%+v: the vote is %d", c, got)
		}
	}
}
