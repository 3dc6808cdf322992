package replica

import (
	"encoding/binary"
	"maps"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// newJournalHarness returns a replica with a journal of short laps, and with its trees.
func newJournalHarness(t *testing.T) *treeHarness {
	t.Helper()
	h := newTreeHarness(t)
	h.journalBytes = 1
	h.restart()
	h.build(t)
	return h
}

// overwrite overwrites some keys in turn, in one batch each.
func (h *treeHarness) overwrite(keys []string, batches int) {
	for i := range batches {
		key := newKey(keys[i%len(keys)])
		set, _ := h.Read(key, &h.out)
		h.Write(core.LocalWrite{Key: key, Context: set.Clock, Write: version.Write{Data: []byte("x")}}, &h.out)
		h.commit(true)
	}
}

// startAgain starts again without a shutdown, and checks the trees.
func (h *treeHarness) startAgain(t *testing.T) core.TreeReport {
	t.Helper()
	h.restart()
	h.build(t)
	h.commit(true)
	h.requireCorrect(t)
	return h.Trees()
}

// journalKeys returns the store keys of the journal, in their order.
func (h *treeHarness) journalKeys() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(h.log.pairs)), func(k string) bool {
		_, ok := kvstore.ParseJournalKey([]byte(k))
		return !ok
	})
}

// The first key's partition stays unchanged for many laps.
func TestNoTreeIsBuiltAfterACrash(t *testing.T) {
	h := newJournalHarness(t)
	keys := h.keys()
	h.overwrite(keys, len(keys))
	first := len(h.log.batches)
	h.overwrite(slices.DeleteFunc(keys[1:], func(k string) bool { return h.layout.Partition([]byte(k)) == h.layout.Partition([]byte(keys[0])) }), 200)
	lap := binary.BigEndian.Uint32(h.log.pairs[h.journalKeys()[0]][1+8:])
	if lap < 10 || len(h.journalKeys()) > 40 {
		t.Fatalf("after %d laps the journal has %d records", lap, len(h.journalKeys()))
	}
	for all, n := h.log, first; n <= len(all.batches); n++ {
		h.log = all.afterCrash(n)
		for range 2 {
			if r := h.startAgain(t); r.Built != 0 || r.Loaded != 4 {
				t.Fatalf("after %d batches: %+v", n, r)
			}
		}
	}
}

func TestOlderProgramInvalidatesTheCheckpointsThatItWritesTo(t *testing.T) {
	h := newJournalHarness(t)
	h.overwrite(h.keys(), 50)
	// It knows nothing of checkpoints, but removes the record of the tree with its first write.
	key := newKey(h.keys()[0])
	h.log.commit([]kvstore.Write{{Key: kvstore.TreeKey(h.layout.At(key.Position())), Delete: true}, {Key: key.Data(), Delete: true}})
	if r := h.startAgain(t); r.Built != 1 || r.Loaded != 3 {
		t.Errorf("%+v", r)
	}
}

func TestCheckpointsOfAnotherNumberOfShardsAreNotUsed(t *testing.T) {
	h := newJournalHarness(t)
	h.overwrite(h.keys(), 50)
	h.shard, h.shards = 0, 1
	if r := h.startAgain(t); r.Loaded != 0 {
		t.Errorf("%+v", r)
	}
}

func TestCheckpointOfALostPartitionIsRemovedBeforeItsChanges(t *testing.T) {
	h := newJournalHarness(t)
	keys := h.keys()
	h.overwrite(keys, len(keys))
	alone, err := ring.Form(8, 1, h.layout.Members())
	if err != nil {
		t.Fatal(err)
	}
	h.setLayouts(alone)
	owned := slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return !alone.Owns("a", alone.Partition([]byte(k))) })
	if len(owned) == 0 || len(owned) == len(keys) {
		t.Fatalf("the node owns %d of %d keys", len(owned), len(keys))
	}
	for range 50 {
		h.overwrite(owned, 1)
		requireSavedCorrect(t, h.log, h.layout)
	}
}

// An engine skips a lost record in a scan, and reports it.
func TestLostRecordOfTheJournal(t *testing.T) {
	h := newJournalHarness(t)
	h.overwrite(h.keys(), 50)
	all := h.log
	for _, lost := range h.journalKeys() {
		h.log = all.afterCrash(len(all.batches))
		delete(h.log.pairs, lost)
		h.restart()
		h.build(t)
		h.Damaged(core.Damage{Keys: [][]byte{[]byte(lost)}}, &h.out)
		h.commit(true)
		if saved := requireSavedCorrect(t, h.log, h.layout); saved != 0 {
			t.Fatalf("%d saved trees are left", saved)
		}
		h.startAgain(t)
	}
}

func TestGapInTheJournalIsNoticed(t *testing.T) {
	h := newJournalHarness(t)
	h.journalBytes = 1 << 20
	h.startAgain(t)
	h.overwrite(h.keys(), 50)
	delete(h.log.pairs, h.journalKeys()[25])
	if r := h.startAgain(t); r.Loaded != 0 {
		t.Errorf("%+v", r)
	}
}
