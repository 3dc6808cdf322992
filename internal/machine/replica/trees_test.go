package replica

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/machine/forest"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// logStore is a store that remembers its batches, so that a crash can lose the latest
// ones.
type logStore struct {
	pairs   map[string][]byte
	batches [][]kvstore.Write
}

func newLogStore() *logStore { return &logStore{pairs: map[string][]byte{}} }

func (l *logStore) commit(batch []kvstore.Write) {
	l.batches = append(l.batches, slices.Clone(batch))
	for _, w := range batch {
		if w.Delete {
			delete(l.pairs, string(w.Key))
		} else {
			l.pairs[string(w.Key)] = w.Value
		}
	}
}

// afterCrash returns a store with only the first batches.
func (l *logStore) afterCrash(keep int) *logStore {
	after := newLogStore()
	for _, b := range l.batches[:keep] {
		after.commit(b)
	}
	return after
}

func (l *logStore) Get(key []byte) ([]byte, error) {
	if v, ok := l.pairs[string(key)]; ok {
		return v, nil
	}
	return nil, kvstore.ErrNotFound
}

func (l *logStore) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) ([]byte, error) {
	size, n := 0, 0
	for _, k := range slices.Sorted(maps.Keys(l.pairs)) {
		if k < string(from) || to != nil && k >= string(to) {
			continue
		}
		if n > 0 && (n >= limit.Keys || size >= limit.Bytes) {
			return []byte(k), nil
		}
		n++
		size += len(k) + len(l.pairs[k])
		if !f([]byte(k), l.pairs[k]) {
			return nil, nil
		}
	}
	return nil, nil
}

// treeHarness is a replica with hash trees, and its store.
type treeHarness struct {
	*Replica
	log           *logStore
	out           core.Out
	starts        uint64
	layout        *ring.Layout
	shard         int
	shards        int
	journalBytes  int // 0: there is no journal
	smallTreeKeys int
}

// newTreeHarness returns a replica for shard 1 of 2 of node a, which owns some of 8
// partitions.
func newTreeHarness(tb rapid.TB) *treeHarness {
	members := []ring.Member{{ID: "a", Weight: 1}, {ID: "b", Weight: 1}}
	l, err := ring.Form(8, 2, members)
	if err != nil {
		tb.Fatal(err)
	}
	h := &treeHarness{log: newLogStore(), layout: l, shard: 1, shards: 2}
	h.restart()
	return h
}

func (h *treeHarness) restart() {
	h.starts++
	h.out.Reset()
	h.Replica = New(Config{
		Self: "a", Start: h.starts, Shard: h.shard, Shards: h.shards, JournalBytes: h.journalBytes, SmallTreeKeys: h.smallTreeKeys,
	}, h.log)
	h.setLayouts(h.layout)
}

func (h *treeHarness) setLayouts(live ...*ring.Layout) {
	h.SetView(&core.View{Self: "a", Layouts: core.LayoutState{Live: live, Phase: core.PhaseCopy}})
}

// batch commits the writes. They stay pending unless durable is true.
func (h *treeHarness) commit(durable bool) {
	n := h.EndBatch()
	if len(h.out.Writes) > 0 {
		h.log.commit(h.out.Writes)
	}
	h.out.Reset()
	if durable {
		h.Durable(n)
	}
}

// keys returns keys of this shard's partitions.
func (h *treeHarness) keys() (keys []string) {
	for i := 0; len(keys) < 24; i++ {
		if k := fmt.Sprint("key-", i); int(h.layout.Partition([]byte(k)))%h.shards == h.shard {
			keys = append(keys, k)
		}
	}
	return keys
}

// expectedTree computes the tree of a partition from its replicas.
func (h *treeHarness) expectedTree(tb rapid.TB, p ring.Partition) *merkle.Tree {
	tree := merkle.New(h.Tree(p).Depth())
	first, last := h.layout.Range(p)
	items, done, _ := h.Chunk(first, last, kvstore.Key{}, kvstore.Limit{Keys: 1000, Bytes: 1 << 20}, &h.out)
	if !done {
		tb.Fatal("a partition has more than 1000 keys")
	}
	for _, item := range items {
		tree.Add(merkle.Offset(uint64(item.Key.Position()), 3), merkle.HashOf(append(item.Set.AppendIdentity(nil), item.Key.Bytes()...)))
	}
	return tree
}

