//go:build long || race || simbugs

package library

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/store"
)

// onBothRows runs a test with an embedded node, and with a client of another one.
func onBothRows(t *testing.T, test func(t *testing.T, s store.RowStore)) {
	t.Helper()
	onBothGuarded(t, func(t *testing.T, s store.GuardedStore, _ *dynamo.Node) { test(t, s.(store.RowStore)) })
}

// putRows writes rows whose values are their sort keys.
func putRows(t *testing.T, c *store.Collection, rows ...string) {
	t.Helper()
	var items []store.Item
	for _, row := range rows {
		items = append(items, store.Item{Key: row, Value: []byte(row)})
	}
	for wrote := range c.PutMany(t.Context(), slices.Values(items), store.Overwrite()) {
		if wrote.Err != nil {
			t.Fatal(wrote.Err)
		}
	}
}

func numberedRows(n int) (rows []string) {
	for i := range n {
		rows = append(rows, fmt.Sprintf("%05d", i))
	}
	return rows
}

func sortKeysOf(rows iter.Seq2[store.Entry, error]) (keys []string, err error) {
	for row, err := range rows {
		if err != nil {
			return keys, err
		}
		keys = append(keys, row.Key)
	}
	return keys, nil
}

func wantRange(t *testing.T, c *store.Collection, r store.Range, want []string, options ...store.Option) {
	t.Helper()
	if got := must(sortKeysOf(c.Range(t.Context(), r, options...)))(t); !slices.Equal(got, want) {
		t.Errorf("%+v has %d rows, %.200q; want %d, %.200q", r, len(got), strings.Join(got, " "), len(want), strings.Join(want, " "))
	}
}

func TestRanges(t *testing.T) {
	t.Parallel()
	onBothRows(t, func(t *testing.T, s store.RowStore) {
		ctx, c, all := t.Context(), s.Collection("inbox"), numberedRows(1100)
		putRows(t, c, all...)
		putRows(t, s.Collection("inbox2"), "\x00", "\xff", "\xff\xff")
		wantRange(t, c, store.Range{}, all)
		wantRange(t, c, store.Range{From: "00010", To: "00013"}, all[10:13])
		wantRange(t, c, store.Range{Prefix: "0002", From: "00028"}, all[28:30])
		wantRange(t, s.Collection("inbox2"), store.Range{Prefix: "\xff", Reverse: true}, []string{"\xff\xff", "\xff"})
		wantRange(t, s.Collection("inbo"), store.Range{}, nil)

		var cursor string
		wantRange(t, c, store.Range{Reverse: true, Limit: 2}, []string{"01099", "01098"}, store.WithCursor(&cursor))
		wantError(t, errorOf(sortKeysOf(s.Collection("inbox2").Range(ctx, store.Range{Reverse: true}, store.WithCursor(&cursor)))), store.ErrInvalidRequest)
		wantRange(t, c, store.Range{Reverse: true, Limit: 1}, []string{"01097"}, store.WithCursor(&cursor))

		wantError(t, errorOf(s.Get(ctx, "inbox")), store.ErrKeyNotFound)
		if keys := must(keysOf(s.Keys(ctx, "")))(t); len(keys) > 0 {
			t.Errorf("the list of keys has %q", keys)
		}
		if n := must(c.DeleteRange(ctx, store.Range{To: "01099"}))(t); n != 1099 {
			t.Errorf("%d rows are deleted", n)
		}
		wantRange(t, c, store.Range{Limit: 1}, all[1099:])
	})
}

func TestRowsOfAllTypes(t *testing.T) {
	t.Parallel()
	onBothRows(t, func(t *testing.T, s store.RowStore) {
		ctx, c := t.Context(), s.Collection("user/7")
		first := must(c.Put(ctx, "a", []byte("1"), nil))(t)
		must(c.Put(ctx, "a", []byte("2"), nil, store.WithTTL(time.Hour)))(t)
		if err := errors.Join(errorOf(c.Counter("b").Add(ctx, 3)), c.Set("c").Add(ctx, "x"), c.Map("d").Put(ctx, "f", []byte("v"))); err != nil {
			t.Fatal(err)
		}
		var got []string
		for row, err := range c.Range(ctx, store.Range{}) {
			got = append(got, fmt.Sprint(row.Key, len(row.Values), len(row.Members), len(row.Fields), err))
		}
		if want := []string{"a2 0 0 <nil>", "b1 0 0 <nil>", "c0 1 0 <nil>", "d0 0 1 <nil>"}; !slices.Equal(got, want) {
			t.Errorf("the range has %q; want %q", got, want)
		}
		wantError(t, errorOf(c.Put(ctx, "b", nil, first)), store.ErrInvalidContext)
		wantError(t, errorOf(c.Get(ctx, strings.Repeat("r", 513))), store.ErrTooLarge)
		wantError(t, errorOf(s.Collection(strings.Repeat("c", 513)).Get(ctx, "r")), store.ErrTooLarge)
		wantError(t, errorOf(s.Collection("").Get(ctx, "r")), store.ErrInvalidRequest)
		must(c.DeleteAll(ctx))(t)
		wantRange(t, c, store.Range{}, nil)
	})
}

