package rules

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// lister is a backend with some keys. It answers lists with pages of random sizes.
type lister struct {
	status telemetry.ClusterStatus
	mu     sync.Mutex
	rng    *rand.Rand
	items  []clientop.Item // in the order of the store
	fails  int             // the number of the request that fails; 0: none
	asked  int             // requests so far
	read   int             // keys so far
	widest int             // most keys that a page has
}

func newLister(t testing.TB, partitions int, keys ...string) *lister {
	t.Helper()
	layout, err := ring.Form(partitions, 1, []ring.Member{{ID: "n1", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	b := &lister{rng: rand.New(rand.NewPCG(1, 2)), widest: 20}
	b.status = telemetry.ClusterStatus{Self: "n1", Layouts: core.LayoutState{Live: []*ring.Layout{layout}, Phase: core.PhaseDone}}
	for _, key := range keys {
		b.items = append(b.items, clientop.Item{Key: kvstore.NewKey(key), Set: setOf(version.Write{Data: []byte("v")})})
	}
	b.sort()
	return b
}

// setOf returns the sibling set after one write.
func setOf(w version.Write) version.Siblings {
	set, _ := version.Siblings{}.Put(version.Clock{}, version.Actor{Node: "n1", Epoch: version.Epoch{Start: 7, Seq: 1}}, w)
	return set
}

func (b *lister) Refuses(clientop.Connection, clientop.Op, kvstore.Key, time.Duration) contract.Code {
	return contract.CodeOK
}

func (b *lister) Status() telemetry.ClusterStatus { return b.status }

func (b *lister) sort() {
	slices.SortFunc(b.items, func(x, y clientop.Item) int { return x.Key.Compare(y.Key) })
}

func (b *lister) Do(_ context.Context, q *clientop.Request, _ time.Duration) clientop.Result {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.asked++; b.asked == b.fails {
		return clientop.Result{Code: contract.CodeQuorum, Acknowledged: 1, Required: 2}
	}
	o := q.List.Bounded()
	left := min(o.Limit.Keys, 1+b.rng.IntN(b.widest))
	page := &clientop.Page{Done: true}
	for _, it := range b.items {
		at := it.Key.Position()
		switch {
		case at < q.Range.First || at > q.Range.Last || q.Range.After.Compare(it.Key) >= 0:
			continue
		case left == 0:
			page.Done = false
			return clientop.Result{Code: contract.CodeOK, Page: page}
		case strings.HasPrefix(it.Key.String(), string(o.Prefix)):
			page.Items = append(page.Items, it)
		}
		page.Through = it.Key
		left--
		b.read++
	}
	return clientop.Result{Code: contract.CodeOK, Page: page}
}

// all lists all pages, and checks their limits.
func (b *lister) all(t *testing.T, prefix string, limit func() int) (keys []string, pages int) {
	t.Helper()
	for cursor := ""; ; {
		q := KeysQuery{Prefix: []byte(prefix), Limit: limit(), Cursor: cursor, Timeout: time.Minute}
		page, result, err := ListKeys(t.Context(), b, q)
		if result.Code == contract.CodeQuorum && b.fails > 0 {
			continue // the first request of the page has failed, which happens once
		}
		if err != nil || result.Code != contract.CodeOK {
			t.Fatal(result, err)
		}
		if q.Limit > 0 && len(page.Keys) > q.Limit {
			t.Fatalf("%d keys with the limit %d", len(page.Keys), q.Limit)
		}
		for _, key := range page.Keys {
			keys = append(keys, string(key))
		}
		pages++
		if cursor = page.Cursor; cursor == "" {
			slices.Sort(keys)
			return keys, pages
		}
	}
}

// A page that begins at the end of a partition must not conclude that partitions are nearly empty, and read many at once.
func TestAPageReadsLittleMoreThanItReturns(t *testing.T) {
	const partitions, limit = 64, 100
	b := newLister(t, partitions, someKeys(2*limit*partitions)...)
	b.widest = 1 << 30
	_, end := b.status.Layouts.Reading().Range(0)
	second := slices.IndexFunc(b.items, func(it clientop.Item) bool { return it.Key.Position() > end })
	page, _, err := ListKeys(t.Context(), b, KeysQuery{After: b.items[second-1].Key, Limit: limit, Timeout: time.Minute})
	if err != nil || b.read > 2*limit {
		t.Errorf("%d keys were read for a page of %d: %v", b.read, len(page.Keys), err)
	}
}

func someKeys(n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprint([]string{"a/", "b/"}[i%2], i))
	}
	slices.Sort(keys)
	return keys
}

func TestKeysAreListedOnce(t *testing.T) {
	for partitions, n := range map[int]int{1: 500, 16: 1000, 1024: 100} {
		keys := someKeys(n)
		b := newLister(t, partitions, keys...)
		for _, most := range []int{1, 10, 2 * n} {
			got, _ := b.all(t, "", func() int { return 1 + b.rng.IntN(most) })
			if !slices.Equal(got, keys) {
				t.Errorf("%d partitions, limit up to %d: %d keys are listed, want each of %d once", partitions, most, len(got), n)
			}
		}
		if got, _ := b.all(t, "b/", func() int { return 7 }); !slices.Equal(got, keys[n/2:]) {
			t.Errorf("%d partitions: %d keys have the prefix; want %d", partitions, len(got), n/2)
		}
		if got, _ := b.all(t, "c", func() int { return 0 }); len(got) != 0 {
			t.Errorf("%q have a prefix that no key has", got)
		}
		if got, pages := b.all(t, "", func() int { return 0 }); len(got) != n || pages != 1 {
			t.Errorf("%d partitions: %d keys in %d pages; want one page", partitions, len(got), pages)
		}
	}
}

// A page has at most MaxPageBytes, so that it fits into a message.
func TestPagesOfLongKeys(t *testing.T) {
	var keys []string
	for i := range 3 * MaxPageBytes / id.MaxKeyBytes {
		keys = append(keys, fmt.Sprintf("%0*d", id.MaxKeyBytes, i))
	}
	b := newLister(t, 16, keys...)
	b.widest = 500
	got, pages := b.all(t, "", func() int { return 0 })
	if !slices.Equal(got, keys) || pages < 3 || pages > 6 {
		t.Errorf("%d of %d keys are listed in %d pages", len(got), len(keys), pages)
	}
}

// Keys that are deleted or have expired are not listed.
func TestListedKeysExist(t *testing.T) {
	b := newLister(t, 4, "lives")
	now := time.Now().UnixNano()
	for key, w := range map[string]version.Write{
		"deleted": {Tombstone: true}, "ended": {Data: []byte("v"), Expires: now}, "ends": {Data: []byte("v"), Expires: now + int64(time.Hour)},
	} {
		b.items = append(b.items, clientop.Item{Key: kvstore.NewKey(key), Set: setOf(w)})
	}
	b.sort()
	if got, _ := b.all(t, "", func() int { return 0 }); !slices.Equal(got, []string{"ends", "lives"}) {
		t.Errorf("listed %q", got)
	}
}

// A failure ends a page. Only one that nothing precedes is reported.
func TestFailedLists(t *testing.T) {
	keys := someKeys(300)
	for fails := 2; fails < 40; fails++ {
		b := newLister(t, 16, keys...)
		b.fails = fails
		if got, _ := b.all(t, "", func() int { return 150 }); !slices.Equal(got, keys) {
			t.Errorf("request %d fails: %d keys are listed, want each of %d once", fails, len(got), len(keys))
		}
	}
	b := newLister(t, 16, keys...)
	b.fails = 1
	if page, result, err := ListKeys(t.Context(), b, KeysQuery{Timeout: time.Minute}); result.Code != contract.CodeQuorum || err != nil || len(page.Keys) != 0 {
		t.Errorf("%+v %+v %v", page, result, err)
	}
	b.status = telemetry.ClusterStatus{}
	if _, result, err := ListKeys(t.Context(), b, KeysQuery{Timeout: time.Minute}); result.Code != contract.CodeNotReady || err != nil {
		t.Errorf("without a layout: %+v %v", result, err)
	}
}

func query(cursor, prefix string) *KeysQuery {
	return &KeysQuery{Cursor: cursor, Prefix: []byte(prefix)}
}

// A cursor names the same place for ever, and is never taken for another one.
func TestCursors(t *testing.T) {
	l := newLister(t, 8).status.Layouts.Live[0]
	first, _ := l.Range(5)
	for cursor, want := range map[string]place{
		"AaAAAAAAAAAAM5hcPg":     {partition: 5},
		"AUR3YlYt4UM0a2V50b6dvw": {partition: l.Partition([]byte("key")), mark: mark{after: kvstore.NewKey("key")}},
	} {
		if got := want.cursor(l, query("", "k")); got != cursor {
			t.Errorf("the cursor of %v is %s; want %s", want, got, cursor)
		}
		got, err := parseCursor(query(cursor, "k"), l)
		if err != nil || got.partition != want.partition || !got.after.Equal(want.after) {
			t.Errorf("%s is %v, %v", cursor, got, err)
		}
		for i := range len(cursor) {
			changed := cursor[:i] + string(cursor[i]^1) + cursor[i+1:]
			if got, err := parseCursor(query(changed, "k"), l); err == nil {
				t.Errorf("%s, which was changed, is %v", changed, got)
			}
		}
		if share := CursorShare(cursor); share < float64(first)/(1<<64)-0.5 || share >= 1 {
			t.Errorf("%s is at %v", cursor, share)
		}
	}
	if _, err := parseCursor(query("AaAAAAAAAAAAM5hcPg", "k"), newLister(t, 2).status.Layouts.Live[0]); err == nil {
		t.Error("a cursor of a cluster with more partitions is accepted")
	}
	elsewhere := binary.BigEndian.AppendUint64([]byte{cursorFormat}, uint64(first))
	elsewhere = append(elsewhere, "key"...)
	forged := base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(elsewhere, cursorSum(elsewhere, query("", ""))))
	if got, err := parseCursor(query(forged, ""), l); err == nil {
		t.Errorf("a cursor with a key at another position is %v", got)
	}
	if CursorShare("") != 0 || CursorShare("x") != 0 {
		t.Error("a text that is no cursor has a share")
	}
}

