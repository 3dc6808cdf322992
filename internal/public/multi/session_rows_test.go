package multi

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/public/opaque"
	"github.com/dynamo-kv/dynamo/internal/public/wrap"
	"github.com/dynamo-kv/dynamo/store"
)

// staleRanges is a store whose ranges miss all writes after freeze. An empty value is a deleted one.
type staleRanges struct {
	store.RowStore
	latest, listed map[string]store.Entry
	writes         uint64
	gets           int
}

func (s *staleRanges) freeze() { s.listed = maps.Clone(s.latest) }

func (s *staleRanges) Put(_ context.Context, key string, value []byte, _ *store.Context, _ ...store.Option) (*store.Context, error) {
	s.writes++
	clock := version.DotClock(version.Dot{Actor: version.Actor{Node: "n1", Epoch: version.Epoch{Start: 7, Seq: 1}}, Counter: s.writes})
	e := store.Entry{Key: key, Context: join(s.latest[key].Context, wrap.Context(version.NewContext([]byte(key), clock)))}
	if len(value) > 0 {
		e.Values = []store.Version{{Data: value}}
	}
	s.latest[key] = e
	return e.Context, nil
}

func (s *staleRanges) Delete(ctx context.Context, key string, _ *store.Context, _ ...store.Option) (*store.Context, error) {
	return s.Put(ctx, key, nil, nil)
}

func (s *staleRanges) Get(_ context.Context, key string, _ ...store.Option) (*store.GetResult, error) {
	s.gets++
	got := &store.GetResult{Values: s.latest[key].Values, Context: s.latest[key].Context}
	if len(got.Values) == 0 {
		return got, store.ErrKeyNotFound
	}
	return got, nil
}

// page returns pages of at most two rows.
func (s *staleRanges) page(_ context.Context, r store.Range, cursor string, _ []store.Option) (rows []store.Entry, next string, _ error) {
	scope := contract.RangeScope("c", r.Reverse)
	after, _ := contract.DecodeCursor(cursor, scope)
	for _, key := range slices.SortedFunc(maps.Keys(s.listed), func(a, b string) int { return order(r, a, b) }) {
		if len(s.listed[key].Values) == 0 || !isInRange(key, r) || cursor != "" && order(r, key, string(after)) <= 0 {
			continue
		}
		if rows = append(rows, s.listed[key]); len(rows) == 2 || len(rows) == r.Limit {
			return rows, contract.EncodeCursor([]byte(key), scope), nil
		}
	}
	return rows, "", nil
}

// A session puts, changes and deletes rows, and the nodes that answer its ranges have missed all that.
func TestRangesOfASession(t *testing.T) {
	ctx, nodes := t.Context(), &staleRanges{latest: map[string]store.Entry{}}
	for _, row := range []string{"b", "d", "f", "h"} {
		_, _ = nodes.Put(ctx, row, []byte("old"), nil)
	}
	nodes.freeze()
	s, c := &session{Target{Store: nodes}, newContexts(SessionBytes)}, new(store.Collection)
	opaque.Open(c).Name, opaque.Open(c).Values = "c", sessionRows{s, "c", nodes.page}
	for _, row := range []string{"a", "d", "e", "z"} {
		_, _ = c.Put(ctx, row, []byte("new"), nil)
	}
	_, _ = c.Delete(ctx, "f", nil)
	_, _ = s.Put(ctx, "c", []byte("no row"), nil)
	read := func(r store.Range, want string, options ...store.Option) {
		t.Helper()
		var got []string
		for row, err := range c.Range(ctx, r, options...) {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, fmt.Sprintf("%s=%s", row.Key, row.Values[0].Data))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%+v has %q; want %s", r, got, want)
		}
	}
	read(store.Range{}, "a=new b=old d=new e=new h=old z=new")
	read(store.Range{Reverse: true, From: "b", To: "z"}, "h=old e=new d=new b=old")
	cursor := store.WithCursor(new(string))
	read(store.Range{Limit: 1}, "a=new", cursor)
	read(store.Range{Limit: 3}, "b=old d=new e=new", cursor)

	s.ForgetRows("c")
	read(store.Range{}, "b=old d=old f=old h=old")

	_, _ = c.Delete(ctx, "b", nil)
	_, _ = c.Put(ctx, "c", []byte("new"), nil)
	nodes.freeze()
	nodes.gets = 0
	for range 3 {
		read(store.Range{To: "d"}, "a=new c=new")
	}
	if nodes.gets != 1 {
		t.Errorf("ranges that miss nothing need %d gets; want one for the deleted row", nodes.gets)
	}
}
