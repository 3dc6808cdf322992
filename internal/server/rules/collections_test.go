package rules

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// rowLister is a lister whose items are rows, in the order of the index.
type rowLister struct {
	*lister
	delay time.Duration // of each request
	read  int           // rows so far
}

// newRowLister returns a backend with collections whose rows exist (x) or are deleted (-).
func newRowLister(t *testing.T, collections map[string]string) *rowLister {
	t.Helper()
	b := &rowLister{lister: newLister(t, 2)}
	for name, rows := range collections {
		for i, row := range rows {
			key := kvstore.NewCollection(2, name).Row(fmt.Appendf(nil, "%04d", i))
			b.items = append(b.items, clientop.Item{Key: key, Set: setOf(version.Write{Tombstone: row == '-'})})
		}
	}
	slices.SortFunc(b.items, func(x, y clientop.Item) int { return bytes.Compare(x.Key.Bytes(), y.Key.Bytes()) })
	return b
}

func (b *rowLister) Do(_ context.Context, q *clientop.Request, _ time.Duration) clientop.Result {
	time.Sleep(b.delay)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.asked++; b.asked == b.fails {
		return clientop.NotExecuted(contract.CodeQuorum)
	}
	page := &clientop.Page{Done: true}
	for i, it := range b.items {
		switch {
		case it.Key.Equal(q.Key):
			b.items[i].Set = setOf(version.Write{Tombstone: true})
		case q.List == nil || !b.lists(q, i):
		case len(page.Items) == q.List.Bounded().Limit.Keys:
			page.Done = false
		default:
			page.Items, page.Through = append(page.Items, it), it.Key
		}
	}
	b.read += len(page.Items)
	return clientop.Result{Code: contract.CodeOK, Page: page}
}

// lists reports whether a list or a range asks for an item.
func (b *rowLister) lists(q *clientop.Request, i int) bool {
	row := b.items[i].Key
	if q.Op == clientop.OpRange {
		return q.List.Rows.Has(row)
	}
	isLast := i+1 == len(b.items) || b.items[i+1].Key.Collection() != row.Collection()
	inPartition := q.Range.First <= row.Position() && row.Position() <= q.Range.Last
	follows := bytes.Compare(row.Collection().Bytes(), q.Range.After.Collection().Bytes()) > 0
	return isLast && inPartition && follows && bytes.HasPrefix(row.Name(), q.List.Prefix)
}

// names lists all collections that begin with p. It repeats the pages that fail.
func (b *rowLister) names(t *testing.T, limit int) (names []string) {
	t.Helper()
	q := KeysQuery{Collections: true, Prefix: []byte("p"), Limit: limit, Timeout: KeysTimeout, Private: true}
	for range 100 {
		page, r, err := ListKeys(t.Context(), b, q)
		if err != nil || limit > 0 && len(page.Keys) > limit {
			t.Fatalf("the page has %q, %v", page.Keys, err)
		}
		if r.Code != contract.CodeOK {
			continue
		}
		names = append(names, contract.Strings(page.Keys)...)
		if q.Cursor = page.Cursor; q.Cursor == "" {
			return slices.Sorted(slices.Values(names))
		}
	}
	t.Fatal("the list does not end")
	return nil
}

// Each collection with a row is listed once, wherever a limit, the time or a failure ends a page.
func TestListCollections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gone := strings.Repeat("-", 20)
		collections := map[string]string{"p": "x", "p1": gone, "p2": gone + "x" + gone, "p3": "-", "p4": "x-", "p55": "-x", "p6": "x", "q": "x"}
		for _, delay := range []time.Duration{0, pageTime / 3, 2 * pageTime} {
			for n := range 3 * 16 {
				b := newRowLister(t, collections)
				b.delay, b.fails = delay, n/3
				if got, want := b.names(t, n%3), []string{"p", "p2", "p4", "p55", "p6"}; !slices.Equal(got, want) {
					t.Fatalf("delay %v, limit %d, failure %d: the list has %q; want %q", delay, n%3, b.fails, got, want)
				}
			}
		}
	})
}

// A list asks for few rows if a collection has a row at either end.
func TestListCollectionsReadsFewRows(t *testing.T) {
	for _, rows := range []int{20, 200} {
		there, gone := strings.Repeat("x", rows), strings.Repeat("-", rows)
		b := newRowLister(t, map[string]string{"p1": there, "p2": gone + there, "p3": there + gone, "q": gone})
		if got := b.names(t, 0); len(got) != 3 || b.read != 3+firstSearchRows {
			t.Errorf("with %d rows the list has %q after %d reads", rows, got, b.read)
		}
	}
}

func TestCursorsOfCollections(t *testing.T) {
	b := newRowLister(t, map[string]string{"q": "xx"})
	l := b.status.Layouts.Reading()
	keys, collections := KeysQuery{Prefix: []byte("p")}, KeysQuery{Prefix: []byte("p"), Collections: true}
	for what, cursor := range map[string]string{
		"a list of keys":  place{partition: 1}.cursor(l, &keys),
		"a key":           place{after: kvstore.NewKey("p")}.cursor(l, &collections),
		"another prefix":  place{after: b.items[0].Key, searching: true}.cursor(l, &collections),
		"another cluster": place{mark: markBehind(kvstore.NewCollection(4, "p"))}.cursor(l, &collections),
	} {
		collections.Cursor = cursor
		if _, _, err := ListKeys(t.Context(), b, collections); err == nil {
			t.Errorf("the cursor of %s is accepted", what)
		}
	}
}

// A count and a delete continue at their cursors, and a delete that has failed skips no row.
func TestSweeps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newRowLister(t, map[string]string{"p": strings.Repeat("xx-", 150)})
		b.delay = pageTime
		l := Limits{Timeout: time.Minute, Partitions: func() int { return 2 }}
		all := func(run Sweeper) (rows, calls int, failure clientop.Outcome) {
			for q := (RangeQuery{Collection: "p"}); ; calls++ {
				switch s, r, err := run(t.Context(), b, l, q); {
				case err != nil:
					t.Fatal(err)
				case r.Code != contract.CodeOK:
					failure = r.Outcome
				case s.Cursor == "":
					return rows + s.Rows, calls + 1, failure
				default:
					rows, q.Cursor = rows+s.Rows, s.Cursor
				}
			}
		}
		if rows, calls, _ := all(CountRows); rows != 300 || calls != 3 {
			t.Errorf("%d calls count %d rows; want 3 and 300", calls, rows)
		}
		b.fails = b.asked + 50
		if _, _, failure := all(DeleteRows); failure != clientop.Unknown {
			t.Errorf("a delete that is half done has the outcome %v", failure)
		}
		if rows, _, _ := all(CountRows); rows != 0 {
			t.Errorf("%d rows are left", rows)
		}
	})
}