// More deleted rows than a page may read lead to an empty page with a cursor.
func TestRangeOverTombstones(t *testing.T) {
	long.Only(t)
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n, all := testnode.StartAlone(t), numberedRows(10_300)
		c := n.Collection("queue")
		putRows(t, c, all...)
		must(c.DeleteRange(t.Context(), store.Range{To: all[len(all)-1]}))(t)
		get := func(path string) []byte {
			answer, err := checkedHTTP(t).Do(must(http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Addr()+path, http.NoBody))(t))
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = answer.Body.Close() }()
			return must(io.ReadAll(answer.Body))(t)
		}
		var page struct {
			Rows    []any
			Cursor  string
			Skipped int
		}
		if err := json.Unmarshal(get("/v1/rows/queue?limit=1"), &page); err != nil || len(page.Rows) > 0 || page.Cursor == "" || page.Skipped == 0 {
			t.Errorf("the first page is %+v, %v", page, err)
		}
		awaitMetrics(t, n, fmt.Sprintln("dynamo_range_skipped_rows_total", page.Skipped), fmt.Sprintln("dynamo_partition_keys_max", len(all)))
		wantRange(t, c, store.Range{Limit: 1}, all[len(all)-1:], store.WithCursor(&page.Cursor))
	})
}

func TestRowsOfASession(t *testing.T) {
	t.Parallel()
	onBothRows(t, func(t *testing.T, s store.RowStore) {
		ctx, session := t.Context(), s.(interface{ NewSession() *store.Session }).NewSession()
		c := session.Collection("inbox")
		must(session.Put(ctx, "a", nil, nil))(t) // its context does not belong to the row
		putRows(t, c, "a", "b", "c")
		first := must(c.Get(ctx, "a"))(t)
		must(c.Get(ctx, "a", store.WithSeen(first.Context)))(t)
		wantError(t, errorOf(c.Get(ctx, "b", store.WithSeen(first.Context))), store.ErrInvalidContext)
		must(c.DeleteRange(ctx, store.Range{Prefix: "b"}))(t)
		if err := errors.Join(errorOf(c.Delete(ctx, "c", nil, store.Overwrite())), c.Set("c").Add(ctx, "x")); err != nil {
			t.Fatal(err)
		}
		wantRange(t, c, store.Range{}, []string{"a", "c"}, store.WithCursor(new(string)))
	})
}

// eventsOf returns a function that reads a watch until it is current after some events, and checks them.
func eventsOf(t *testing.T, watch iter.Seq2[store.Event, error]) func(want ...string) {
	next, stop := iter.Pull2(watch)
	t.Cleanup(stop)
	return func(want ...string) {
		t.Helper()
		for got := []string(nil); ; {
			switch e, err, ok := next(); {
			case err != nil || !ok:
				t.Fatalf("the watch ends with %v after %q", err, got)
			case e.Kind != store.EventCurrent:
				got = append(got, strings.TrimSpace(string(e.Kind)+" "+e.Row.Key))
			case len(got) < len(want):
			case slices.Equal(got, want):
				return
			default:
				t.Fatalf("the events are %q; want %q", got, want)
			}
		}
	}
}

func TestWatchRows(t *testing.T) {
	t.Parallel()
	onBothRows(t, func(t *testing.T, s store.RowStore) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		c, cursor, list := s.Collection("devices"), "", []string{"reset"}
		for _, row := range numberedRows(300) {
			list = append(list, "row "+row)
		}
		putRows(t, c, append(numberedRows(300), "other")...)
		want := eventsOf(t, c.Watch(ctx, "0", store.WithCursor(&cursor)))
		want(list...)
		putRows(t, c, "other", "00007")
		want("row 00007")
		must(c.Delete(ctx, "00008", nil, store.Overwrite()))(t)
		eventsOf(t, c.Watch(ctx, "0", store.WithCursor(&cursor)))("deleted 00008")
		for _, err := range c.Watch(ctx, "1", store.WithCursor(&cursor)) {
			wantError(t, err, store.ErrInvalidRequest)
		}
	})
}

func TestWaitForAKey(t *testing.T) {
	t.Parallel()
	onBothRows(t, func(t *testing.T, s store.RowStore) {
		ctx, c := t.Context(), s.Collection("jobs")
		putRows(t, c, "7")
		first := must(c.Get(ctx, "7"))(t)
		if same := must(c.Get(ctx, "7", store.WaitWhile(first, 20*time.Millisecond)))(t); string(same.Values[0].Data) != "7" {
			t.Errorf("after the wait the row has %q", same.Values[0].Data)
		}
		deleted := make(chan error)
		go func() { deleted <- errorOf(c.Delete(ctx, "7", first.Context)) }()
		wantError(t, errorOf(c.Get(ctx, "7", store.WaitWhile(first, time.Minute))), store.ErrKeyNotFound)
		if err := <-deleted; err != nil {
			t.Fatal(err)
		}
	})
}

