package replica

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// TestLostRecordGetsNewEpoch checks that a key whose record is lost can be written and
// merged again, with a new epoch.
func TestLostRecordGetsNewEpoch(t *testing.T) {
	h := newHarness(t)
	before := h.put("k", "one", version.Clock{})
	h.commit()
	h.store.Damage(newKey("k").Data())
	if set := h.read(); !set.IsEmpty() {
		t.Fatalf("the lost record reads as %v", set)
	}
	after := h.put("k", "two", version.Clock{})
	if a, b := actorOf(t, before.Set, "one"), actorOf(t, after.Set, "two"); a == b {
		t.Errorf("the actor %v of the lost record minted again", a)
	}
	if _, why := h.Apply(newKey("k"), before.Set, &h.out); why != 0 {
		t.Fatal("the set of another owner is refused")
	}
	h.commit()
	if set := h.read(); len(set.Versions) != 2 {
		t.Errorf("merged with the set of another owner, the key reads as %v", set.Versions)
	}
}

// damagedStore is a store that has lost one record.
type damagedStore struct {
	*logStore
	lost string
}

func (l damagedStore) Get(key []byte) ([]byte, error) {
	if string(key) == l.lost {
		return nil, kvstore.ErrDamaged
	}
	return l.logStore.Get(key)
}

// TestLostRecordIsRemovedFromTree checks that the hash tree is rebuilt after a lost
// record was read, whether the tree was built or loaded. Otherwise anti-entropy would
// not restore it.
func TestLostRecordIsRemovedFromTree(t *testing.T) {
	for _, saved := range []bool{false, true} {
		h := newTreeHarness(t)
		keys := h.keys()
		h.putAndBuild(t, keys[:6]...)
		if saved {
			h.shutdown()
			h.restart()
		}
		lost := newKey(keys[0]).Data()
		delete(h.log.pairs, string(lost)) // scans skip it
		h.store.base = damagedStore{h.log, string(lost)}
		if set, _ := h.Read(newKey(keys[0]), &h.out); !set.IsEmpty() || h.out.Failed != nil {
			t.Fatalf("the lost record reads as %v, error %v", set, h.out.Failed)
		}
		h.build(t)
		p := h.layout.Partition([]byte(keys[0]))
		if got, want := h.Tree(p).Root(), h.expectedTree(t, p).Root(); got != want {
			t.Errorf("saved %v: the tree still includes the lost record", saved)
		}
		built := h.Trees().Built
		h.Read(newKey(keys[0]), &h.out)
		h.build(t)
		if h.Trees().Built != built {
			t.Error("reading the lost record again has rebuilt the tree again")
		}
	}
}

// TestInvalidTreeIsNotSaved checks that a saved tree that includes a lost record is
// removed at a shutdown, whether its replacement is complete or not. Otherwise the next
// start would use it, and anti-entropy would not restore the record.
func TestInvalidTreeIsNotSaved(t *testing.T) {
	for _, c := range []struct {
		name  string
		keys  int // in the partition
		built bool
	}{{"new tree is complete", 3, true}, {"new tree is not complete", 3, false}, {"partition is empty", 1, true}} {
		t.Run(c.name, func(t *testing.T) {
			h := newTreeHarness(t)
			keys := h.keys()
			p := h.layout.Partition([]byte(keys[0]))
			keys = slices.DeleteFunc(keys, func(k string) bool { return h.layout.Partition([]byte(k)) != p })[:c.keys]
			h.putAndBuild(t, keys...)
			h.shutdown()
			h.restart()
			h.build(t)
			lost := newKey(keys[0]).Data()
			delete(h.log.pairs, string(lost))
			h.store.base = damagedStore{h.log, string(lost)}
			h.Read(newKey(keys[0]), &h.out)
			if c.built {
				h.build(t)
			}
			h.shutdown()
			h.restart()
			h.build(t)
			if got, want := h.Tree(p).Root(), h.expectedTree(t, p).Root(); got != want {
				t.Error("after the restart the tree includes the lost record")
			}
		})
	}
}

