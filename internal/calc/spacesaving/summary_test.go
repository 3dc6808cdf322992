package spacesaving

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// Compared with exact counts, a summary has each heavy item, and underestimates none.
func TestAgainstExactCounts(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		items := rand.NewZipf(random, 1.1, 1, 1000)
		var s Summary
		var inSlot [Slots]uint64
		exact := map[uint64]uint64{}
		total := uint64(0)
		for range 2000 {
			item := items.Uint64()
			weight := 1 + random.Uint64N(100)
			exact[item] += weight
			total += weight
			slot, isNew := s.Add(item, weight)
			if isNew {
				inSlot[slot] = item
			}
			if inSlot[slot] != item || s.weights[slot] < exact[item] {
				t.Fatalf("seed %d: item %d with weight %d has the slot of %d with %d", seed, item, exact[item], inSlot[slot], s.weights[slot])
			}
		}
		for item, weight := range exact {
			if weight > total/Slots && !slices.Contains(inSlot[:], item) {
				t.Errorf("seed %d: item %d with %d of %d is missing", seed, item, weight, total)
			}
		}
	}
}