// A row has another position in a cluster with another number of partitions.
func TestBackupOfRows(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		other := testnode.Config(1)
		other.Partitions = 2
		from, to, ctx := testnode.StartAlone(t), testnode.Start(t, "n2", other), t.Context()
		all := append(numberedRows(3000), "\xff")
		putRows(t, from.Collection("inbox"), all...)
		must(from.Put(ctx, "inbox", []byte("a key"), nil))(t)
		var cursor string
		eventsOf(t, to.Collection("inbox").Watch(ctx, "\xff", store.WithCursor(&cursor)))("reset")

		path := filepath.Join(t.TempDir(), "full.bak")
		nodes, st := nodesOf(t, from)
		must(backup.Take(ctx, &backup.TakeOptions{Nodes: nodes, Status: st, Path: path, Progress: func(backup.Progress) {}}))(t)
		nodes, _ = nodesOf(t, to)
		if done := must(backup.Restore(ctx, &backup.RestoreOptions{Nodes: nodes, Paths: []string{path}, Progress: func(uint64, int64, int64) {}}))(t); done.Written != 3002 {
			t.Errorf("the restore has written %d keys", done.Written)
		}
		wantRange(t, to.Collection("inbox"), store.Range{}, all)
		for e, err := range to.Collection("inbox").Watch(ctx, "\xff", store.WithCursor(&cursor)) {
			if err != nil || e.Kind == store.EventCurrent {
				t.Fatalf("the watch lacks the restored row: %v", err)
			}
			if e.Kind == store.EventRow {
				break
			}
		}
	})
}

// A stream cannot change the version in its head when it meets the first row.
func TestStreamedBackupOfRows(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		from, to, ctx := testnode.StartAlone(t), testnode.Start(t, "n2", testnode.Config(1)), t.Context()
		putRows(t, from.Collection("inbox"), "a", "b")
		var stream bytes.Buffer
		nodes, st := nodesOf(t, from)
		must(backup.Take(ctx, &backup.TakeOptions{Nodes: nodes, Status: st, Out: &stream, Progress: func(backup.Progress) {}}))(t)
		nodes, _ = nodesOf(t, to)
		must(backup.Restore(ctx, &backup.RestoreOptions{Nodes: nodes, In: &stream, Progress: func(uint64, int64, int64) {}}))(t)
		wantRange(t, to.Collection("inbox"), store.Range{}, []string{"a", "b"})
	})
}

// Rights apply to the name of a collection, and not to sort keys. A watch ends when its user loses the right.
func TestRightsForRows(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		cfg := testnode.Config(1)
		cfg.Users = filepath.Join(t.TempDir(), "users.txt")
		hash := must(users.Hash("the right secret"))(t)
		allow := func(prefix string) {
			t.Helper()
			if err := os.WriteFile(cfg.Users+".new", []byte("ann "+hash+" read="+prefix+" write="+prefix+"\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := os.Rename(cfg.Users+".new", cfg.Users); err != nil {
				t.Fatal(err)
			}
		}
		allow("ann/")
		n, config, ctx := testnode.Start(t, "n1", cfg), clientConfig(t), t.Context()
		config.User, config.Secret = "ann", "the right secret"
		c := must(client.New(ctx, []string{n.Addr()}, config))(t)
		t.Cleanup(c.Close)
		putRows(t, c.Collection("ann/inbox"), "1")
		bob := c.Collection("bob/inbox")
		wantError(t, errorOf(bob.Put(ctx, "ann/1", nil, nil)), store.ErrForbidden)
		wantError(t, errorOf(bob.Get(ctx, "ann/1")), store.ErrForbidden)
		wantError(t, errorOf(sortKeysOf(bob.Range(ctx, store.Range{Prefix: "ann/"}))), store.ErrForbidden)
		for _, path := range []string{"rows/bob?prefix=ann/", "range/bob?prefix=ann/", "rows/bob?row=ann/1", "sets/bob?row=ann/1", "watch/bob?prefix=ann/"} {
			r := must(http.NewRequestWithContext(ctx, http.MethodGet, "http://ann:the%20right%20secret@"+n.Addr()+"/v1/"+path, http.NoBody))(t)
			answer, err := checkedHTTP(t).Do(r)
			if err != nil || answer.Body.Close() != nil || answer.StatusCode != http.StatusForbidden {
				t.Errorf("%s: %v, %v", path, answer, err)
			}
		}
		var ended error
		for e, err := range c.Collection("ann/inbox").Watch(ctx, "") {
			if ended = err; e.Kind == store.EventReset {
				allow("other/")
			} else if e.Kind == store.EventCurrent {
				putRows(t, n.Collection("ann/inbox"), "1") // so that the next request follows at once
			}
		}
		wantError(t, ended, store.ErrForbidden)
	})
}