// TestLostSavedTreeIsRebuilt checks that a saved tree that the disk has lost is rebuilt
// and saved again.
func TestLostSavedTreeIsRebuilt(t *testing.T) {
	for _, written := range []bool{false, true} {
		h := newTreeHarness(t)
		key := h.keys()[0]
		h.putAndBuild(t, key)
		h.shutdown()
		h.restart()
		p := h.trees.PartitionAt(kvstore.DataPosition(newKey(key).Data()))
		treeKey := string(kvstore.TreeKey(p))
		if _, ok := h.log.pairs[treeKey]; !ok {
			t.Fatal("the tree was not saved")
		}
		h.Replica = New(h.config, damagedStore{h.log, treeKey})
		h.setLayouts(h.layout)
		if written {
			h.put(t, key)
			h.commit(true)
			if _, ok := h.log.pairs[treeKey]; ok {
				t.Error("a write to the partition has not removed the lost tree")
			}
		}
		h.build(t)
		delete(h.log.pairs, treeKey)
		h.shutdown()
		if _, ok := h.log.pairs[treeKey]; !ok || h.out.Failed != nil {
			t.Errorf("written %v: the tree is not saved again, error %v", written, h.out.Failed)
		}
	}
}

// damage removes a record from the disk and reports this to the replica.
func (h *treeHarness) damage(storeKey []byte) {
	delete(h.log.pairs, string(storeKey)) // scans skip it
	h.store.base = damagedStore{h.log, string(storeKey)}
	h.Damaged(core.Damage{Keys: [][]byte{storeKey}}, &h.out)
}

// TestReportedLossIsRemovedFromTree checks that a reported loss changes the tree, even
// if nobody reads the record. A shutdown must not leave the old tree for the next
// start, whether the new tree is complete or not.
func TestReportedLossIsRemovedFromTree(t *testing.T) {
	for _, rebuilt := range []bool{false, true} {
		h := newTreeHarness(t)
		keys := h.keys()
		h.putAndBuild(t, keys[:6]...)
		h.shutdown()
		h.restart()
		h.build(t) // loads the saved tree
		p := h.layout.Partition([]byte(keys[0]))
		before := h.Tree(p).Root()
		h.damage(newKey(keys[0]).Data())
		if rebuilt {
			h.build(t)
			if got, want := h.Tree(p).Root(), h.expectedTree(t, p).Root(); got != want || got == before {
				t.Error("the tree still includes the lost record")
			}
		}
		h.shutdown()
		h.restart() // the record is still lost, but no longer reported
		h.build(t)
		if h.out.Failed != nil {
			t.Fatal(h.out.Failed)
		}
		if got := h.Tree(p).Root(); got == before {
			t.Errorf("rebuilt %v: the next start has loaded a tree with the lost record", rebuilt)
		}
	}
}

// TestRecordIsLostTwice checks that each loss of a record rebuilds its tree. Reports
// about records that were written again, and about those of other shards, do nothing.
func TestRecordIsLostTwice(t *testing.T) {
	h := newTreeHarness(t)
	key := h.keys()[0]
	h.putAndBuild(t, key)
	dataKey := newKey(key).Data()
	for range 2 {
		built := h.Trees().Built
		h.damage(dataKey)
		h.build(t)
		if h.Trees().Built != built+1 {
			t.Fatalf("%d trees were built, want 1", h.Trees().Built-built)
		}
		h.put(t, key)
		h.commit(true)
		h.store.base = h.log
	}
	built := h.Trees().Built
	other := key
	for i := 0; int(h.layout.Partition([]byte(other)))%h.shards == h.shard; i++ {
		other = fmt.Sprint("other-", i)
	}
	h.Damaged(core.Damage{Keys: [][]byte{dataKey, newKey(other).Data(), kvstore.ControlKey("x"), kvstore.TreeKey(0)}}, &h.out)
	h.build(t)
	if h.Trees().Built != built || h.out.Failed != nil {
		t.Errorf("%d trees were built, want 0; error %v", h.Trees().Built-built, h.out.Failed)
	}
}

