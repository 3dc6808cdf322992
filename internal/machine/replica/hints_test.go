package replica

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// hintPartitions is the number of partitions in these tests.
const hintPartitions = 16

// largeLimit is a limit for hints that no test reaches.
const largeLimit = 1 << 20

// newHintHarness returns a replica with the given limit for hints, in bytes.
func newHintHarness(t *testing.T, limit uint64) *harness {
	h := &harness{t: t, store: coretest.NewStore()}
	h.restartHints(1, limit)
	return h
}

func (h *harness) restartHints(start, limit uint64) {
	h.out.Reset()
	h.Replica = New(Config{Self: "f", Start: start, Shard: 0, Shards: 1, MaxHintBytes: limit}, h.store)
	h.OpenHints(hintPartitions, &h.out)
	if h.out.Failed != nil {
		h.t.Fatal(h.out.Failed)
	}
}

// setOf returns a set with one version, which another node has minted.
func setOf(node id.Node, data string) version.Siblings {
	a := version.Actor{Node: node, Epoch: version.Epoch{Start: 9, Seq: 1}}
	set, _ := version.Siblings{}.Put(version.Clock{}, a, version.Write{Data: []byte(data)})
	return set
}

func (h *harness) hint(key string, set version.Siblings, owner id.Node) (uint64, core.Refusal) {
	return h.Hint(core.Now{Wall: 5}, &core.Hint{Key: newKey(key), Set: set, Owner: owner}, false, &h.out)
}

// mustHint stores a hint that must not be refused.
func (h *harness) mustHint(key string, set version.Siblings, owner id.Node) {
	h.t.Helper()
	if _, why := h.hint(key, set, owner); why != 0 {
		h.t.Fatalf("the hint of %s for %s is refused: %v", key, owner, why)
	}
}

// fallbackPut mints a version in a hint for owners.
func (h *harness) fallbackPut(key, value string, owners ...id.Node) core.LocalResult {
	h.ids++
	return h.Write(core.LocalWrite{
		Key: newKey(key), For: owners, Write: version.Write{ID: version.WriteID{h.ids}, Data: []byte(value)},
	}, &h.out)
}

// onlyHint returns the hint, if there is exactly one.
func (h *harness) onlyHint() clientop.HintItem {
	h.t.Helper()
	items := h.allHints()
	if len(items) != 1 {
		h.t.Fatalf("%d hints, want one", len(items))
	}
	return items[0]
}

func (h *harness) allHints() []clientop.HintItem {
	h.t.Helper()
	items, next := h.HintChunk(0, ^ring.Position(0), kvstore.Key{}, kvstore.Limit{Keys: 1000, Bytes: 1 << 20}, &h.out)
	if !next.IsZero() || h.out.Failed != nil {
		h.t.Fatalf("the chunk is not the last one, error %v", h.out.Failed)
	}
	return items
}

func TestHintReturnsItsBatch(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	set := setOf("a", "1")
	first, why := h.hint("k", set, "b")
	if first == 0 || why != 0 {
		t.Fatalf("batch %d, refusal %v", first, why)
	}
	if again, _ := h.hint("k", set, "b"); again != first {
		t.Errorf("the repeated hint has batch %d, the first one %d", again, first)
	}
	if _, batch := h.ReadHint(newKey("k"), &h.out); batch != first {
		t.Errorf("a read of the hint has batch %d", batch)
	}
	h.commit()
	if again, _ := h.hint("k", set, "b"); again != 0 {
		t.Errorf("the durable hint has batch %d", again)
	}
	if got, batch := h.ReadHint(newKey("k"), &h.out); !got.Equal(set) || batch != 0 {
		t.Errorf("read %v, batch %d", got, batch)
	}
}

func TestKeyHasOneHintForAllOwners(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	h.mustHint("k", setOf("a", "1"), "c")
	h.mustHint("k", setOf("b", "2"), "a")
	h.mustHint("k", setOf("b", "2"), "c")
	item := h.onlyHint()
	if len(item.Owners) != 2 || item.Owners[0].Node != "a" || item.Owners[1].Node != "c" {
		t.Errorf("the hint is for %v", item.Owners)
	}
	if len(item.Set.Versions) != 2 {
		t.Errorf("the sets are not merged: %v", item.Set.Versions)
	}
	if r := h.Hints(); r.Records != 1 || len(r.Pending) != 2 || r.Pending[0] != (core.HintsPending{Target: "a", Keys: 1}) {
		t.Errorf("wrong totals: %+v", r)
	}
}

