package replica

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// harness is a replica with a store in memory. The test decides when a batch is
// complete.
type harness struct {
	*Replica
	t     *testing.T
	store *coretest.Store
	out   core.Out
	ids   byte
}

func newHarness(t *testing.T) *harness {
	h := &harness{t: t, store: coretest.NewStore()}
	h.restart(1)
	return h
}

// restart starts the process again with the stored data.
func (h *harness) restart(start uint64) {
	h.out.Reset()
	h.Replica = New(Config{Self: "a", Start: start, Shard: 0, Shards: 4}, h.store)
}

// batch makes all writes durable.
func (h *harness) commit() {
	n := h.EndBatch()
	h.store.Commit(h.out.Writes)
	h.out.Reset()
	h.Durable(n)
}

func (h *harness) put(key, value string, ctx version.Clock) core.LocalResult {
	h.t.Helper()
	h.ids++
	res := h.Write(core.LocalWrite{Key: newKey(key), Context: ctx, Write: version.Write{ID: version.WriteID{h.ids}, Data: []byte(value)}}, &h.out)
	if res.Code != contract.CodeOK {
		h.t.Fatalf("put %s=%s: %v", key, value, res.Code)
	}
	return res
}

func (h *harness) read() version.Siblings {
	h.t.Helper()
	set, _ := h.Read(newKey("k"), &h.out)
	if h.out.Failed != nil {
		h.t.Fatal(h.out.Failed)
	}
	return set
}

// actorOf returns the actor that has minted the given value.
func actorOf(t *testing.T, set version.Siblings, value string) version.Actor {
	t.Helper()
	for _, v := range set.Versions {
		if string(v.Data) == value {
			return v.Dot.Actor
		}
	}
	t.Fatalf("no version %q in %v", value, set.Versions)
	return version.Actor{}
}

func TestRecordKeepsItsActor(t *testing.T) {
	h := newHarness(t)
	first := h.put("k", "1", version.Clock{})
	h.commit()
	second := h.put("k", "2", first.Context)
	if a, b := actorOf(t, first.Set, "1"), actorOf(t, second.Set, "2"); a != b {
		t.Errorf("the actor changed from %v to %v without a reason", a, b)
	}
	if got := second.Set.Clock.Max(actorOf(t, second.Set, "2")); got != 2 {
		t.Errorf("the counter is %d, want 2", got)
	}
}

// TestReasonsForNewEpoch covers the cases in which a counter could otherwise be used
// twice (README.md, "Rules for dots").
func TestReasonsForNewEpoch(t *testing.T) {
	foreign := func(a version.Actor, counter uint64, value string) version.Siblings {
		d := version.Dot{Actor: a, Counter: counter}
		return version.Siblings{
			Clock:    version.Clock{}.With(d),
			Versions: []version.Version{{Dot: d, WriteID: version.WriteID{99}, Data: []byte(value)}},
		}
	}
	other := version.Actor{Node: "b", Epoch: version.Epoch{Start: 7, Seq: 1}}
	for _, c := range []struct {
		name  string
		cause func(h *harness, first version.Actor, ctx version.Clock)
	}{
		{"restart", func(h *harness, _ version.Actor, _ version.Clock) { h.restart(2) }},
		{"record created by a merge", func(h *harness, a version.Actor, _ version.Clock) {
			// The replica is removed, and a late hint brings the node's first version
			// back (scenario epoch-from-hint).
			set := h.read()
			if !h.Remove(newKey("k"), set, &h.out) {
				t.Fatal("Remove kept an unchanged key")
			}
			h.commit()
			h.Apply(newKey("k"), foreign(a, 1, "1"), &h.out)
			h.commit()
		}},
		{"own entry removed", func(h *harness, a version.Actor, ctx version.Clock) {
			// A version of another node replaces this node's, whose clock entry is then
			// removed.
			set, _ := version.Siblings{Clock: ctx}.Put(ctx, other, version.Write{ID: version.WriteID{50}, Data: []byte("b")})
			h.Apply(newKey("k"), set, &h.out)
			h.commit()
			if n := h.RemoveClockEntries(newKey("k"), set, &h.out); n != 1 || h.read().Clock.Max(a) != 0 {
				t.Fatalf("RemoveClockEntries removed %d entries and left %v", n, h.read().Clock)
			}
			h.commit()
		}},
		{"higher counter in a set", func(h *harness, a version.Actor, _ version.Clock) {
			h.Apply(newKey("k"), foreign(a, 5, "from the future"), &h.out)
			h.commit()
			if h.Alarms().LostData != 1 {
				t.Errorf("LostData = %d, want 1", h.Alarms().LostData)
			}
		}},
		{"higher counter in a context", func(h *harness, a version.Actor, _ version.Clock) {
			h.put("k", "without context", version.DotClock(version.Dot{Actor: a, Counter: 9}))
			h.commit()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newHarness(t)
			res := h.put("k", "1", version.Clock{})
			h.commit()
			first := actorOf(t, res.Set, "1")
			c.cause(h, first, res.Context)
			again := h.put("k", "2", version.Clock{})
			if second := actorOf(t, again.Set, "2"); second == first {
				t.Errorf("the actor %v is still used", first)
			}
		})
	}
	t.Run("new record", func(t *testing.T) {
		h := newHarness(t)
		a := actorOf(t, h.put("k", "1", version.Clock{}).Set, "1")
		b := actorOf(t, h.put("l", "1", version.Clock{}).Set, "1")
		if a == b {
			t.Errorf("two records have the actor %v", a)
		}
	})
}