// requireCorrect compares each complete tree with the data.
func (h *treeHarness) requireCorrect(tb rapid.TB) {
	tb.Helper()
	for p := ring.Partition(h.shard); p < 8; p += ring.Partition(h.shards) {
		tree := h.Tree(p)
		if tree == nil {
			continue
		}
		want := h.expectedTree(tb, p)
		if !tree.Agrees(want) || tree.Keys() != want.Keys() {
			tb.Fatalf("the leaves, cells or keys of partition %d do not match the data", p)
		}
		if tree.Root() != want.Root() {
			tb.Fatalf("the root of partition %d does not match the data", p)
		}
	}
	if h.Trees().Wrong > 0 {
		tb.Fatalf("%+v", h.Trees())
	}
}

// requireSavedCorrect compares the saved trees with the stored data.
func requireSavedCorrect(tb rapid.TB, l *logStore, layout *ring.Layout) (saved int) {
	tb.Helper()
	var journals forest.Journals
	for k, v := range l.pairs {
		if key, ok := kvstore.ParseJournalKey([]byte(k)); ok && journals.Add(key, v) != nil {
			tb.Fatalf("the record %+v of the journal is invalid", key)
		}
	}
	for k, v := range l.pairs {
		p, ok := kvstore.TreePartition([]byte(k))
		if !ok {
			continue
		}
		saved++
		tree, _, err := journals.Tree(p, v)
		if err != nil {
			tb.Fatal(err)
		}
		want := merkle.New(tree.Depth())
		for k, v := range l.pairs {
			if !kvstore.IsDataKey([]byte(k)) || layout.At(kvstore.DataPosition([]byte(k))) != p {
				continue
			}
			set, err := StoredSet(v)
			if err != nil {
				tb.Fatal(err)
			}
			want.Add(merkle.Offset(uint64(kvstore.DataPosition([]byte(k))), 3), merkle.HashOf(HashInput(nil, kvstore.ClientKey([]byte(k)), set)))
		}
		if !tree.Agrees(want) {
			tb.Fatalf("the saved tree of partition %d does not match the data", p)
		}
	}
	return saved
}

func peerActor(n id.Node, start uint64) version.Actor {
	return version.Actor{Node: n, Epoch: version.Epoch{Start: start, Seq: 1}}
}

// randomStep makes one random change.
func (h *treeHarness) randomStep(t *rapid.T, keys []string) {
	key := []byte(rapid.SampledFrom(keys).Draw(t, "key"))
	set, _ := h.Read(newKey(key), &h.out)
	switch rapid.IntRange(0, 11).Draw(t, "step") {
	case 0, 1, 2:
		ctx := version.Clock{}
		if rapid.Bool().Draw(t, "has read the key") {
			ctx = set.Clock
		}
		h.Write(core.LocalWrite{Key: newKey(key), Context: ctx, Write: version.Write{Tombstone: rapid.Bool().Draw(t, "tombstone")}}, &h.out)
	case 3, 4:
		start := rapid.Uint64Range(1, 3).Draw(t, "start")
		newer, _ := set.Put(version.Clock{}, peerActor("b", start), version.Write{Data: []byte("x")})
		h.Apply(newKey(key), newer, &h.out)
	case 5:
		h.Apply(newKey(key), set, &h.out) // changes nothing
	case 6:
		h.Remove(newKey(key), set, &h.out)
	case 7:
		h.RemoveClockEntries(newKey(key), set, &h.out)
	case 8:
		h.commit(rapid.Bool().Draw(t, "durable"))
	default:
		h.BuildTrees(kvstore.Limit{Keys: rapid.IntRange(1, 5).Draw(t, "build"), Bytes: 1 << 20}, &h.out)
	}
}

// TestTreesMatchTheData checks that the trees include each change, even while they are
// built, and that saved trees are correct after any crash.
func TestTreesMatchTheData(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := newTreeHarness(t)
		keys := h.keys()
		for range rapid.IntRange(1, 4).Draw(t, "starts") {
			h.journalBytes = rapid.SampledFrom([]int{1, 1, 300, 0}).Draw(t, "lap")
			h.smallTreeKeys = rapid.IntRange(0, 2).Draw(t, "keys without cells")
			h.restart()
			for range rapid.IntRange(0, 60).Draw(t, "steps") {
				h.randomStep(t, keys)
				h.requireCorrect(t)
			}
			h.commit(false)
			if rapid.Bool().Draw(t, "clean shutdown") {
				h.SaveTrees(&h.out)
				h.commit(false)
			}
			h.log = h.log.afterCrash(rapid.IntRange(max(0, len(h.log.batches)-5), len(h.log.batches)).Draw(t, "batches"))
			requireSavedCorrect(t, h.log, h.layout)
			h.restart()
		}
		for h.BuildTrees(kvstore.Limit{Keys: 100, Bytes: 1 << 20}, &h.out) > 0 {
			t.Log("building")
		}
		h.requireCorrect(t)
		for p := ring.Partition(1); p < 8; p += 2 {
			if h.Tree(p) == nil {
				t.Fatalf("no tree of partition %d", p)
			}
		}
	})
}

