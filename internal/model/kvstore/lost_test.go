package kvstore_test

import (
	"math/rand/v2"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// TestLostRanges compares Lost with a list of its keys.
func TestLostRanges(t *testing.T) {
	const keys = 24
	rng := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		var (
			lost kvstore.Lost
			want [keys]bool
		)
		for range 5 {
			from := rng.IntN(keys)
			to := min(keys, from+rng.IntN(6))
			lost = lost.With([]byte{byte(from)}, []byte{byte(to)})
			for k := from; k < to; k++ {
				want[k] = true
			}
		}
		for k := range keys {
			if lost.Has([]byte{byte(k)}) != want[k] {
				t.Fatalf("%v has the key %d: %v", lost, k, !want[k])
			}
		}
		for i := 1; i < len(lost); i++ {
			if string(lost[i-1].To) >= string(lost[i].From) {
				t.Fatalf("%v has no gap before range %d", lost, i)
			}
		}
	}
}