// TestForgedEpochsAreSkipped checks that a node does not use epochs that a peer has
// forged. The peer could have used the highest counter, so that no version could be
// minted.
func TestForgedEpochsAreSkipped(t *testing.T) {
	h := newHarness(t)
	next := func(seq uint64) version.Dot { // shard 0 of 4
		return version.Dot{Actor: version.Actor{Node: "a", Epoch: version.Epoch{Start: 1, Seq: seq}}, Counter: version.MaxCounter}
	}
	forged, err := version.NewClock([]version.Dot{next(4), next(8)}, []version.Dot{next(12)})
	if err != nil {
		t.Fatal(err)
	}
	if _, why := h.Apply(newKey("k"), version.Siblings{Clock: forged}, &h.out); why != 0 {
		t.Fatalf("refused: %v", why)
	}
	context, _ := version.NewClock([]version.Dot{next(16)}, nil)
	res := h.put("k", "1", context)
	want := version.Dot{Actor: next(20).Actor, Counter: 1}
	if got := res.Set.Versions[0].Dot; got != want {
		t.Errorf("minted %v, want %v", got, want)
	}
}

func TestRemovalKeepsEntriesOfVersions(t *testing.T) {
	h := newHarness(t)
	set := h.put("k", "1", version.Clock{}).Set
	h.commit()
	if n := h.RemoveClockEntries(newKey("k"), set, &h.out); n != 0 || !h.read().Equal(set) {
		t.Error("removed the entry of an existing version")
	}
}

// TestDuplicateWaitsForDurability plays the scenario noop-acknowledged.
func TestDuplicateWaitsForDurability(t *testing.T) {
	h := newHarness(t)
	set, _ := version.Siblings{}.Put(version.Clock{}, version.Actor{Node: "b", Epoch: version.Epoch{Start: 7, Seq: 1}}, version.Write{ID: version.WriteID{1}, Data: []byte("v")})
	first, _ := h.Apply(newKey("k"), set, &h.out)
	n := h.EndBatch()
	h.store.Commit(h.out.Writes)
	h.out.Reset()
	second, why := h.Apply(newKey("k"), set, &h.out)
	if why != 0 || first != n || second != n {
		t.Errorf("the sets have batches %d and %d, want %d", first, second, n)
	}
	if len(h.out.Writes) != 0 {
		t.Errorf("a duplicate wrote %d records", len(h.out.Writes))
	}
	if _, batch := h.Read(newKey("k"), &h.out); batch != n {
		t.Errorf("a read has batch %d, want %d", batch, n)
	}
	h.Durable(n)
	if batch, _ := h.Apply(newKey("k"), set, &h.out); batch != 0 {
		t.Errorf("a duplicate of durable data has batch %d", batch)
	}
	if _, batch := h.Read(newKey("k"), &h.out); batch != 0 {
		t.Errorf("a read of durable data has batch %d", batch)
	}
}