func TestRemoveHint(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	older := setOf("a", "1")
	h.mustHint("k", older, "b")
	h.mustHint("k", older, "c")
	if !h.RemoveHint(newKey("k"), "b", older, &h.out) || len(h.onlyHint().Owners) != 1 {
		t.Errorf("the acknowledged hint is still there: %v", h.onlyHint().Owners)
	}
	if !h.RemoveHint(newKey("k"), "b", older, &h.out) {
		t.Error("removing the hint again returns false")
	}
	if !h.RemoveHint(newKey("k"), "c", older, &h.out) {
		t.Error("the hint of the last owner is not removed")
	}
	if r := h.Hints(); r.Bytes != 0 || r.Records != 0 || len(r.Pending) != 0 || r.Delivered != 2 || r.Stored != 2 {
		t.Errorf("totals without hints: %+v", r)
	}
	h.commit()
	if n := h.store.Len(); n != 0 {
		t.Errorf("%d keys are left in the store", n)
	}
}

func TestMarkersDeliverTheReplica(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	first := h.put("k", "1", version.Clock{})
	h.Mark(core.Now{Wall: 7}, newKey("k"), []id.Node{"b", "c"}, &h.out)
	h.Mark(core.Now{Wall: 9}, newKey("k"), []id.Node{"b"}, &h.out)
	item := h.onlyHint()
	if !item.Set.Equal(first.Set) || len(item.Owners) != 2 || item.Owners[0] != (clientop.HintOwner{Node: "b", Since: 7}) {
		t.Errorf("%+v", item)
	}
	if held, _ := h.HoldsHint(newKey("k"), &h.out); !held {
		t.Error("HoldsHint returns false for a marker")
	}
	if set, _ := h.ReadHint(newKey("k"), &h.out); !set.IsEmpty() {
		t.Errorf("ReadHint returns %v for a marker", set)
	}
	newer := h.put("k", "2", first.Context)
	if h.RemoveHint(newKey("k"), "b", first.Set, &h.out) {
		t.Error("an acknowledgement of the old replica removes the marker")
	}
	if !h.RemoveHint(newKey("k"), "b", newer.Set, &h.out) || !h.RemoveHint(newKey("k"), "c", newer.Set, &h.out) {
		t.Error("an acknowledgement of the current replica does not remove the marker")
	}
	if len(h.allHints()) != 0 {
		t.Error("the acknowledged marker is still there")
	}
}

func TestMarkerOfRemovedKey(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	first := h.put("k", "1", version.Clock{})
	h.Mark(core.Now{Wall: 7}, newKey("k"), []id.Node{"b"}, &h.out)
	h.commit()
	h.Remove(newKey("k"), first.Set, &h.out)
	if item := h.onlyHint(); !item.Set.IsEmpty() || !h.RemoveHint(item.Key, "b", item.Set, &h.out) {
		t.Errorf("%+v", item)
	}
}

func TestMarkersExpireAndLeaveTheirPartitionDirty(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	h.put("k", "1", version.Clock{})
	h.Mark(core.Now{Wall: 7}, newKey("k"), []id.Node{"b"}, &h.out)
	h.Mark(core.Now{Wall: 9}, newKey("k"), []id.Node{"c"}, &h.out)
	h.Mark(core.Now{Wall: 23}, newKey("k"), []id.Node{"d"}, &h.out) // the clock was ahead
	h.ExpireMarkers(core.Now{Wall: 15}, 7, newKey("k"), &h.out)
	if item := h.onlyHint(); len(item.Owners) != 1 || item.Owners[0].Node != "c" {
		t.Errorf("remaining owners: %v", item.Owners)
	}
	if h.Hints().Expired != 2 {
		t.Errorf("%d markers expired, want 2", h.Hints().Expired)
	}
	if p, ok := h.TakeDirty(); !ok || p != h.hints.partitionOf(newKey("k")) {
		t.Errorf("partition %d is dirty: %v", p, ok)
	}
	if p, ok := h.TakeDirty(); ok {
		t.Errorf("partition %d is also dirty", p)
	}
}

