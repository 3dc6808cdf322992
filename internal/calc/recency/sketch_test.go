package recency

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestFullSketchKeepsRecentUsesAndForgetsOldOnes(t *testing.T) {
	const capacity, keys = 1000, 20_000
	s, rng := New(capacity), rand.New(rand.NewPCG(1, 2))
	hashes := make([]uint64, keys)
	for i := range hashes {
		hashes[i] = rng.Uint64() >> 16 // as in one partition
		s.Use(hashes[i], time.Duration(i)*time.Second)
		s.Use(hashes[0], time.Duration(i)*time.Second)
	}
	for i, hash := range hashes {
		want := time.Duration(i) * time.Second
		switch {
		case i == 0:
			want = (keys - 1) * time.Second
		case i < keys-5*capacity:
			want = 0
		case i < keys-capacity/8:
			continue
		}
		if got := s.LastUse(hash); got != want {
			t.Errorf("the last use of key %d is %v, want %v", i, got, want)
		}
	}
}
