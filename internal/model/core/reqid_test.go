package core_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// TestReqIDParts checks that a ReqID returns the parts that it was made of, and only the low
// bits of the generation.
func TestReqIDParts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		shard := rapid.IntRange(0, core.MaxShards-1).Draw(t, "shard")
		machine := core.Machine(rapid.IntRange(0, int(core.MachineOutside)).Draw(t, "machine"))
		slot := rapid.Uint32Range(0, core.MaxSlots-1).Draw(t, "slot")
		generation := rapid.Uint32().Draw(t, "generation")
		r := core.NewReqID(shard, machine, slot, generation)
		if r.Shard() != shard || r.Machine() != machine || r.Slot() != slot || r.Generation() != generation<<4>>4 {
			t.Fatalf("%v; want the parts %d, %d, %d and %d", r, shard, machine, slot, generation)
		}
	})
}