// TestPassedOn checks what stays when a fallback keeps a write for an owner: nothing of a marker, and
// the siblings of a hint. Neither may change if the fallback has an older set.
func TestPassedOn(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	key := newKey("k")
	for _, write := range []func(value string) version.Siblings{
		func(value string) version.Siblings { return h.fallbackPut("k", value, "b", "c").Set },
		func(value string) version.Siblings {
			set := h.put("k", value, version.Clock{}).Set
			h.Mark(core.Now{}, key, []id.Node{"b", "c"}, &h.out)
			return set
		},
	} {
		older, set := write("1"), write("2")
		if h.PassedOn(key, "b", older, &h.out) || h.onlyHint().Owners[0].Since == 0 {
			t.Error("an older set is enough")
		}
		data := h.onlyHint().Owners[0].Data
		for range 2 { // an acknowledgement may come twice
			if !h.PassedOn(key, "b", set, &h.out) {
				t.Error("the current set is not enough")
			}
		}
		item := h.onlyHint()
		h.ExpireMarkers(core.Now{Wall: 100}, 7, key, &h.out)
		if item.HasMissed("b") || !item.HasMissed("c") || data != (len(item.Owners) == 2) || data != (len(h.allHints()) == 1) {
			t.Errorf("with siblings: %v; left are %+v, and without expired markers %+v", data, item.Owners, h.allHints())
		}
		h.RemoveHint(key, "b", set, &h.out)
		h.RemoveHint(key, "c", set, &h.out)
	}
}

func TestHintAtOwnerBecomesMarker(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	set := setOf("a", "1")
	m := &core.Hint{Key: newKey("k"), Set: set, Owner: "b"}
	batch, why := h.Hint(core.Now{Wall: 5}, m, true, &h.out)
	if batch == 0 || why != 0 {
		t.Fatalf("batch %d, refusal %v", batch, why)
	}
	if !h.read().Equal(set) {
		t.Errorf("the replica is %v", h.read())
	}
	if item := h.onlyHint(); item.Owners[0].Data || item.Owners[0].Since != 5 || !item.Set.Equal(set) {
		t.Errorf("%+v", item)
	}
}

func TestHintsAreLimitedInBytesAndNeverEvicted(t *testing.T) {
	h := newHintHarness(t, 400)
	stored := 0
	var full core.Refusal
	for i := range 20 {
		if _, why := h.hint(fmt.Sprintf("key-%d", i), setOf("a", "0123456789"), "b"); why != 0 {
			full = why
			break
		}
		stored++
	}
	if full != core.RefusedHintsFull || stored < 2 || h.Hints().Refused != 1 {
		t.Fatalf("%d hints, then refusal %v; totals %+v", stored, full, h.Hints())
	}
	if n := len(h.allHints()); n != stored || h.Hints().Bytes > 400 {
		t.Errorf("%d hints, want %d; %d bytes", n, stored, h.Hints().Bytes)
	}
	if res := h.fallbackPut("other", "0123456789012345678901234567890123456789", "a", "b"); res.Code != contract.CodeOverloaded {
		t.Errorf("a write at the hint limit: %v", res.Code)
	}
	h.put("other", "own", version.Clock{})
	h.Mark(core.Now{Wall: 1}, newKey("other"), []id.Node{"a-long-name-of-an-owner-that-needs-some-space", "another-long-name-of-an-owner-that-needs-some-space"}, &h.out)
	if _, ok := h.TakeDirty(); !ok {
		t.Error("the partition of a refused marker is not dirty")
	}
	if h.HasHintSpace(200) {
		t.Error("HasHintSpace is true at the limit")
	}
	if !h.RemoveHint(newKey("key-0"), "b", setOf("a", "0123456789"), &h.out) {
		t.Error("a hint cannot be removed at the limit")
	}
}

// TestHintTotalsAfterRestart checks that the totals are exact after a restart.
func TestHintTotalsAfterRestart(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	for i := range 40 {
		h.mustHint(fmt.Sprintf("key-%d", i), setOf("a", fmt.Sprint(i)), id.Node([]string{"b", "c"}[i%2]))
	}
	h.RemoveHint(newKey("key-3"), "c", setOf("a", "3"), &h.out)
	before := h.Hints()
	h.commit()
	h.restartHints(2, largeLimit)
	after := h.Hints()
	if after.Bytes != before.Bytes || after.Records != 39 || !slices.Equal(after.Pending, before.Pending) {
		t.Errorf("totals %+v, after a restart %+v", before, after)
	}
	if p, pending, ok := h.NextHinted(0); !ok || len(pending) == 0 {
		t.Errorf("partition %d has %v, %v", p, pending, ok)
	}
}

