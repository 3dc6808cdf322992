package replica

import (
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// scenarios returns the counterexamples of README.md whose rules this package
// implements.
func scenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "two-hint-records", Bug: "two-hint-records", Run: twoHintRecords},
		{Name: "epoch-from-hint", Bug: "epoch-from-merge", Run: epochFromHint},
		{Name: "expired-hint", Bug: "hints-expire", Run: expiredHint},
		{Name: "stale-hint-ack", Bug: "stale-hint-ack", Run: staleHintAck},
		{Name: "restored-disk-mints", Bug: "continue-epoch", Run: restoredDiskMints},
		{Name: "removed-own-entry", Bug: "prune-keeps-actor", Run: removedOwnEntry},
		{Name: "noop-acknowledged", Bug: "noop-at-once", Run: noopAcknowledged},
		{Name: "context-not-joined", Bug: "context-not-joined", Run: contextNotJoined},
		{Name: "overwrite-context", Bug: "overwrite-own-dot", Run: overwriteContext},
		{Name: "lost-observed-read", Bug: "read-undurable", Run: lostObservedRead},
		{Name: "missing-then-ingested", Bug: "missing-outlives-ingest", Run: missingThenIngested},
	}
}

func TestScenarios(t *testing.T) { coretest.RunScenarios(t, scenarios()) }

// A reads a key that it lacks, and then copies it in an ingest.
func missingThenIngested(t *testing.T) string {
	h := newHarness(t)
	h.Replica = New(Config{Self: "a", Start: 1, Shards: 1, CacheBytes: 1 << 20}, h.store)
	h.read()
	h.StoreCopies([]core.Copy{h.Prepare(clientop.Item{Key: newKey("k"), Set: setOf("b", "x")})}, 0, false, &h.out)
	h.store.Commit(h.out.Ingest)
	h.commit()
	if h.read().IsEmpty() {
		return "A answers without the key that it has copied"
	}
	return ""
}

// F stores a hint for two owners. One acknowledges it, and F mints again. With a record
// for each owner, F would use a counter twice.
func twoHintRecords(t *testing.T) string {
	h := newHintHarness(t, largeLimit)
	h.fallbackPut("k", "1", "a", "b")
	first := h.fallbackPut("k", "2", "a", "b")
	h.RemoveHint(newKey("k"), "a", first.Set, &h.out)
	again := h.fallbackPut("k", "3", "a", "b")
	return sameDots(first.Set, again.Set)
}

// A mints e:1 and e:2, and removes its replica after a layout change. A late hint
// brings e:1 back, and A mints again.
func epochFromHint(t *testing.T) string {
	h := newHarness(t)
	old := h.put("k", "1", version.Clock{})
	both := h.put("k", "2", old.Context)
	h.commit()
	if !h.Remove(newKey("k"), both.Set, &h.out) {
		t.Fatal("the replica is not removed")
	}
	h.commit()
	h.Apply(newKey("k"), old.Set, &h.out)
	again := h.put("k", "3", version.Clock{})
	return sameDots(both.Set, again.Set)
}

// F has the only copy of a write with W=1. Much later, old markers expire.
func expiredHint(t *testing.T) string {
	h := newHintHarness(t, largeLimit)
	res := h.fallbackPut("k", "1", "a", "b")
	h.commit()
	h.ExpireMarkers(core.Now{Wall: 1 << 62}, 0, newKey("k"), &h.out)
	if set, _ := h.ReadHint(newKey("k"), &h.out); !set.Equal(res.Set) {
		return "the only copy of a write has expired"
	}
	return ""
}

// F sends a hint to an owner, and gets a newer set for it. Then the owner acknowledges
// the older one.
func staleHintAck(t *testing.T) string {
	h := newHintHarness(t, largeLimit)
	older := setOf("b", "1")
	h.mustHint("k", older, "a")
	sent := h.onlyHint().Set
	h.mustHint("k", setOf("c", "2"), "a")
	h.RemoveHint(newKey("k"), "a", sent, &h.out)
	if set, _ := h.ReadHint(newKey("k"), &h.out); len(set.Versions) != 2 {
		return "the acknowledgement of the older set has removed the newer one"
	}
	return ""
}