// TestCachedCopyIsNotDurable checks that a set is not acknowledged as durable if the
// disk has lost the record and only the cache has it.
func TestCachedCopyIsNotDurable(t *testing.T) {
	for _, d := range []core.Damage{{Keys: [][]byte{newKey("k").Data()}}, {More: true}} {
		h := newHarness(t)
		h.Replica = New(Config{Self: "a", Start: 1, Shard: 0, Shards: 1, CacheBytes: 1 << 20}, h.store)
		l, err := ring.Form(8, 1, []ring.Member{{ID: "a", Weight: 1}})
		if err != nil {
			t.Fatal(err)
		}
		h.SetView(&core.View{Self: "a", Layouts: core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseCopy}})
		set := h.put("k", "1", version.Clock{}).Set
		h.commit()
		h.store.Damage(newKey("k").Data())
		h.Damaged(d, &h.out)
		if batch, why := h.Apply(newKey("k"), set, &h.out); batch == 0 || why != 0 || h.out.Failed != nil {
			t.Errorf("%+v: a set that is not on the disk is reported as durable (refusal %v, error %v)", d, why, h.out.Failed)
		}
	}
}

// TestCachedCopyIsWrittenAgain checks that lost data and hint records are written again
// from the cache, and that the hash tree is correct, even if a scan for it has skipped
// the record.
func TestCachedCopyIsWrittenAgain(t *testing.T) {
	for _, building := range []bool{false, true} {
		h := newTreeHarness(t)
		h.Replica = New(Config{Self: "a", Start: h.starts, Shard: h.shard, Shards: h.shards, MaxHintBytes: largeLimit, CacheBytes: 1 << 20}, h.log)
		h.setLayouts(h.layout)
		h.OpenHints(h.layout.Partitions(), &h.out)
		key := h.keys()[0]
		h.put(t, key)
		if _, why := h.Hint(core.Now{Wall: 5}, &core.Hint{Key: newKey(key), Set: setOf("c", "hinted"), Owner: "b"}, false, &h.out); why != 0 {
			t.Fatal(why)
		}
		h.commit(true)
		h.build(t)
		p := h.layout.Partition([]byte(key))
		for _, storeKey := range [][]byte{newKey(key).Data(), newKey(key).Hint()} {
			was := h.log.pairs[string(storeKey)]
			delete(h.log.pairs, string(storeKey))
			h.store.base = damagedStore{h.log, string(storeKey)}
			if building {
				h.trees.Rebuild(p)
				h.BuildTrees(kvstore.Limit{Keys: 1, Bytes: 1}, &h.out)
			}
			h.Damaged(core.Damage{Keys: [][]byte{storeKey}}, &h.out)
			h.commit(true)
			h.store.base = h.log
			if got := h.log.pairs[string(storeKey)]; !bytes.Equal(got, was) || h.out.Failed != nil {
				t.Errorf("building %v: the lost record %q is now %q, error %v", building, storeKey, got, h.out.Failed)
			}
			h.build(t)
			if h.Tree(p).Root() != h.expectedTree(t, p).Root() {
				t.Errorf("building %v: the tree is wrong after %q was written again", building, storeKey)
			}
		}
		if r := h.Hints(); r.Lost != 0 || r.Records != 1 {
			t.Errorf("wrong totals: %+v", r)
		}
	}
}

// TestUnknownLossRebuildsAllTrees checks a loss of more records than the store can
// name.
func TestUnknownLossRebuildsAllTrees(t *testing.T) {
	h := newTreeHarness(t)
	h.putAndBuild(t, h.keys()...)
	built := h.Trees().Built
	h.Damaged(core.Damage{More: true}, &h.out)
	h.build(t)
	if n := h.Trees().Built - built; n != uint64(h.layout.Partitions()/h.shards) {
		t.Errorf("%d trees were built, want %d", n, h.layout.Partitions()/h.shards)
	}
	h.requireCorrect(t)
}

