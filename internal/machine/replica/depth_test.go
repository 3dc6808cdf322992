package replica

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// growing is the partition that these tests fill.
const growing ring.Partition = 1

// newGrowingHarness returns a replica with a journal, whose trees have cells from 5 keys.
func newGrowingHarness(t *testing.T) *treeHarness {
	t.Helper()
	h := newTreeHarness(t)
	h.journalBytes, h.smallTreeKeys = 1, 4
	h.startAgain(t)
	return h
}

// items returns n keys of the growing partition with a set, in the order of the store.
func (h *treeHarness) items(n int) (items []clientop.Item) {
	set, _ := version.Siblings{}.Put(version.Clock{}, peerActor("b", 1), version.Write{Data: []byte("x")})
	for i := 0; len(items) < n; i++ {
		if key := newKey(fmt.Sprint("key-", i)); h.layout.At(key.Position()) == growing {
			items = append(items, clientop.Item{Key: key, Set: set})
		}
	}
	slices.SortFunc(items, func(a, b clientop.Item) int { return a.Key.Compare(b.Key) })
	return items
}

func (h *treeHarness) applyEach(items []clientop.Item) {
	for _, it := range items {
		h.Apply(it.Key, it.Set, &h.out)
		h.commit(true)
	}
}

func TestTreeGrowsWithFewScans(t *testing.T) {
	h := newGrowingHarness(t)
	before := h.Trees().Built
	for n := 1; n <= 900; n += n/2 + 1 {
		h.applyEach(h.items(n))
		h.build(t)
		if tree := h.Tree(growing); tree.Keys() > 16<<tree.Depth() || (tree.Depth() == 0) != (n <= 4) {
			t.Fatalf("%d keys have depth %d", n, tree.Depth())
		}
		h.requireCorrect(t)
	}
	if built := h.Trees().Built - before; built > 2 {
		t.Errorf("the tree was built %d times", built)
	}
}

func TestGrowingTreeSurvivesACrash(t *testing.T) {
	h := newGrowingHarness(t)
	items := h.items(40)
	for _, it := range items[:10] {
		h.applyEach([]clientop.Item{it})
		requireSavedCorrect(t, h.log, h.layout)
	}
	h.BuildTrees(kvstore.Limit{Keys: 3, Bytes: 1 << 20}, &h.out)
	h.applyEach(items[10:])
	h.restart()
	h.trees.Load(&h.out)
	if tree := h.Tree(growing); tree == nil || tree.Depth() != 0 || tree.Keys() != 40 {
		t.Fatalf("the small tree is not loaded: %+v", h.Trees())
	}
	h.build(t)
	h.commit(true)
	h.restart()
	h.trees.Load(&h.out)
	if h.Tree(growing).Depth() == 0 || h.trees.SettledTree(growing) == nil {
		t.Error("the tree must grow again")
	}
	h.requireCorrect(t)
}

func TestCopyNeedsNoScan(t *testing.T) {
	for _, built := range []bool{false, true} {
		h := newGrowingHarness(t)
		if !built {
			h.restart()
		}
		for chunk := range slices.Chunk(h.items(900), 30) {
			h.storeCopies(chunk, math.MaxInt)
			h.commit(true)
			if h.Tree(growing) == nil || h.trees.SettledTree(growing) == nil {
				t.Fatalf("built %v: the tree is not complete", built)
			}
		}
		h.requireCorrect(t)
	}
}

// Releases before 0.4 have saved only the leaves of a tree. Such a tree is loaded, and then gets its cells.
func TestOldSavedTreeGrows(t *testing.T) {
	const leavesVersion, treeHead, cellsHead, checksumBytes = 1, 2, 10, 8
	h := newTreeHarness(t)
	h.applyEach(h.items(40))
	h.build(t)
	h.shutdown()
	key := string(kvstore.TreeKey(growing))
	saved := h.log.pairs[key]
	leaves := append([]byte{leavesVersion}, saved[treeHead+cellsHead:len(saved)-checksumBytes]...)
	h.log.pairs[key] = slices.Concat(saved[:treeHead], binary.LittleEndian.AppendUint64(leaves, xxhash.Sum64(leaves)))

	h.journalBytes, h.smallTreeKeys = 1, 4
	h.restart()
	h.trees.Load(&h.out)
	if tree := h.Tree(growing); tree == nil || tree.Depth() != 0 || !tree.Agrees(h.expectedTree(t, growing)) {
		t.Fatalf("the old tree is not loaded: %+v", h.Trees())
	}
	if h.build(t); h.Tree(growing).Depth() == 0 {
		t.Error("the tree has no cells")
	}
	h.requireCorrect(t)
}

func TestObsoleteJournalCostsOneScan(t *testing.T) {
	const obsoleteJournalFormat, obsoleteCheckpointFormat, lapBytes = 1, 2, 12
	h := newGrowingHarness(t)
	h.overwrite(h.keys(), 50)
	for _, k := range h.journalKeys() {
		h.log.pairs[k] = append([]byte{obsoleteJournalFormat}, make([]byte, lapBytes+20)...)
	}
	for p := ring.Partition(1); p < 8; p += 2 {
		h.log.pairs[string(kvstore.TreeKey(p))][0] = obsoleteCheckpointFormat
	}
	if r := h.startAgain(t); r.Built != 4 {
		t.Fatalf("%+v", r)
	}
	h.overwrite(h.keys(), 1)
	if r := h.startAgain(t); r.Built != 0 {
		t.Errorf("%+v", r)
	}
}

func TestTreesFitIntoTheirMemory(t *testing.T) {
	h := newGrowingHarness(t)
	h.smallTreeKeys = 1
	h.restart()
	h.applyEach(h.items(900))
	if h.build(t); h.Tree(growing).Depth() != 8 { // 32 MiB for four trees, and for one that is being built
		t.Fatalf("depth %d", h.Tree(growing).Depth())
	}
	h.shutdown()
	h.shards = 8
	h.restart()
	if h.build(t); h.Tree(growing).Depth() != 7 || h.Trees().Built != 0 {
		t.Fatalf("depth %d with an eighth of the memory: %+v", h.Tree(growing).Depth(), h.Trees())
	}
	h.requireCorrect(t)
}