func TestFallbackMintsVersions(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	first := h.fallbackPut("k", "1", "b", "a", "c")
	if first.Code != contract.CodeOK || first.Batch == 0 || len(first.Set.Versions) != 1 {
		t.Fatalf("%+v", first)
	}
	again := h.Write(core.LocalWrite{Key: newKey("k"), For: []id.Node{"a"}, Write: version.Write{ID: version.WriteID{1}, Data: []byte("1")}}, &h.out)
	if len(again.Set.Versions) != 1 || !again.Context.Equal(first.Context) {
		t.Errorf("the repeated write was minted again: %+v", again)
	}
	second := h.Write(core.LocalWrite{
		Key: newKey("k"), For: []id.Node{"a"}, Context: first.Context, Write: version.Write{ID: version.WriteID{2}, Data: []byte("2")},
	}, &h.out)
	if actorOf(t, second.Set, "2") != actorOf(t, first.Set, "1") || len(second.Set.Versions) != 1 {
		t.Errorf("%v", second.Set.Versions)
	}
	if item := h.onlyHint(); len(item.Owners) != 3 || !item.Owners[0].Data {
		t.Errorf("the hint is for %v", item.Owners)
	}
	own := h.put("k", "own", version.Clock{})
	if actorOf(t, own.Set, "own") == actorOf(t, first.Set, "1") {
		t.Error("the replica and the hint have the same actor")
	}
}

// hintModel has the owners of each hint.
type hintModel map[string]map[id.Node]version.Siblings

// TestTalliesEqualModel checks the tallies with random changes and restarts.
func TestTalliesEqualModel(t *testing.T) {
	outer := t
	rapid.Check(t, func(t *rapid.T) {
		h := newHintHarness(outer, largeLimit)
		model := hintModel{}
		key := rapid.SampledFrom([]string{"k1", "k2", "k3", "k4"})
		owner := rapid.SampledFrom([]id.Node{"a", "b", "c"})
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			k, o := key.Draw(t, "key"), owner.Draw(t, "owner")
			switch rapid.IntRange(0, 3).Draw(t, "step") {
			case 0:
				h.mustHint(k, setOf(owner.Draw(t, "writer"), "v"), o)
				if model[k] == nil {
					model[k] = map[id.Node]version.Siblings{}
				}
				model[k][o] = version.Siblings{}
			case 1:
				set, _ := h.ReadHint(newKey(k), &h.out)
				if !h.RemoveHint(newKey(k), o, set, &h.out) {
					t.Fatalf("the hint of %s for %s is not removed by its own set", k, o)
				}
				delete(model[k], o)
			case 2:
				h.commit()
			case 3:
				h.commit()
				h.restartHints(2, largeLimit)
			}
		}
		h.requireEqual(t, model)
	})
}

func (h *harness) requireEqual(t *rapid.T, model hintModel) {
	pending := map[id.Node]uint64{}
	records := uint64(0)
	for _, owners := range model {
		if len(owners) > 0 {
			records++
		}
		for o := range owners {
			pending[o]++
		}
	}
	got := h.Hints()
	var size uint64
	for _, item := range h.allHints() {
		rec, _, _ := h.getHint(item.Key, &h.out)
		b, _ := rec.encode()
		size += uint64(len(item.Key.Hint()) + len(b))
	}
	if got.Records != records || len(got.Pending) != len(pending) || got.Bytes != size {
		t.Fatalf("totals %+v, want %d records with %d bytes for %v", got, records, size, pending)
	}
	for _, p := range got.Pending {
		if p.Keys != pending[p.Target] {
			t.Fatalf("%d keys for %s, want %d", p.Keys, p.Target, pending[p.Target])
		}
	}
}

func TestDamagedTallyStopsTheNode(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	h.store.Commit([]kvstore.Write{{Key: kvstore.HintTallyKey(3), Value: []byte("nonsense")}})
	h.Replica = New(Config{Self: "f", Start: 2, Shard: 0, Shards: 1}, h.store)
	h.OpenHints(hintPartitions, &h.out)
	if h.out.Failed == nil {
		t.Error("a damaged tally was ignored")
	}
}

func TestConflictingHintIsRefused(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	h.mustHint("k", setOf("a", "1"), "b")
	if _, why := h.hint("k", setOf("a", "forged"), "b"); why != core.RefusedInvalid || h.Alarms().Conflicts != 1 {
		t.Errorf("refusal %v, alarms %+v", why, h.Alarms())
	}
	if !bytes.Equal(h.onlyHint().Set.Versions[0].Data, []byte("1")) {
		t.Error("the forged data was stored")
	}
}

// TestHintChunksSkipRemovedHints checks that chunks continue after hints whose removal
// is pending. Such a chunk may be empty.
func TestHintChunksSkipRemovedHints(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	for i := range 20 {
		h.mustHint(fmt.Sprintf("key-%d", i), setOf("a", "1"), "b")
	}
	h.commit()
	keys := h.allHints()
	for _, item := range keys[:15] {
		h.RemoveHint(item.Key, "b", item.Set, &h.out)
	}
	var at kvstore.Key
	seen := 0
	for chunks := 0; ; chunks++ {
		items, next := h.HintChunk(0, ^ring.Position(0), at, kvstore.Limit{Keys: 4, Bytes: 1 << 20}, &h.out)
		seen += len(items)
		if at = next; at.IsZero() {
			break
		}
		if chunks > 20 {
			t.Fatal("the chunks do not end")
		}
	}
	if seen != 5 {
		t.Errorf("%d hints, want 5", seen)
	}
}