// FuzzCursor checks that a cursor is refused, or names a place of the cluster that gives the same cursor.
func FuzzCursor(f *testing.F) {
	l := newLister(f, 8).status.Layouts.Live[0]
	f.Add([]byte("\x01\xa0\x00\x00\x00\x00\x00\x00\x00"), "")
	f.Add([]byte("\x01Dwb\x56-\xe1C4key"), "k")
	f.Fuzz(func(t *testing.T, body []byte, prefix string) {
		cursor := base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(body, cursorSum(body, query("", prefix))))
		p, err := parseCursor(query(cursor, prefix), l)
		if err != nil {
			return
		}
		if again := p.cursor(l, query("", prefix)); int(p.partition) >= l.Partitions() || again != cursor {
			t.Errorf("%s is %v, with the cursor %s", cursor, p, again)
		}
	})
}

// A private list has all keys with the prefix, and its cursors have no others.
func TestPrivateCursors(t *testing.T) {
	keys := someKeys(300)
	b := newLister(t, 4, keys...)
	for limit := 1; limit < 40; limit += 7 {
		var got []string
		for cursor := ""; len(got) == 0 || cursor != ""; {
			q := KeysQuery{Prefix: []byte("a/"), Limit: limit, Cursor: cursor, Timeout: time.Minute, Private: true}
			page, result, err := ListKeys(t.Context(), b, q)
			if err != nil || result.Code != contract.CodeOK {
				t.Fatal(result, err)
			}
			for _, key := range page.Keys {
				got = append(got, string(key))
			}
			if cursor = page.Cursor; cursor != "" {
				if body, _, ok := decodeCursor(cursor); !ok || len(body) > cursorHead && !strings.HasPrefix(string(body[cursorHead:]), "a/") && slices.Contains(keys, string(body[cursorHead:])) {
					t.Fatalf("a cursor has %q", body)
				}
			}
		}
		slices.Sort(got)
		want := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !strings.HasPrefix(key, "a/") })
		if !slices.Equal(got, want) {
			t.Errorf("with the limit %d the list has %d keys, want %d", limit, len(got), len(want))
		}
	}
}