func (h *treeHarness) put(tb testing.TB, key string) {
	tb.Helper()
	if r := h.Write(core.LocalWrite{Key: newKey(key)}, &h.out); r.Code != contract.CodeOK {
		tb.Fatal(r.Code)
	}
}

func (h *treeHarness) build(tb testing.TB) {
	tb.Helper()
	for i := 0; h.BuildTrees(kvstore.Limit{Keys: 100, Bytes: 1 << 20}, &h.out) > 0; i++ {
		if i > 100 {
			tb.Fatal("the trees are never complete")
		}
	}
}

// putAndBuild stores keys durably and builds the trees.
func (h *treeHarness) putAndBuild(tb testing.TB, keys ...string) {
	tb.Helper()
	for _, k := range keys {
		h.put(tb, k)
	}
	h.commit(true)
	h.build(tb)
}

// shutdown saves the trees, as a clean shutdown does.
func (h *treeHarness) shutdown() {
	for h.SaveTrees(&h.out) {
		h.commit(true)
	}
	h.commit(true)
}

func TestTreesAreSavedAndLoaded(t *testing.T) {
	h := newTreeHarness(t)
	keys := h.keys()
	h.putAndBuild(t, keys...)
	if r := h.Trees(); r.Built != 4 || r.Loaded != 0 || r.Building != 0 {
		t.Fatalf("%+v", r)
	}
	h.shutdown()
	saved := requireSavedCorrect(t, h.log, h.layout)
	if saved == 0 {
		t.Fatal("no trees were saved")
	}

	h.restart()
	h.build(t)
	if r := h.Trees(); int(r.Loaded) != saved || r.Built+r.Loaded != 4 {
		t.Errorf("%+v, want %d loaded trees", r, saved)
	}
	if h.SaveTrees(&h.out); len(h.out.Writes) != 0 {
		t.Errorf("%d trees are saved again", len(h.out.Writes))
	}
	h.requireCorrect(t)

	// The first write to a partition removes its saved tree in the same batch.
	h.put(t, keys[0])
	if n := len(h.out.Writes); n != 2 || !h.out.Writes[0].Delete {
		t.Fatalf("%d writes, want the removal of the tree and the record", n)
	}
	h.put(t, keys[0])
	if n := len(h.out.Writes); n != 3 {
		t.Errorf("%d writes after a second put, want 3", n)
	}
	h.commit(true)
	if n := requireSavedCorrect(t, h.log, h.layout); n != saved-1 {
		t.Errorf("%d saved trees are left, there were %d", n, saved)
	}
	h.requireCorrect(t)
}

// TestFirstWriteLoadsTheTree writes to a partition before BuildTrees has loaded its
// tree.
func TestFirstWriteLoadsTheTree(t *testing.T) {
	h := newTreeHarness(t)
	keys := h.keys()
	h.putAndBuild(t, keys...)
	h.shutdown()
	h.restart()
	h.put(t, keys[3])
	p := h.layout.Partition([]byte(keys[3]))
	if h.Tree(p) == nil || h.Trees().Loaded != 1 {
		t.Fatalf("%+v", h.Trees())
	}
	h.requireCorrect(t)
	h.build(t)
	if r := h.Trees(); r.Wrong != 0 || r.Built != 0 && int(r.Built) != 4-int(r.Loaded) {
		t.Errorf("%+v", r)
	}
	h.requireCorrect(t)
}

func TestDamagedSavedTreeIsRebuilt(t *testing.T) {
	for name, damage := range map[string]func(b []byte) []byte{
		"another format":  func(b []byte) []byte { return append([]byte{9}, b[1:]...) },
		"another cluster": func(b []byte) []byte { return append([]byte{b[0], 4}, b[2:]...) },
		"a flipped bit":   func(b []byte) []byte { return append(b[:len(b)-1:len(b)-1], b[len(b)-1]^1) },
		"an empty value":  func([]byte) []byte { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			h := newTreeHarness(t)
			h.putAndBuild(t, h.keys()...)
			h.shutdown()
			for k, v := range h.log.pairs {
				if _, ok := kvstore.TreePartition([]byte(k)); ok {
					h.log.pairs[k] = damage(v)
				}
			}
			h.restart()
			h.build(t)
			if r := h.Trees(); r.Loaded != 0 || r.Built != 4 {
				t.Errorf("%+v", r)
			}
			h.requireCorrect(t)
			h.put(t, h.keys()[0])
			if first := h.out.Writes[0]; !first.Delete {
				t.Error("the first write has not removed the damaged tree")
			}
		})
	}
}

