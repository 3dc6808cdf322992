package types

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// A removal round succeeds only if its versions stay the same, while a rate limiter goes on and evicts lives.
func TestRemovableLivesOutlastEvictions(t *testing.T) {
	const window = 1000
	var set version.Siblings
	wall, evicted := int64(0), 0
	countInWindows := func(n int) {
		for range n {
			wall += window
			stamp := Stamp{Actor: version.Actor{Node: "a", Epoch: version.Epoch{Start: 1, Seq: 1}}, Wall: wall, Expires: wall + window/2}
			r, code := (&Update{Type: Value, Changes: []Change{{Action: Add, Number: 1}}}).Apply(set, stamp)
			if code != contract.CodeOK {
				t.Fatal(code)
			}
			set, evicted = r.Set, evicted+r.Evicted
		}
	}
	countInWindows(2 * expiry.KeptLives)
	cutoff := wall
	atStart, latest := Removable(set, cutoff)
	if want := int64(expiry.KeptLives*window + window/2); latest != want {
		t.Errorf("the lives that have expired until %d can be removed; want %d", latest, want)
	}
	countInWindows(2 * expiry.KeptLives)
	if atEnd, _ := Removable(set, cutoff); evicted == 0 || !atEnd.Equal(atStart) {
		t.Errorf("after %d evictions, %v can be removed; want %v", evicted, atEnd, atStart)
	}
}
