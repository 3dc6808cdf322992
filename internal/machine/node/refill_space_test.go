package node

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

func TestRefillInMemoryGetsMoreThanTheReserve(t *testing.T) {
	for keepsHeadroom, want := range map[bool]uint64{true: 75, false: 0} {
		g := newGauge(&Options{Shards: 1})
		g.measure(kvstore.SpaceReport{Left: 100, Total: 4000, KeepsHeadroom: keepsHeadroom}) // the reserve is used up
		if g.setRefill(true, false); g.current.Allowance != want {
			t.Errorf("in memory: %v; a refill may store %d bytes, want %d", keepsHeadroom, g.current.Allowance, want)
		}
		if g.setRefill(false, false); g.current.Allowance != 0 {
			t.Errorf("after the refill the node may store %d bytes", g.current.Allowance)
		}
	}
}