// TestVersionArrivesAfterItsDelete plays the scenario context-not-joined.
func TestVersionArrivesAfterItsDelete(t *testing.T) {
	h := newHarness(t)
	b := version.Actor{Node: "b", Epoch: version.Epoch{Start: 7, Seq: 1}}
	set, dot := version.Siblings{}.Put(version.Clock{}, b, version.Write{ID: version.WriteID{1}, Data: []byte("v")})
	h.Write(core.LocalWrite{Key: newKey("k"), Context: version.DotClock(dot), Write: version.Write{ID: version.WriteID{2}, Tombstone: true}}, &h.out)
	h.commit()
	h.Apply(newKey("k"), set, &h.out)
	if live := h.read().Live(); len(live) != 0 {
		t.Errorf("%q is visible after its delete", live[0].Data)
	}
}

// TestContextsAreExact plays the scenario overwrite-context, and the same for a plain
// put.
func TestContextsAreExact(t *testing.T) {
	h := newHarness(t)
	first := h.put("k", "1", version.Clock{})
	h.commit()
	second := h.put("k", "2", version.Clock{})
	if second.Context.Dominates(first.Context) {
		t.Error("the context of a put without a context covers a sibling that the writer has not read")
	}
	overwrite := core.LocalWrite{Key: newKey("k"), Overwrite: true, Write: version.Write{ID: version.WriteID{77}, Data: []byte("3")}}
	over := h.Write(overwrite, &h.out)
	if !over.Context.Dominates(first.Context) || !over.Context.Dominates(second.Context) {
		t.Error("the context of an overwrite does not cover the stored clock")
	}
	if len(over.Set.Versions) != 1 {
		t.Errorf("an overwrite left %d versions", len(over.Set.Versions))
	}
	if again := h.Write(overwrite, &h.out); !again.Context.Equal(over.Context) {
		t.Errorf("the repeated overwrite returns the context %v, the first one %v", again.Context, over.Context)
	}
}

func TestWriteIDIsMintedOnce(t *testing.T) {
	h := newHarness(t)
	w := core.LocalWrite{Key: newKey("k"), Write: version.Write{ID: version.WriteID{5}, Data: []byte("v")}}
	first := h.Write(w, &h.out)
	second := h.Write(w, &h.out)
	if len(second.Set.Versions) != 1 || !second.Context.Equal(first.Context) || second.Batch != first.Batch {
		t.Errorf("after a repeated write there are %d versions; context %v, first context %v", len(second.Set.Versions), second.Context, first.Context)
	}
}

// TestRepeatedOverwrite checks that the context of a repeated overwrite does not cover
// versions that were written after the first one, even if the quorum read of the retry
// has found them.
func TestRepeatedOverwrite(t *testing.T) {
	h := newHarness(t)
	before := h.put("k", "1", version.Clock{})
	w := core.LocalWrite{Key: newKey("k"), Context: before.Context, Overwrite: true, Write: version.Write{ID: version.WriteID{9}, Tombstone: true}}
	first := h.Write(w, &h.out)
	if !first.Context.Dominates(before.Context) {
		t.Error("the context of an overwrite does not cover that of the quorum read")
	}
	after := h.put("k", "2", version.Clock{})
	w.Context = after.Set.Clock
	second := h.Write(w, &h.out)
	if second.Context.Dominates(after.Context) {
		t.Error("the context of a repeated overwrite covers a later version")
	}
	if len(second.Set.Live()) != 1 {
		t.Errorf("a repeated delete left %d live versions, want the later one", len(second.Set.Live()))
	}
}