// TestLostHintIsRemoved checks that a lost hint is noticed by each method that reads
// it. The node continues, counts the loss, and keeps the other hints of the partition.
func TestLostHintIsRemoved(t *testing.T) {
	set := setOf("c", "for b")
	methods := map[string]func(h *harness){
		"Damaged":       func(h *harness) { h.Damaged(core.Damage{Keys: [][]byte{newKey("k").Hint()}}, &h.out) },
		"ReadHint":      func(h *harness) { h.ReadHint(newKey("k"), &h.out) },
		"HoldsHint":     func(h *harness) { h.HoldsHint(newKey("k"), &h.out) },
		"RemoveHint":    func(h *harness) { h.RemoveHint(newKey("k"), "b", set, &h.out) },
		"Mark":          func(h *harness) { h.Mark(core.Now{Wall: 5}, newKey("k"), nil, &h.out) },
		"ExpireMarkers": func(h *harness) { h.ExpireMarkers(core.Now{Wall: 5}, 0, newKey("k"), &h.out) },
		"InspectHint":   func(h *harness) { h.InspectHint(newKey("k"), &h.out) },
	}
	for name, call := range methods {
		t.Run(name, func(t *testing.T) {
			h := newHintHarness(t, largeLimit)
			other := otherKeyOfPartition("k")
			h.mustHint("k", set, "b")
			h.mustHint(other, setOf("c", "for d"), "d")
			h.commit()
			h.store.Damage(newKey("k").Hint())
			call(h)
			held, batch := h.HoldsHint(newKey("k"), &h.out)
			if h.out.Failed != nil || held || batch == 0 {
				t.Fatalf("error %v, hint exists %v, batch %d; want no error, no hint, and a batch for its removal", h.out.Failed, held, batch)
			}
			h.commit()
			report := h.Hints()
			want := core.HintReport{Records: 1, Lost: 1, Stored: 2, Limit: largeLimit, Bytes: report.Bytes, Pending: []core.HintsPending{{Target: "d", Keys: 1}}}
			if diff := cmp.Diff(want, report); diff != "" {
				t.Errorf("wrong totals: %s", diff)
			}
			if item := h.onlyHint(); item.Key.String() != other {
				t.Errorf("the remaining hint is for the key %q", item.Key)
			}
			h.restartHints(2, largeLimit)
			after := h.Hints()
			if after.Bytes != report.Bytes || after.Records != 1 {
				t.Errorf("totals after a restart: %+v, want %+v", after, report)
			}
			if !h.RemoveHint(newKey(other), "d", setOf("c", "for d"), &h.out) {
				t.Error("the other hint cannot be removed")
			}
			if r := h.Hints(); r.Bytes != 0 || r.Records != 0 || len(r.Pending) != 0 {
				t.Errorf("totals after all hints were delivered: %+v", r)
			}
			if _, dirty := h.TakeDirty(); dirty {
				t.Error("a partition is dirty after a restart")
			}
		})
	}
}

// otherKeyOfPartition returns another key of the same partition.
func otherKeyOfPartition(key string) string {
	of := func(key string) ring.Position { return ring.Hash([]byte(key)) / (1 << 60) }
	for i := 0; ; i++ {
		if k := fmt.Sprint("other-", i); of(k) == of(key) {
			return k
		}
	}
}

// TestLostHintMakesPartitionDirty checks that the partition of a lost hint is compared
// first, because the hint may have been a marker.
func TestLostHintMakesPartitionDirty(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	h.mustHint("k", setOf("c", "1"), "b")
	h.commit()
	h.store.Damage(newKey("k").Hint())
	h.ReadHint(newKey("k"), &h.out)
	if p, ok := h.TakeDirty(); !ok || p != ring.Partition(ring.Hash([]byte("k"))>>60) {
		t.Errorf("dirty partition: %d, %v", p, ok)
	}
}

// TestLostTallyKeepsHints checks that a start counts the hints of a lost tally, and
// that a running node writes the tally again.
func TestLostTallyKeepsHints(t *testing.T) {
	p := ring.Partition(ring.Hash([]byte("k")) >> 60)
	for _, running := range []bool{false, true} {
		h := newHintHarness(t, largeLimit)
		h.mustHint("k", setOf("c", "1"), "b")
		h.mustHint("k", setOf("c", "1"), "d")
		h.commit()
		before := h.Hints()
		h.store.Damage(kvstore.HintTallyKey(p))
		if running {
			h.Damaged(core.Damage{Keys: [][]byte{kvstore.HintTallyKey(p)}}, &h.out)
			h.commit()
		}
		h.restartHints(2, largeLimit)
		after := h.Hints()
		after.Stored = before.Stored
		if diff := cmp.Diff(before, after); diff != "" {
			t.Fatalf("running %v: the totals have changed: %s", running, diff)
		}
		h.mustHint("k", setOf("e", "2"), "b")
		h.commit()
		if item := h.onlyHint(); len(item.Owners) != 2 || len(item.Set.Versions) != 2 {
			t.Errorf("running %v: the old hint was overwritten: %+v", running, item)
		}
	}
}
