package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// lister is a backend with some keys. It answers a list with all of them in its range, unless its result is set.
type lister struct {
	fake
	items []clientop.Item // in the order of the store
}

func newLister(t testing.TB, partitions int, keys ...string) *lister {
	t.Helper()
	layout, err := ring.Form(partitions, 1, []ring.Member{{ID: "n1", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	b := new(lister)
	b.status = telemetry.ClusterStatus{Self: "n1", Layouts: core.LayoutState{Live: []*ring.Layout{layout}, Phase: core.PhaseDone}}
	for _, key := range keys {
		b.items = append(b.items, clientop.Item{Key: kvstore.NewKey(key), Set: siblings("v")})
	}
	slices.SortFunc(b.items, func(x, y clientop.Item) int { return x.Key.Compare(y.Key) })
	return b
}

func (b *lister) Do(_ context.Context, q *clientop.Request, _ time.Duration) clientop.Result {
	if b.result.Code != 0 {
		return b.result
	}
	page := &clientop.Page{Done: true}
	for _, it := range b.items {
		at := it.Key.Position()
		if at >= q.Range.First && at <= q.Range.Last && q.Range.After.Compare(it.Key) < 0 && bytes.HasPrefix(it.Key.Bytes(), q.List.Prefix) {
			page.Items = append(page.Items, it)
		}
	}
	return clientop.Result{Code: contract.CodeOK, Page: page}
}

// ask sends a GET to a server with this backend.
func (b *lister) ask(t *testing.T, target string) *httptest.ResponseRecorder {
	t.Helper()
	w := httptest.NewRecorder()
	newServer(b).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, target, http.NoBody))
	return w
}

func (b *lister) list(t *testing.T, query url.Values) (int, keysJSON, string) {
	t.Helper()
	w := b.ask(t, "/v1/keys?"+query.Encode())
	var got keysJSON
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	return w.Code, got, w.Body.String()
}

func TestKeysOverHTTP(t *testing.T) {
	b := newLister(t, 4, "a b+c", "a\xff", "b")
	status, got, body := b.list(t, url.Values{"prefix": {"a"}, "r": {"1"}, "quorum": {"strict"}, "timeout": {"5s"}, "limit": {" 9 "}})
	slices.SortFunc(got.Keys, func(x, y entryJSON) int { return strings.Compare(x.Key, y.Key) })
	if status != http.StatusOK || len(got.Keys) != 2 || string(got.Keys[0].KeyBase64) != "a\xff" || got.Keys[1].Key != "a b+c" || got.Cursor != "" {
		t.Errorf("%d %s", status, body)
	}
	if _, _, body := b.list(t, url.Values{"prefix": {"z"}}); body != "{\"keys\":[]}\n" {
		t.Errorf("without keys: %s", body)
	}
	_, first, _ := b.list(t, url.Values{"limit": {"1"}})
	if len(first.Keys) != 1 || first.Cursor == "" {
		t.Fatalf("%+v", first)
	}
	if _, rest, _ := b.list(t, url.Values{"cursor": {first.Cursor}}); len(rest.Keys) != 2 || rest.Cursor != "" {
		t.Errorf("%+v", rest)
	}
	for query, want := range map[string]string{
		"cursor=" + first.Cursor + "&prefix=a": "belongs to another prefix",
		"cursor=" + first.Cursor[1:]:           "damaged",
		"cursor=x":                             "damaged",
		"limit=0":                              "limit is",
		"limit=all":                            "limit is",
		"r=4":                                  "between 1 and 3",
		"timeout=1h":                           "timeout",
		"w=1":                                  "is unknown",
		"limit=1&limit=2":                      "use it once",
		"prefix=" + strings.Repeat("a", 3000):  "the prefix has 3000 bytes",
	} {
		if w := b.ask(t, "/v1/keys?"+query); w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%.60s: %d %s; want %q", query, w.Code, w.Body, want)
		}
	}
	b.result = clientop.Result{Code: contract.CodeQuorum, Acknowledged: 1, Required: 2}
	if w := b.ask(t, "/v1/keys"); w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "1 of 2 replicas answered") {
		t.Errorf("without a quorum: %d %s", w.Code, w.Body)
	}
	if w := call(t, &b.fake, http.MethodPost, "/v1/keys", ""); w.Code != http.StatusMethodNotAllowed {
		t.Errorf("POST: %d", w.Code)
	}
}

// A page with values stays within its size, and a key that exceeds it does not stop the list.
func TestKeysWithValues(t *testing.T) {
	b := newLister(t, 4, "a", "b", "c", "d", "e", "huge")
	third := strings.Repeat("x", rules.MaxPageBytes/3)
	for i := range b.items {
		if b.items[i].Set = siblings("old", third); b.items[i].Key.String() == "huge" {
			b.items[i].Set = siblings(third+"1", third+"2", third+"3")
		}
	}
	var listed []string
	for cursor, more := "", true; more; more = cursor != "" {
		_, page, body := b.list(t, url.Values{"values": {""}, "cursor": {cursor}})
		if cursor = page.Cursor; len(body) > rules.MaxPageBytes {
			t.Errorf("a page has %d bytes", len(body))
		}
		for _, e := range page.Keys {
			listed = append(listed, e.Key)
			if huge := e.Key == "huge"; e.Type != "value" || e.Omitted != huge || (len(e.Values) == 2) == huge || (e.Context == "") != huge {
				t.Errorf("%s is a %s with %d values and the context %q; omitted: %v", e.Key, e.Type, len(e.Values), e.Context, e.Omitted)
			}
		}
	}
	if slices.Sort(listed); strings.Join(listed, " ") != "a b c d e huge" {
		t.Errorf("the list has %q", listed)
	}
	if _, page, _ := b.list(t, url.Values{"values": {""}, "latest": {""}, "prefix": {"huge"}}); *page.Keys[0].Values[0].Value != third+"3" {
		t.Error("the list has not the latest value")
	}
	wantStatus(t, b.ask(t, "/v1/keys?latest"), http.StatusBadRequest)
}

// By a wrong clock a node would hide a value that has not expired, and return a context that covers it.
func TestKeysWithValuesNeedTheClock(t *testing.T) {
	b := newLister(t, 1, "a")
	b.status.Clock = core.ClockWrong
	wantStatus(t, b.ask(t, "/v1/keys?values"), http.StatusOK)
	b.items[0].Set.Versions[0].Expires = time.Now().Add(time.Hour).UnixNano()
	wantStatus(t, b.ask(t, "/v1/keys?values"), http.StatusServiceUnavailable)
}

func TestKeysWithValuesByTiedClocks(t *testing.T) {
	b := newLister(t, 1, "a")
	b.status.Clock, b.status.ClockTied, b.status.ClockOffset = core.ClockWrong, true, -2*time.Hour
	for ttl, want := range map[time.Duration]int{time.Hour: http.StatusServiceUnavailable, 3 * time.Hour: http.StatusOK} {
		b.items[0].Set.Versions[0].Expires = time.Now().Add(ttl).UnixNano()
		wantStatus(t, b.ask(t, "/v1/keys?values"), want)
	}
}