func TestLimitsOfPuts(t *testing.T) {
	h := newHarness(t)
	for i := range id.MaxSiblings {
		h.put("k", fmt.Sprint(i), version.Clock{})
	}
	over := core.LocalWrite{Key: newKey("k"), Write: version.Write{ID: version.WriteID{200}, Data: []byte("one more")}}
	if got := h.Write(over, &h.out).Code; got != contract.CodeTooManySiblings {
		t.Errorf("put number %d: %v", id.MaxSiblings+1, got)
	}
	b := version.Actor{Node: "b", Epoch: version.Epoch{Start: 7, Seq: 1}}
	set, _ := version.Siblings{}.Put(version.Clock{}, b, version.Write{ID: version.WriteID{201}, Data: []byte("merged")})
	if _, why := h.Apply(newKey("k"), set, &h.out); why != 0 || len(h.read().Versions) != id.MaxSiblings+1 {
		t.Error("a merge above the limit was refused")
	}
	if res := h.put("k", "resolved", h.read().Clock); len(res.Set.Versions) != 1 {
		t.Errorf("a put with the whole context left %d versions", len(res.Set.Versions))
	}
	big := core.LocalWrite{Key: newKey("big"), Write: version.Write{ID: version.WriteID{202}, Data: bytes.Repeat([]byte{1}, id.MaxSetBytes)}}
	if got := h.Write(big, &h.out).Code; got != contract.CodeSetTooLarge {
		t.Errorf("a set above %d bytes: %v", id.MaxSetBytes, got)
	}
}

func TestEqualDotsWithDifferentDataAreRefused(t *testing.T) {
	h := newHarness(t)
	res := h.put("k", "v", version.Clock{})
	forged := version.Siblings{Clock: res.Set.Clock, Versions: []version.Version{res.Set.Versions[0]}}
	forged.Versions[0].Data = []byte("forged")
	if _, why := h.Apply(newKey("k"), forged, &h.out); why != core.RefusedInvalid {
		t.Error("the forged set was not refused")
	}
	if h.Alarms().Conflicts != 1 || string(h.read().Versions[0].Data) != "v" {
		t.Errorf("conflicts %d, value %q", h.Alarms().Conflicts, h.read().Versions[0].Data)
	}
}

func TestRemoveKeepsChangedKeys(t *testing.T) {
	h := newHarness(t)
	res := h.put("k", "1", version.Clock{})
	if h.Remove(newKey("k"), res.Set, &h.out) {
		t.Error("removed a key that is not durable")
	}
	h.commit()
	h.put("k", "2", version.Clock{})
	h.commit()
	if h.Remove(newKey("k"), res.Set, &h.out) {
		t.Error("removed a key that has changed")
	}
	if !h.Remove(newKey("k"), h.read(), &h.out) {
		t.Error("did not remove an unchanged key")
	}
	if !h.read().IsEmpty() {
		t.Error("the removed key is still visible")
	}
	h.commit()
	if h.store.Len() != 0 {
		t.Error("the removed key is still stored")
	}
}

func TestChunksIncludePendingWrites(t *testing.T) {
	h := newHarness(t)
	want := map[string]bool{}
	for i := range 100 {
		key := fmt.Sprintf("key-%d", i)
		want[key] = true
		h.put(key, "v", version.Clock{})
		if i%3 == 0 {
			h.commit()
		}
	}
	var after kvstore.Key
	for done := false; !done; {
		var items []clientop.Item
		items, done, _ = h.Chunk(0, ^ring.Position(0), after, kvstore.Limit{Keys: 7, Bytes: 1 << 20}, &h.out)
		for _, item := range items {
			if !want[item.Key.String()] {
				t.Fatalf("%s is a duplicate or was never written", item.Key)
			}
			delete(want, item.Key.String())
			after = item.Key
		}
	}
	if len(want) != 0 {
		t.Errorf("missing: %v", want)
	}
}

// TestChunksSkipPendingRemovals checks that a chunk has a key, if there is one behind keys whose
// removal is not durable yet.
func TestChunksSkipPendingRemovals(t *testing.T) {
	h := newHarness(t)
	for i := range 10 {
		h.put(fmt.Sprintf("key-%d", i), "v", version.Clock{})
	}
	h.commit()
	all, _, _ := h.Chunk(0, ^ring.Position(0), kvstore.Key{}, kvstore.Limit{Keys: 10, Bytes: 1 << 20}, &h.out)
	for _, item := range all[:9] {
		if !h.Remove(item.Key, item.Set, &h.out) {
			t.Fatalf("%s was not removed", item.Key)
		}
	}
	items, done, _ := h.Chunk(0, ^ring.Position(0), kvstore.Key{}, kvstore.Limit{Keys: 2, Bytes: 1 << 20}, &h.out)
	if len(items) != 1 || !items[0].Key.Equal(all[9].Key) || !done {
		t.Errorf("%d items, done %v; want the only key that remains", len(items), done)
	}
}

