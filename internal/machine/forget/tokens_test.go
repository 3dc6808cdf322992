package forget

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// TestTokensAgainstModel compares Tokens with a simple model, which remembers each token since the latest
// change of its position.
func TestTokensAgainstModel(t *testing.T) {
	l, err := ring.Form(2, 1, []ring.Member{{ID: "a", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	position := func(i int) ring.Position { return ring.Position(i%2)<<63 | ring.Position(i) }
	rapid.Check(t, func(t *rapid.T) {
		tokens := NewTokens()
		tokens.reset(l, nil)
		const positions = 6
		var single, whole [positions]map[uint64]bool // removals with a token for the position or its partition
		clear := func(i int) { single[i], whole[i] = map[uint64]bool{}, map[uint64]bool{} }
		for i := range positions {
			clear(i)
		}
		var latest [2]uint64 // removal of each partition
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			i := rapid.IntRange(0, positions-1).Draw(t, "position")
			p := l.At(position(i))
			removal := rapid.Uint64Range(1, 8).Draw(t, "removal")
			switch rapid.IntRange(0, 3).Draw(t, "kind") {
			case 0:
				tokens.Changed(position(i), version.Siblings{})
				clear(i)
			case 1:
				if begun := tokens.begin(0, p, removal, time.Hour); begun != (removal > latest[p]) {
					t.Fatalf("removal %d begins: %v, after removal %d", removal, begun, latest[p])
				}
				latest[p] = max(latest[p], removal)
			case 2:
				if latest[p] > 0 && tokens.unchanged.put(position(i), latest[p]) {
					single[i] = map[uint64]bool{latest[p]: true}
				}
			case 3:
				if latest[p] == 0 {
					break
				}
				tokens.grantAll(p, latest[p])
				for j := range positions {
					if l.At(position(j)) == p {
						whole[j][latest[p]] = true
					}
				}
			}
		}
		for i := range positions {
			p := l.At(position(i))
			for removal := uint64(1); removal <= latest[p]; removal++ {
				want := single[i][removal]
				for since := range whole[i] {
					want = want || since <= removal
				}
				if got := tokens.valid(p, position(i), removal); got != want {
					t.Fatalf("position %d, removal %d: valid is %v; want %v", i, removal, got, want)
				}
			}
		}
	})
}

// Tokens expire after two lifetimes, and their number is limited.
func TestTokensAreLimited(t *testing.T) {
	l, err := ring.Form(1, 1, []ring.Member{{ID: "a", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	tokens := NewTokens()
	if tokens.Changed(1, version.Siblings{}); tokens.valid(0, 1, 0) {
		t.Error("there is a token without a layout")
	}
	tokens.reset(l, nil)
	tokens.begin(0, 0, 1, time.Hour)
	tokens.unchanged.put(1, 1)
	tokens.begin(time.Hour, 0, 2, time.Hour)
	if !tokens.valid(0, 1, 1) {
		t.Error("the token has expired after one lifetime")
	}
	tokens.begin(2*time.Hour, 0, 3, time.Hour)
	if tokens.valid(0, 1, 1) {
		t.Error("the token has not expired after two lifetimes")
	}
	for i := range ring.Position(maxTokens) {
		if !tokens.unchanged.put(i, 3) {
			t.Fatalf("token %d is refused; the limit is %d", i, maxTokens)
		}
	}
	if tokens.unchanged.put(maxTokens, 3) {
		t.Errorf("there are more than %d tokens", maxTokens)
	}
	if !tokens.unchanged.put(7, 4) || !tokens.valid(0, 7, 4) || tokens.valid(0, 7, 3) {
		t.Error("a later removal does not replace the token")
	}
	tokens.drop(7, 3)
	if !tokens.valid(0, 7, 4) {
		t.Error("an earlier removal has dropped the token of a later one")
	}
	if tokens.drop(7, 4); tokens.valid(0, 7, 4) {
		t.Error("a dropped token is valid")
	}
}

// The token of an empty partition excludes changed keys, up to a limit.
func TestChangedKeysAreLimited(t *testing.T) {
	l, err := ring.Form(2, 1, []ring.Member{{ID: "a", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	tokens := NewTokens()
	tokens.reset(l, nil)
	const half = ring.Position(1) << 63
	for p := range ring.Partition(2) {
		tokens.begin(0, p, 1, time.Hour)
		tokens.grantAll(p, 1)
	}
	for i := range ring.Position(maxChanges) {
		tokens.Changed(i, version.Siblings{})
		tokens.Changed(i, version.Siblings{})
	}
	if tokens.valid(0, 7, 1) || !tokens.valid(0, maxChanges, 1) || !tokens.valid(1, half, 1) {
		t.Error("tokens of changed keys are valid, or those of other keys are not")
	}
	tokens.Changed(half, version.Siblings{})
	if tokens.valid(0, maxChanges, 1) || tokens.valid(1, half, 1) || tokens.valid(1, half+1, 1) {
		t.Error("tokens of empty partitions are valid above the limit of changes")
	}
	tokens.grantAll(0, 2)
	if !tokens.valid(0, 7, 2) || tokens.valid(0, 7, 1) {
		t.Error("the next removal gets no token for a changed key")
	}
}