// A mints a version, and its disk is copied. A mints another version. The copy is
// restored, and A mints again.
func restoredDiskMints(t *testing.T) string {
	h := newHarness(t)
	h.put("k", "0", version.Clock{})
	h.commit()
	old := h.store.Clone()
	after := h.put("k", "1", version.Clock{})
	h.commit()
	h.store = old
	h.restart(2)
	again := h.put("k", "2", version.Clock{})
	return sameDots(after.Set, again.Set)
}

// A version of another node replaces A's version. A removes its own clock entry, and
// mints again.
func removedOwnEntry(t *testing.T) string {
	h := newHarness(t)
	first := h.put("k", "1", version.Clock{})
	h.commit()
	b := version.Actor{Node: "b", Epoch: version.Epoch{Start: 7, Seq: 1}}
	newer, _ := first.Set.Put(first.Context, b, version.Write{ID: version.WriteID{50}, Data: []byte("b")})
	h.Apply(newKey("k"), newer, &h.out)
	h.commit()
	if h.RemoveClockEntries(newKey("k"), newer, &h.out) != 1 {
		t.Fatal("the clock entry is not removed")
	}
	h.commit()
	again := h.put("k", "2", version.Clock{})
	return sameDots(first.Set, again.Set)
}

// A set arrives twice. The first apply is not durable when the second one changes
// nothing.
func noopAcknowledged(t *testing.T) string {
	h := newHarness(t)
	set := setOf("b", "1")
	first, _ := h.Apply(newKey("k"), set, &h.out)
	second, _ := h.Apply(newKey("k"), set, &h.out)
	if second != first {
		return "a duplicate is acknowledged before the set is durable"
	}
	return ""
}

// A delete reaches a node that lacks the deleted version, which arrives later.
func contextNotJoined(t *testing.T) string {
	h := newHarness(t)
	deleted := setOf("b", "1")
	h.Write(core.LocalWrite{Key: newKey("k"), Context: deleted.Clock, Write: version.Write{ID: version.WriteID{2}, Tombstone: true}}, &h.out)
	h.commit()
	h.Apply(newKey("k"), deleted, &h.out)
	if len(h.read().Live()) > 0 {
		return "a version is visible after its delete"
	}
	return ""
}

// A loses its disk after an overwrite. A delete with the context of the overwrite
// reaches a node that still has the replaced version.
func overwriteContext(t *testing.T) string {
	a, b := newHarness(t), newHarness(t)
	replaced := setOf("c", "1")
	for _, h := range []*harness{a, b} {
		h.Apply(newKey("k"), replaced, &h.out)
	}
	over := a.Write(core.LocalWrite{Key: newKey("k"), Overwrite: true, Write: version.Write{ID: version.WriteID{3}, Data: []byte("2")}}, &a.out)
	b.Write(core.LocalWrite{Key: newKey("k"), Context: over.Context, Write: version.Write{ID: version.WriteID{4}, Tombstone: true}}, &b.out)
	if len(b.read().Live()) > 0 {
		return "a version that an overwrite has replaced is visible after the delete"
	}
	return ""
}

// A version that is not durable is read, and then lost in a crash.
func lostObservedRead(t *testing.T) string {
	h := newHarness(t)
	h.put("k", "1", version.Clock{})
	if _, batch := h.Read(newKey("k"), &h.out); batch != 0 {
		return "" // the answer waits for the batch
	}
	h.restart(2)
	if h.read().IsEmpty() {
		return "a version that a read has returned is lost"
	}
	return ""
}

// sameDots reports whether two sets have the same dot with different data.
func sameDots(a, b version.Siblings) string {
	if _, err := version.Merge(a, b); err != nil {
		return fmt.Sprintf("a dot is used twice: %v", err)
	}
	return ""
}

// TestContextOfHintAtOwner checks that a context that was read from a hint can be used
// at an owner.
func TestContextOfHintAtOwner(t *testing.T) {
	f := newHintHarness(t, largeLimit)
	f.fallbackPut("k", "1", "a")
	shown, _ := f.ReadHint(newKey("k"), &f.out)
	a := newHarness(t)
	res := a.put("k", "2", shown.Clock) // before the hint arrives
	a.Apply(newKey("k"), shown, &a.out)
	if set := a.read(); len(set.Versions) != 1 || !set.Equal(res.Set) {
		t.Errorf("the hint returned as a sibling: %v", set.Versions)
	}
}