// A private list gets past more rows than a page can read, and its cursors have none of them.
func TestPrivateListPassesRows(t *testing.T) {
	b, inbox := newLister(t, 64, "a/1", "a/2", "inbox"), kvstore.NewCollection(64, "inbox")
	for i := range 3000 {
		b.items = append(b.items, clientop.Item{Key: inbox.Row(fmt.Append(nil, "secret", i)), Set: b.items[0].Set})
	}
	b.sort()
	var got []string
	for cursor, pages := "", 0; pages == 0 || cursor != ""; pages++ {
		b.asked, b.fails = 0, 20 // like a timeout
		page, result, err := ListKeys(t.Context(), b, KeysQuery{Prefix: []byte("a/"), Cursor: cursor, Timeout: time.Minute, Private: true})
		if body, _, _ := decodeCursor(page.Cursor); err != nil || result.Code != contract.CodeOK || strings.Contains(string(body), "inbox") || pages > 1000 {
			t.Fatalf("page %d ends with %v, %v and the cursor %q", pages, result.Code, err, body)
		}
		for _, key := range page.Keys {
			got = append(got, string(key))
		}
		cursor = page.Cursor
	}
	if slices.Sort(got); !slices.Equal(got, []string{"a/1", "a/2"}) {
		t.Errorf("the list has %q", got)
	}
}

// A private list that makes no progress fails, because its cursor would stay the same for ever.
func TestPrivateListInTime(t *testing.T) {
	b := newLister(t, 1, "b/1")
	b.fails = 1
	_, result, err := ListKeys(t.Context(), b, KeysQuery{Prefix: []byte("a/"), Timeout: time.Minute, Private: true})
	if err != nil || result.Code != contract.CodeQuorum {
		t.Errorf("the list ends with %v, %v", result.Code, err)
	}
}