// TestWrongTreeIsRebuilt checks that a wrong tree is noticed when the keys of a leaf
// are listed. It is used until the new one is complete.
func TestWrongTreeIsRebuilt(t *testing.T) {
	h := newTreeHarness(t)
	keys := h.keys()
	h.putAndBuild(t, keys...)
	p := h.layout.Partition([]byte(keys[0]))
	leaf := merkle.SpanAt(h.trees.Offset(newKey(keys[0]).Data()), 0)
	h.Tree(p).Add(leaf.First, merkle.Hash{7, 7})

	limit := kvstore.Limit{Keys: 100, Bytes: 1 << 20}
	if found, more := h.Bucket(p, leaf, kvstore.Key{}, &limit, &h.out); len(found) != 1 || more || limit.Keys != 99 {
		t.Fatalf("%d keys, more %v, limit %+v", len(found), more, limit)
	}
	if h.Trees().Building != 1 || h.Tree(p) == nil {
		t.Fatal("the tree is not rebuilt, or not used meanwhile")
	}
	h.Bucket(p, leaf, kvstore.Key{}, &limit, &h.out) // does not rebuild it twice
	h.put(t, keys[0])
	h.build(t)
	if r := h.Trees(); r.Wrong != 1 || r.Building != 0 {
		t.Errorf("%+v", r)
	}
	want := h.expectedTree(t, p)
	if h.Tree(p).Root() != want.Root() {
		t.Error("the tree is still wrong")
	}
}

