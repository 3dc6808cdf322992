package replica

import (
	"fmt"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// keysOfOnePartition returns n keys of the same partition.
func (h *harness) keysOfOnePartition(n int) (keys []string) {
	for i := 0; len(keys) < n; i++ {
		k := fmt.Sprint("key-", i)
		if len(keys) == 0 || h.hints.partitionOf(newKey(k)) == h.hints.partitionOf(newKey(keys[0])) {
			keys = append(keys, k)
		}
	}
	return keys
}

// TestHintChunkDetectsLostHint checks that a scan notices a lost hint. The partition
// becomes dirty, its other hints are counted, and a new hint can be stored for the key.
func TestHintChunkDetectsLostHint(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	keys := h.keysOfOnePartition(2)
	h.mustHint(keys[0], setOf("a", "1"), "b")
	h.mustHint(keys[1], setOf("a", "2"), "d")
	h.commit()
	h.store.Damage(newKey(keys[0]).Hint())
	first, last := h.hints.span(h.hints.partitionOf(newKey(keys[0])))
	items, next := h.HintChunk(first, last, kvstore.Key{}, kvstore.Limit{Keys: 64, Bytes: 1 << 16}, &h.out)
	if len(items) != 1 || !next.IsZero() || h.out.Failed != nil {
		t.Fatalf("%d hints, next %q, error %v", len(items), next, h.out.Failed)
	}
	if _, dirty := h.TakeDirty(); !dirty {
		t.Error("the partition is not dirty")
	}
	h.requireCounts(t, 1, "d")
	h.commit()
	h.restartHints(2, largeLimit)
	h.requireCounts(t, 1, "d")
	h.mustHint(keys[0], setOf("a", "3"), "b")
	h.RemoveHint(newKey(keys[1]), "d", setOf("a", "2"), &h.out)
	h.requireCounts(t, 1, "b")
	h.RemoveHint(newKey(keys[0]), "b", setOf("a", "3"), &h.out)
	h.requireCounts(t, 0)
	h.commit()
	if n := h.store.Len(); n != 0 {
		t.Errorf("%d keys are left in the store", n)
	}
}

// requireCounts checks the totals of the hints.
func (h *harness) requireCounts(t *testing.T, records uint64, owners ...id.Node) {
	t.Helper()
	r := h.Hints()
	var pending []id.Node
	for _, p := range r.Pending {
		pending = append(pending, p.Target)
	}
	if r.Records != records || (r.Bytes > 0) != (records > 0) || !slices.Equal(pending, owners) {
		t.Errorf("want %d hints for %v, got %+v", records, owners, r)
	}
}

// TestLostHintIsHandledOnce checks that reading a lost hint again writes nothing.
func TestLostHintIsHandledOnce(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	keys := h.keysOfOnePartition(2)
	h.mustHint(keys[0], setOf("a", "1"), "b")
	h.mustHint(keys[1], setOf("a", "2"), "b")
	h.commit()
	h.store.Damage(newKey(keys[0]).Hint())
	h.ReadHint(newKey(keys[0]), &h.out)
	h.commit()
	h.ReadHint(newKey(keys[0]), &h.out)
	if n := len(h.out.Writes); n > 0 {
		t.Errorf("the second read writes %d records", n)
	}
}

// TestHintsWithoutTallyAreCounted checks that a start counts hints whose tally is lost.
// Otherwise they would never be delivered, and would not prevent the removal of
// tombstones.
func TestHintsWithoutTallyAreCounted(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	for i := range 40 {
		h.mustHint(fmt.Sprint("key-", i), setOf("a", "1"), "b")
	}
	h.commit()
	before := h.Hints()
	lost := h.hints.tallies
	for _, i := range []int{0, len(lost) / 2, len(lost) - 1} {
		h.store.Damage(kvstore.HintTallyKey(lost[i].partition))
	}
	h.restartHints(2, largeLimit)
	if after := h.Hints(); after.Bytes != before.Bytes || after.Records != 40 || !slices.Equal(after.Pending, before.Pending) {
		t.Errorf("totals %+v, after the loss %+v", before, after)
	}
	h.commit()
	for _, tally := range lost {
		if _, err := h.store.Get(kvstore.HintTallyKey(tally.partition)); err != nil {
			t.Errorf("the tally of partition %d: %v", tally.partition, err)
		}
	}
}

// TestShardsCountTheirOwnHints checks that each shard counts only the hints of its own
// partitions.
func TestShardsCountTheirOwnHints(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	for i := range 40 {
		h.mustHint(fmt.Sprint("key-", i), setOf("a", "1"), "b")
	}
	h.commit()
	var records uint64
	for _, tally := range h.hints.tallies {
		h.store.Damage(kvstore.HintTallyKey(tally.partition))
	}
	for shard := range 2 {
		h.Replica = New(Config{Self: "f", Start: 2, Shard: shard, Shards: 2, MaxHintBytes: largeLimit}, h.store)
		h.OpenHints(hintPartitions, &h.out)
		h.commit()
		if n := h.Hints().Records; n == 0 || n == 40 {
			t.Errorf("shard %d counts %d hints", shard, n)
		} else {
			records += n
		}
	}
	if records != 40 {
		t.Errorf("the shards count %d hints, want 40", records)
	}
}

// TestForgedOwnersAreLimited checks that a key and a partition cannot have hints for
// more owners than a cluster can have. Otherwise the stored record could not be
// decoded, and would stop the node at each start.
func TestForgedOwnersAreLimited(t *testing.T) {
	long.Only(t)
	for name, key := range map[string]func(keys []string, i int) string{
		"of a key":       func(keys []string, _ int) string { return keys[0] },
		"of a partition": func(keys []string, i int) string { return keys[i%2] },
	} {
		t.Run(name, func(t *testing.T) {
			h := newHintHarness(t, largeLimit)
			keys := h.keysOfOnePartition(2)
			set := setOf("a", "1")
			for i := range maxOwners {
				h.mustHint(key(keys, i), set, id.Node(fmt.Sprint("n", i)))
			}
			if _, why := h.hint(keys[0], set, "one-more"); why != core.RefusedHintsFull {
				t.Errorf("one more owner: %v", why)
			}
			if _, why := h.hint(keys[1], set, "n0"); why != 0 {
				t.Errorf("a known owner: %v", why)
			}
			h.commit()
			h.restartHints(2, largeLimit)
			if set, _ := h.ReadHint(newKey(keys[0]), &h.out); set.IsEmpty() || h.out.Failed != nil {
				t.Errorf("after a restart the hint is %v, error %v", set, h.out.Failed)
			}
			if !h.RemoveHint(newKey(keys[1]), "n0", set, &h.out) {
				t.Error("a hint cannot be removed")
			}
		})
	}
}
