package replica

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func rowScenarios() []coretest.Scenario {
	return []coretest.Scenario{{Name: "range-set-aside", Bug: "carry-without-index", Run: rangeSetAside}}
}

func TestRowScenarios(t *testing.T) { coretest.RunScenarios(t, rowScenarios()) }

// rangeSetAside: a node sets its disk aside, and keeps a new row as a hint. A range must find it there.
func rangeSetAside(t *testing.T) string {
	t.Helper()
	h, c := newHintHarness(t, largeLimit), kvstore.NewCollection(hintPartitions, "inbox")
	h.Write(core.LocalWrite{Key: c.Row([]byte("1")), Write: version.Write{ID: version.WriteID{1}, Data: []byte("x")}}, &h.out)
	h.commit()
	layout, err := ring.Form(hintPartitions, 1, []ring.Member{{ID: "b", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	fresh := coretest.NewStore()
	if err = CarryOver(h.store, "f", 1, []*ring.Layout{layout}, func(batch []kvstore.Write) error { fresh.Commit(batch); return nil }); err != nil {
		t.Fatal(err)
	}
	h.store = fresh
	h.restartHints(2, largeLimit)
	for limit := followLimit(); h.BuildsRows(); h.commit() {
		h.BuildRows(limit, &h.out)
	}
	if page, _ := h.listRows(&kvstore.RowRange{Collection: c}, true, followLimit(), &h.out); len(page.Items) != 1 {
		return fmt.Sprintf("the range has %d hints", len(page.Items))
	}
	return ""
}

// TestRowTreeIsSorted compares a tree with a map, through splits, removals, evictions and restarts.
func TestRowTreeIsSorted(t *testing.T) {
	keys := rapid.Custom(func(t *rapid.T) string {
		return strings.Repeat("p", rapid.SampledFrom([]int{0, 0, 1000}).Draw(t, "prefix")) + rapid.StringMatching("[ab\x00]{1,4}").Draw(t, "key")
	})
	rapid.Check(t, func(t *rapid.T) {
		store, model := coretest.NewStore(), map[string]bool{}
		trees := rowTrees{get: store.Get, cache: new(pageCache), maxKeys: rapid.SampledFrom([]int{2, 3, pageKeys}).Draw(t, "keys of a page")}
		must := func(err error) {
			if err != nil {
				t.Fatal(err)
			}
		}
		commit := func() { trees.takeChanged(func(w kvstore.Write) { store.Commit([]kvstore.Write{w}) }) }
		for range 150 {
			switch key := keys.Draw(t, "key"); rapid.IntRange(0, 5).Draw(t, "step") {
			case 0:
				commit()
				trees.cache.trim(0)
			case 1:
				delete(model, key)
				must(trees.remove(0, key))
			case 2:
				w := keyWalk{from: key, to: keys.Draw(t, "to"), reverse: rapid.Bool().Draw(t, "reverse"), most: rapid.IntRange(1, 20).Draw(t, "most")}
				want := slices.DeleteFunc(slices.Sorted(maps.Keys(model)), func(k string) bool { return k < w.from || k >= w.to })
				if w.reverse {
					slices.Reverse(want)
				}
				if must(trees.walk(pageName{}, 0, &w)); !slices.Equal(w.keys, want[:min(len(want), w.most)]) {
					t.Fatalf("the walk finds %q; want the first of %q", w.keys, want)
				}
			default:
				model[key] = true
				must(trees.insert(0, key))
			}
		}
		for _, key := range slices.Sorted(maps.Keys(model)) {
			must(trees.remove(0, key))
		}
		commit()
		from, to := kvstore.RowIndexRange(0)
		_, err := store.Scan(from, to, followLimit(), func(key, _ []byte) bool { t.Errorf("the empty tree has the page %x", key); return false })
		must(err)
	})
}

// TestDamagedIndexRecords checks that no change of a stored record makes its decoder panic.
func TestDamagedIndexRecords(t *testing.T) {
	whole := map[kvstore.RowIndexKind][]byte{
		kvstore.RowPage:    (&page{keys: []string{"", "ab", "ac"}, children: []uint64{1, 2, 3}, next: 3}).encode(),
		kvstore.RowHistory: (&arrivals{runs: []run{{1, 1}, {2, 5}}, floors: make([]uint64, floors)}).encodeHistory(),
	}
	for kind, value := range whole {
		if _, _, err := StoredRowIndex(kind, value); err != nil {
			t.Fatal(err)
		}
		if _, _, err := StoredRowIndex(kind, value[:len(value)-1]); err == nil {
			t.Errorf("a cut record of the kind %d is accepted", kind)
		}
		for i := range min(len(value), 32) * 256 {
			changed := slices.Clone(value)
			changed[i/256] = byte(i)
			_, _, _ = StoredRowIndex(kind, changed)
		}
	}
}