func TestBrokenStoreStopsTheNode(t *testing.T) {
	h := newHarness(t)
	h.store.Broken = errors.New("disk error")
	h.Read(newKey("k"), &h.out)
	if !errors.Is(h.out.Failed, h.store.Broken) {
		t.Errorf("Failed = %v", h.out.Failed)
	}
	h.out.Reset()
	if res := h.Write(core.LocalWrite{Key: newKey("k")}, &h.out); res.Code != contract.CodeStopped || h.out.Failed == nil {
		t.Errorf("Write: %v, Failed = %v", res.Code, h.out.Failed)
	}
}

// TestHoldsSkipsPendingRemovals checks that Holds finds keys behind those whose removal
// is pending.
func TestHoldsSkipsPendingRemovals(t *testing.T) {
	h := newHarness(t)
	first, last := ring.Position(0), ^ring.Position(0)
	if held, batch := h.Holds(first, last, &h.out); held || batch != 0 {
		t.Errorf("empty store: Holds returns %v and batch %d", held, batch)
	}
	for i := range 5 {
		h.put(fmt.Sprint(i), "v", version.Clock{})
	}
	h.commit()
	items, _, _ := h.Chunk(first, last, kvstore.Key{}, kvstore.Limit{Keys: 5, Bytes: 1 << 20}, &h.out)
	for i, item := range items {
		if held, _ := h.Holds(first, last, &h.out); !held {
			t.Fatalf("Holds returns false when %d of 5 keys are removed", i)
		}
		if !h.Remove(item.Key, item.Set, &h.out) {
			t.Fatal("Remove kept an unchanged key")
		}
	}
	if held, batch := h.Holds(first, last, &h.out); held || batch == 0 {
		t.Errorf("all keys are removed, but not durably: Holds returns %v and batch %d", held, batch)
	}
	h.commit()
	if held, batch := h.Holds(first, last, &h.out); held || batch != 0 {
		t.Errorf("all keys are removed: Holds returns %v and batch %d", held, batch)
	}
}

// TestWatcherSeesChanges checks that the watcher is notified of each change, and of
// nothing else.
func TestWatcherSeesChanges(t *testing.T) {
	h := newHarness(t)
	var seen watcher
	h.Replica = New(Config{Self: "a", Start: 1, Shard: 0, Shards: 4, Watch: &seen}, h.store)
	at := ring.Hash([]byte("k"))
	expect := func(what string, want bool) {
		t.Helper()
		if got := len(seen) > 0; got != want || got && seen[0] != at {
			t.Errorf("%s: the watcher got %v", what, seen)
		}
		seen = nil
	}
	set := h.put("k", "v", version.Clock{}).Set
	expect("a put", true)
	h.commit()
	h.Apply(newKey("k"), set, &h.out)
	h.read()
	expect("an apply that changes nothing, and a read", false)
	other, _ := set.Put(set.Clock, version.Actor{Node: "b", Epoch: version.Epoch{Start: 7, Seq: 1}}, version.Write{ID: version.WriteID{9}})
	h.Apply(newKey("k"), other, &h.out)
	expect("an apply", true)
	h.commit()
	h.RemoveClockEntries(newKey("k"), other, &h.out)
	expect("pruning", true)
	h.commit()
	if !h.Remove(newKey("k"), h.read(), &h.out) {
		t.Error("Remove kept an unchanged key")
	}
	expect("a removal", true)
}

type watcher []ring.Position

func (w *watcher) Changed(at ring.Position, _ version.Siblings) { *w = append(*w, at) }

func (*watcher) NeedsWhole(ring.Position) bool { return true }

func (*watcher) Crowded(kvstore.Key) {}

func (w *watcher) Dropped(kvstore.Key) version.Clock { return version.Clock{} }
