package replica

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// readCounter counts the records and the pages that are read.
type readCounter struct {
	*coretest.Store
	records, pages int
}

func (s *readCounter) Get(key []byte) ([]byte, error) {
	if _, _, _, inIndex := kvstore.ParseRowIndexKey(key); inIndex {
		s.pages++
	} else {
		s.records++
	}
	return s.Store.Get(key)
}

func (s *readCounter) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) ([]byte, error) {
	return s.Store.Scan(from, to, limit, func(key, value []byte) bool {
		s.records++
		return f(key, value)
	})
}

// readsOfList lists 40 of 80 collections with empty caches, and returns what that has read.
func readsOfList(t *testing.T, rows int) *readCounter {
	t.Helper()
	h := newHintHarness(t, largeLimit)
	for i := range 80 {
		c := kvstore.NewCollection(hintPartitions, fmt.Sprintf("%d/%d", i%2, i))
		for row := range rows {
			h.Write(core.LocalWrite{Key: c.Row(fmt.Append(nil, row)), Write: version.Write{ID: version.WriteID{1}, Data: []byte("x")}}, &h.out)
		}
		h.commit()
	}
	counter := &readCounter{Store: h.store}
	r := New(Config{Self: "f", Start: 2, Shards: 1, MaxHintBytes: largeLimit}, counter)
	r.OpenHints(hintPartitions, &h.out)
	counter.records, counter.pages = 0, 0
	found := 0
	for p := range ring.Partition(hintPartitions) {
		m := &core.List{Collections: true, Prefix: []byte("1/"), Limit: kvstore.Limit{Keys: 2}}
		first, last := r.hints.span(p)
		for page := (clientop.Page{}); !page.Done; m.After = page.Through {
			page, _ = r.List(first, last, m, &h.out)
			found += len(page.Items)
		}
	}
	if found != 40 {
		t.Fatalf("the list has %d collections; want 40", found)
	}
	return counter
}

// A list reads one row of each collection with the prefix, and the pages on the way to it, however many rows there are.
func TestCollectionsReadOneRowEach(t *testing.T) {
	few, many := readsOfList(t, 30), readsOfList(t, 300)
	t.Logf("30 rows each: %d records and %d pages; 300 rows each: %d and %d", few.records, few.pages, many.records, many.pages)
	if few.records != 40 || many.records != 40 || many.pages > 2*few.pages {
		t.Error("want 40 records each time, and at most twice the pages for ten times the rows")
	}
}

// A list must not show a collection, or its delete, that a crash could undo.
func TestCollectionsWaitUntilTheirRowsAreDurable(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	row := kvstore.NewCollection(hintPartitions, "c").Row([]byte("r"))
	first, last := h.hints.span(h.hints.partitionOf(row))
	wantList := func(when string, want uint64) {
		t.Helper()
		page, batch := h.List(first, last, &core.List{Collections: true}, &h.out)
		if len(page.Items) != 1 || batch != want {
			t.Errorf("%s, the list has %d collections and waits for batch %d; want one collection and batch %d", when, len(page.Items), batch, want)
		}
	}
	for i, tombstone := range []bool{false, true} {
		written := h.Write(core.LocalWrite{Key: row, Overwrite: true, Write: version.Write{ID: version.WriteID{1, byte(i)}, Tombstone: tombstone}}, &h.out)
		wantList("before the sync", written.Batch)
		h.commit()
		wantList("after the sync", 0)
	}
}

// TestCollectionSearch compares the search in a tree with a filter of all names.
func TestCollectionSearch(t *testing.T) {
	text := func(t *rapid.T, least int) string {
		return string(rapid.SliceOfN(rapid.SampledFrom([]byte("\x00a\xff")), least, 3).Draw(t, "text"))
	}
	rapid.Check(t, func(t *rapid.T) {
		trees := &rowTrees{get: coretest.NewStore().Get, cache: new(pageCache), maxKeys: 3}
		search := collectionSearch{trees, 0, rapid.SampledFrom([]string{replicaEntry, hintEntry}).Draw(t, "kind"), text(t, 0)}
		got, want := map[string]string{}, map[string]string{}
		for i := range 60 {
			kind, name, row := []string{replicaEntry, hintEntry}[i%2], text(t, 1), text(t, 1)
			if err := trees.insert(0, kind+string(kvstore.NewCollection(1, name).Row([]byte(row)).Bytes())); err != nil {
				t.Fatal(err)
			}
			if kind == search.kind && strings.HasPrefix(name, search.prefix) {
				want[name] = max(want[name], row)
			}
		}
		row, err := search.next(kvstore.Collection{})
		for ; !row.IsZero(); row, err = search.next(row.Collection()) {
			got[string(row.Name())] += string(row.SortKey())
		}
		if err != nil || !maps.Equal(got, want) {
			t.Fatalf("the search finds %q, %v; want %q", got, err, want)
		}
	})
}
