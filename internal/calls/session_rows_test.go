package calls

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/store"
)

// staleRanges is a sender whose ranges miss all writes after freeze. An empty value is a deleted one.
type staleRanges struct {
	Sender
	latest, listed map[string]store.Entry
	writes         uint64
	gets           int
}

func (s *staleRanges) freeze() { s.listed = maps.Clone(s.latest) }

func (s *staleRanges) Send(_ context.Context, q *Request) (Result, error) {
	switch q.Op {
	case clientop.OpGet:
		s.gets++
		return Result{Values: s.latest[q.Key].Values, Context: s.latest[q.Key].Context}, nil
	case clientop.OpRange:
		rows, next := s.page(store.Range{From: q.From, To: q.To, Prefix: q.Key, Reverse: q.Reverse, Limit: q.Limit}, q.At)
		return Result{Entries: rows, Next: next}, nil
	default:
		return Result{Context: s.write(q.Key, q.Value)}, nil
	}
}

func (s *staleRanges) write(key string, value []byte) *store.Context {
	s.writes++
	clock := version.DotClock(version.Dot{Actor: version.Actor{Node: "n1", Epoch: version.Epoch{Start: 7, Seq: 1}}, Counter: s.writes})
	e := store.Entry{Key: key, Context: join(s.latest[key].Context, WrapContext(version.NewContext([]byte(key), clock)))}
	if len(value) > 0 {
		e.Values = []store.Version{{Data: value}}
	}
	s.latest[key] = e
	return e.Context
}

// page returns pages of at most two rows.
func (s *staleRanges) page(r store.Range, cursor string) (rows []store.Entry, next string) {
	scope := contract.RangeScope("c", r.Reverse)
	after, _ := contract.DecodeCursor(cursor, scope)
	for _, key := range slices.SortedFunc(maps.Keys(s.listed), func(a, b string) int { return order(r, a, b) }) {
		if len(s.listed[key].Values) == 0 || !isInRange(key, r) || cursor != "" && order(r, key, string(after)) <= 0 {
			continue
		}
		if rows = append(rows, s.listed[key]); len(rows) == 2 || len(rows) == r.Limit {
			return rows, contract.EncodeCursor([]byte(key), scope)
		}
	}
	return rows, ""
}

// A session puts, changes and deletes rows, and the nodes that answer its ranges have missed all that.
func TestRangesOfASession(t *testing.T) {
	ctx, nodes := t.Context(), &staleRanges{latest: map[string]store.Entry{}}
	for _, row := range []string{"b", "d", "f", "h"} {
		nodes.write(row, []byte("old"))
	}
	nodes.freeze()
	s := New(nodes, time.Second, time.Second).NewSession(SessionBytes)
	c := s.Collection("c")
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