// TestHintChunkLimitIncludesReplicas checks that the limit of a chunk applies to the
// sets to deliver. For a marker this is the replica, which may be large.
func TestHintChunkLimitIncludesReplicas(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	for i := range 10 {
		key := fmt.Sprint("key-", i)
		h.put(key, strings.Repeat("v", 1000), version.Clock{})
		h.Mark(core.Now{Wall: 7}, newKey(key), []id.Node{"b"}, &h.out)
	}
	var at kvstore.Key
	seen, chunks := 0, 0
	for ok := true; ok; ok = !at.IsZero() {
		var items []clientop.HintItem
		items, at = h.HintChunk(0, ^ring.Position(0), at, kvstore.Limit{Keys: 100, Bytes: 1500}, &h.out)
		if len(items) > 2 {
			t.Errorf("a chunk has %d sets of 1000 bytes, and the limit is 1500 bytes", len(items))
		}
		seen += len(items)
		chunks++
	}
	if seen != 10 || chunks != 5 {
		t.Errorf("%d hints in %d chunks, want 10 in 5", seen, chunks)
	}
}

// TestWatcherSeesHints checks that the watcher is notified of each change of a hint,
// and that HoldsHint and HoldsHints agree.
func TestWatcherSeesHints(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	var seen watcher
	h.Replica = New(Config{Self: "f", Start: 1, Shard: 0, Shards: 1, MaxHintBytes: largeLimit, Watch: &seen}, h.store)
	h.OpenHints(hintPartitions, &h.out)
	key, set := []byte("k"), setOf("b", "v")
	step := func(what string, held bool, f func()) {
		t.Helper()
		seen = nil
		f()
		if want := []ring.Position{ring.Hash(key)}; !slices.Equal(seen, want) {
			t.Errorf("%s: the watcher got %v, want %v", what, seen, want)
		}
		one, batch := h.HoldsHint(newKey(key), &h.out)
		all, commitAll := h.HoldsHints(0, ^ring.Position(0), &h.out)
		if one != held || all != held || batch == 0 || batch != commitAll {
			t.Errorf("%s: HoldsHint returns %v and batch %d, HoldsHints %v and batch %d", what, one, batch, all, commitAll)
		}
	}
	step("hint", true, func() { h.mustHint("k", set, "b") })
	step("marker", true, func() { h.Mark(core.Now{Wall: 5}, newKey(key), []id.Node{"c"}, &h.out) })
	step("removed for one owner", true, func() { h.RemoveHint(newKey(key), "b", set, &h.out) })
	step("removed for all owners", false, func() { h.RemoveHint(newKey(key), "c", version.Siblings{}, &h.out) })
	step("minted hint", true, func() { h.fallbackPut("k", "w", "b") })
	h.commit()
	if held, batch := h.HoldsHint(newKey(key), &h.out); !held || batch != 0 {
		t.Errorf("after the batch: HoldsHint returns %v and batch %d", held, batch)
	}
	if held, batch := h.HoldsHint(newKey("other"), &h.out); held || batch != 0 {
		t.Errorf("another key: HoldsHint returns %v and batch %d", held, batch)
	}
}

// TestRepeatedFallbackWriteAddsOwners checks that a repeated write with further owners
// is stored for all of them, because the fallback votes for each.
func TestRepeatedFallbackWriteAddsOwners(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	w := core.LocalWrite{Key: newKey("k"), Write: version.Write{ID: version.WriteID{7}, Data: []byte("v")}, For: []id.Node{"a"}}
	h.Write(w, &h.out)
	h.commit()
	w.For = []id.Node{"a", "b"}
	again := h.Write(w, &h.out)
	if again.Code != contract.CodeOK || again.Batch == 0 || len(again.Set.Versions) != 1 {
		t.Errorf("%+v", again)
	}
	h.commit()
	h.RemoveHint(newKey("k"), "a", again.Set, &h.out)
	if set, _ := h.ReadHint(newKey("k"), &h.out); !set.Equal(again.Set) {
		t.Error("the hint was removed with its first owner")
	}
	if third := h.Write(w, &h.out); third.Code != contract.CodeOK {
		t.Errorf("%+v", third)
	}
}
