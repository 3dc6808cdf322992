package rules

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// guardedLister is a backend with guarded keys. Its pages end at keys of any database, and now and then it fails.
type guardedLister struct {
	*lister
	keys []kvstore.GuardedKey // in the order of the store
}

// newGuardedLister returns a backend that has the keys in the databases 1 to 3, and one more key in database 1.
func newGuardedLister(t *testing.T, keys []string) *guardedLister {
	b := &guardedLister{newLister(t, 4), []kvstore.GuardedKey{kvstore.NewGuardedKey(1, kvstore.NewKey("a/other"))}}
	for _, key := range keys {
		for database := range kvstore.Database(3) {
			b.keys = append(b.keys, kvstore.NewGuardedKey(database+1, kvstore.NewKey(key)))
		}
	}
	slices.SortFunc(b.keys, kvstore.GuardedKey.Compare)
	return b
}

func (b *guardedLister) Do(_ context.Context, q *clientop.Request, _ time.Duration) clientop.Result {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.rng.IntN(5) == 0 {
		return clientop.Result{Code: contract.CodeNoMajority}
	}
	left := min(q.List.Bounded().Limit.Keys, 1+b.rng.IntN(b.widest))
	page := &clientop.GuardedPage{Done: true}
	for _, key := range b.keys {
		switch at := key.Position(); {
		case at < q.Range.First || at > q.Range.Last || q.Guarded.After.Compare(key) >= 0:
			continue
		case left == 0:
			page.Done = false
			return clientop.Result{Code: contract.CodeOK, GuardedPage: page}
		case key.Database() == q.Guarded.Database && bytes.HasPrefix(key.Bytes(), q.List.Prefix):
			page.Items = append(page.Items, clientop.GuardedItem{Key: key})
		}
		page.Through = key
		left--
	}
	return clientop.Result{Code: contract.CodeOK, GuardedPage: page}
}

// list returns the sorted keys of all pages, and the keys in their cursors.
func (b *guardedLister) list(t *testing.T, q KeysQuery) (keys, inCursors []string) {
	t.Helper()
	for q.Timeout = time.Minute; ; {
		page, result, err := ListKeys(t.Context(), b, q)
		if err != nil {
			t.Fatal(err)
		}
		if result.Code != contract.CodeOK {
			continue
		}
		for _, key := range page.Keys {
			keys = append(keys, string(key))
		}
		if q.Cursor = page.Cursor; q.Cursor == "" {
			slices.Sort(keys)
			return keys, inCursors
		}
		if body, _, _ := decodeCursor(q.Cursor); len(body) > cursorHead {
			inCursors = append(inCursors, string(body[cursorHead:]))
		}
	}
}

func TestGuardedKeysAreListedOnce(t *testing.T) {
	keys := someKeys(200)
	b := newGuardedLister(t, keys)
	for _, limit := range []int{0, 1, 7} {
		if got, _ := b.list(t, KeysQuery{Database: 2, Limit: limit}); !slices.Equal(got, keys) {
			t.Errorf("limit %d: %d keys are listed, want each of %d once", limit, len(got), len(keys))
		}
		got, inCursors := b.list(t, KeysQuery{Database: 2, Limit: limit, Prefix: []byte("a/"), Private: true})
		if !slices.Equal(got, keys[:100]) || slices.ContainsFunc(inCursors, func(key string) bool { return slices.Contains(keys[100:], key) }) {
			t.Errorf("limit %d: the private list has %d keys, and its cursors have %q", limit, len(got), inCursors)
		}
	}
	if got, _ := b.list(t, KeysQuery{Database: 4}); len(got) != 0 {
		t.Errorf("an empty database has %q", got)
	}
	last := b.keys[len(b.keys)-1].Bytes()
	before := b.keys[len(b.keys)-4].Bytes()
	if got, _ := b.list(t, KeysQuery{Database: 2, After: kvstore.NewKey(before)}); !slices.Equal(got, []string{string(last)}) {
		t.Errorf("the keys after %s are %q; want %s", before, got, last)
	}
}

func TestCursorBelongsToItsDatabase(t *testing.T) {
	l := newLister(t, 8).status.Layouts.Live[0]
	for _, ofKey := range []kvstore.Database{15, kvstore.GuardedZero} {
		at := place{l.Partition([]byte("key")), mark{after: kvstore.NewKey("key"), database: ofKey}}
		cursor := at.cursor(l, &KeysQuery{Database: 2})
		for database := range kvstore.Database(kvstore.MaxDatabase + 1) {
			got, err := parseCursor(&KeysQuery{Database: database, Cursor: cursor}, l)
			if (err == nil) != (database == 2) || err == nil && !got.equal(at.mark) {
				t.Errorf("in database %d the cursor is %v, %v", database, got, err)
			}
		}
	}
}

func TestExplainGuarded(t *testing.T) {
	for code := contract.CodeNotFound; code < contract.Codes; code++ {
		text := Explain(clientop.OpGuardedWrite, clientop.Result{Code: code, Outcome: clientop.Unknown})
		advises := strings.Contains(text, "the outcome is unknown: read the key")
		certain := code == contract.CodeConditionFailed || code == contract.CodeWrongType
		if advises == certain || strings.ContainsAny(text, "{}") || strings.Contains(text, "idempotency") || strings.Contains(text, "replicas") {
			t.Errorf("%v: %s", code, text)
		}
	}
	lost := clientop.Result{Code: contract.CodeConditionFailed, Guarded: &clientop.GuardedValue{Type: types.Value, Version: 42}}
	if text := Explain(clientop.OpGuardedWrite, lost); !strings.Contains(text, "version 42") {
		t.Errorf("a lost condition: %s", text)
	}
}

func TestGuardedRequestsHaveNoOptions(t *testing.T) {
	limits := Limits{Replicas: func() int { return 3 }, MaxValueBytes: 4 * clientop.SmallGuardedBytes}
	for _, o := range []clientop.Options{
		{R: 1}, {W: 2}, {Quorum: clientop.QuorumStrict}, {Repair: clientop.RepairBlocking}, {Overwrite: true}, {WriteID: version.WriteID{1}},
	} {
		err := limits.Check(&clientop.Request{Op: clientop.OpGuardedWrite, Guarded: new(clientop.Guarded), Options: o})
		if err == nil || !strings.Contains(err.Error(), "guarded key") {
			t.Errorf("%+v: %v", o, err)
		}
	}
	for size, allowed := range map[int]bool{limits.MaxValueBytes: true, limits.MaxValueBytes + 1: false} {
		g := &clientop.Guarded{Write: clientop.GuardedWrite{Value: clientop.GuardedValue{Type: types.Value, Data: make([]byte, size)}}}
		if err := limits.Check(&clientop.Request{Op: clientop.OpGuardedWrite, Guarded: g}); (err == nil) != allowed {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}