// TestOnlyOwnedPartitionsHaveTrees changes the layouts, and with them the owned
// partitions.
func TestOnlyOwnedPartitionsHaveTrees(t *testing.T) {
	h := newTreeHarness(t)
	alone, err := ring.Form(8, 1, []ring.Member{{ID: "a", Weight: 1}, {ID: "b", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	h.layout = alone
	h.restart()
	keys := h.keys()
	for _, k := range keys {
		h.put(t, k) // some of these keys are unowned
	}
	h.build(t)
	for p := ring.Partition(1); p < 8; p += 2 {
		if has := h.Tree(p) != nil; has != alone.Owns("a", p) {
			t.Errorf("partition %d has a tree: %v", p, has)
		}
	}
	if h.Tree(0) != nil || h.Tree(99) != nil {
		t.Error("trees of other shards or missing partitions")
	}
	h.requireCorrect(t)
	all, err := ring.Form(8, 2, alone.Members())
	if err != nil {
		t.Fatal(err)
	}
	h.setLayouts(all)
	h.build(t)
	h.setLayouts(all, alone)
	h.requireCorrect(t)
	for p := ring.Partition(1); p < 8; p += 2 {
		if h.Tree(p) == nil {
			t.Errorf("no tree of partition %d", p)
		}
	}
	h.setLayouts(alone)
	if r := h.Trees(); r.Building != 0 {
		t.Errorf("%+v", r)
	}
}

// TestBucketContinues lists the keys of a leaf in several parts.
func TestBucketContinues(t *testing.T) {
	h := newTreeHarness(t)
	keys := h.keys()
	h.putAndBuild(t, keys...)
	p := h.layout.Partition([]byte(keys[0]))
	listed := 0
	for leaf := range uint32(merkle.Leaves) {
		var after kvstore.Key
		for {
			limit := kvstore.Limit{Keys: 1, Bytes: 1}
			found, more := h.Bucket(p, merkle.LeafSpan(leaf), after, &limit, &h.out)
			listed += len(found)
			if !more {
				break
			}
			after = found[len(found)-1].Key
		}
	}
	want := 0
	for _, k := range keys {
		if h.layout.Partition([]byte(k)) == p {
			want++
		}
	}
	if listed != want {
		t.Errorf("%d keys are listed, want %d", listed, want)
	}
	limit := kvstore.Limit{Keys: 1, Bytes: 1}
	if found, more := h.Bucket(p, merkle.LeafSpan(0), newKey("\xff"), &limit, &h.out); len(found) > 1 || more && len(found) == 0 {
		t.Errorf("%d keys after a key behind the leaf", len(found))
	}
}

func TestTreesStopTheNodeWhenTheStoreFails(t *testing.T) {
	h := newHarness(t)
	l, err := ring.Form(8, 1, []ring.Member{{ID: "a", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	h.SetView(&core.View{Self: "a", Layouts: core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone}})
	h.store.Broken = fmt.Errorf("broken")
	if h.BuildTrees(kvstore.Limit{Keys: 1, Bytes: 1}, &h.out); h.out.Failed == nil {
		t.Error("BuildTrees ignores the error of the store")
	}
	h.out.Reset()
	limit := kvstore.Limit{Keys: 1, Bytes: 1}
	if h.Bucket(0, merkle.LeafSpan(0), kvstore.Key{}, &limit, &h.out); h.out.Failed == nil {
		t.Error("Bucket ignores the error of the store")
	}
}

// BenchmarkTreeUpdate measures the cost of a write for its hash tree: hashing the old
// and the new set, and three additions.
func BenchmarkTreeUpdate(b *testing.B) {
	h := newTreeHarness(b)
	key := []byte(h.keys()[0])
	h.build(b)
	dataKey := newKey(key).Data()
	for _, actors := range []int{1, 3, 10} {
		var before version.Siblings
		for i := range actors {
			before, _ = before.Put(before.Clock, peerActor(id.Node(fmt.Sprint("node-", i)), 1<<60), version.Write{Data: make([]byte, 100)})
		}
		after, _ := before.Put(before.Clock, peerActor("node-0", 1<<60), version.Write{Data: make([]byte, 100)})
		b.Run(fmt.Sprintf("actors=%d", actors), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				h.updateTree(dataKey, record{set: before}, record{set: after}, &h.out)
				before, after = after, before
			}
		})
	}
}

// chunk returns sets of a peer for the keys of one partition, in the order of the store.
func (h *treeHarness) chunk() (items []clientop.Item) {
	keys := h.keys()
	for _, k := range keys {
		if h.layout.Partition([]byte(k)) == h.layout.Partition([]byte(keys[0])) {
			set, _ := version.Siblings{}.Put(version.Clock{}, peerActor("b", 1), version.Write{Data: []byte(k)})
			items = append(items, clientop.Item{Key: newKey(k), Set: set})
		}
	}
	slices.SortFunc(items, func(a, b clientop.Item) int { return a.Key.Compare(b.Key) })
	return items
}

// storeCopies stores all items, and completes their ingests.
func (h *treeHarness) storeCopies(items []clientop.Item, ingestBytes int) (batch uint64) {
	var copies []core.Copy
	for _, item := range items {
		copies = append(copies, h.Prepare(item))
	}
	for len(copies) > 0 {
		stored, pending, _ := h.StoreCopies(copies, ingestBytes, false, &h.out)
		copies, batch = copies[stored:], max(batch, pending)
		if records := slices.Clone(h.out.Ingest); len(records) > 0 {
			h.commit(true)
			h.log.commit(records)
			h.Ingested(&h.out)
		}
	}
	return batch
}

func TestCopiedPartitionHasItsTreeAtOnce(t *testing.T) {
	h := newTreeHarness(t)
	items := h.chunk()
	if batch := h.storeCopies(items, math.MaxInt); batch == 0 {
		t.Fatal("the items need no batch")
	}
	if h.Tree(h.layout.At(items[0].Key.Position())) == nil {
		t.Fatal("the partition has no tree")
	}
	h.requireCorrect(t)
}

// StoreCopies must not take a key for missing that is stored, pending, or behind the end of its scan.
func TestStoreCopiesIsApplyForEachItem(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := newTreeHarness(t)
		keys := h.keys()
		for range rapid.IntRange(0, 60).Draw(t, "steps") {
			h.randomStep(t, keys)
		}
		items := slices.DeleteFunc(h.chunk(), func(clientop.Item) bool { return rapid.Bool().Draw(t, "left out") })
		var want []version.Siblings
		for i := range items {
			items[i].Set, _ = version.Siblings{}.Put(version.Clock{}, peerActor("c", 1), version.Write{Data: []byte("y")})
			had, _ := h.Read(items[i].Key, &h.out)
			merged, _ := version.Merge(had, items[i].Set)
			want = append(want, merged)
		}
		h.storeCopies(items, rapid.SampledFrom([]int{1, math.MaxInt}).Draw(t, "ingest bytes"))
		for i := range items {
			if got, _ := h.Read(items[i].Key, &h.out); !got.Equal(want[i]) {
				t.Fatalf("%v has %v; want %v", items[i].Key, got, want[i])
			}
		}
		h.requireCorrect(t)
	})
}
