package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// The names of headers are set directly, so they must have the canonical form of net/http.
func TestHeaderNames(t *testing.T) {
	for _, name := range []string{
		HeaderRequestID, HeaderContext, HeaderSeen, HeaderTimestamp, HeaderExpires, HeaderAcknowledged, HeaderRequired, HeaderQuorum,
	} {
		if want := http.CanonicalHeaderKey(name); name != want {
			t.Errorf("a header has the name %s; want %s", name, want)
		}
	}
}

// The headers of a response share memory. No value may run into the next one, whatever its
// length is.
func TestHeadersShareMemory(t *testing.T) {
	var clock version.Clock
	for i := range 40 { // makes the token longer than usual
		clock = clock.Join(version.DotClock(version.Dot{Actor: actorOf(id.Node("n-" + strings.Repeat("x", i+1))), Counter: uint64(i + 1)}))
	}
	set := siblings("v")
	set = version.Siblings{Clock: set.Clock.Join(clock), Versions: set.Versions}
	got := call(t, &fake{result: found(set)}, http.MethodGet, "/v1/kv/k", "").Header()
	want := map[string]string{
		HeaderContext: token("k", set.Clock), HeaderAcknowledged: "2", HeaderRequired: "2",
		HeaderQuorum: "replicas=2; fallbacks=0; required=2", HeaderTimestamp: "2026-11-24T10:00:00.005Z",
	}
	for name, value := range want {
		if got.Get(name) != value {
			t.Errorf("%s is %q, want %q", name, got.Get(name), value)
		}
		got.Add(name, "more")
	}
	for name, value := range want {
		if values := got.Values(name); len(values) != 2 || values[0] != value || values[1] != "more" {
			t.Errorf("%s has the values %q after one was added", name, values)
		}
	}
}

// maxLines is the number of headers in the largest head.
func TestLargestHead(t *testing.T) {
	set := siblings("v")
	r := clientop.Result{Code: contract.CodeOK, Set: set, Context: set.Clock, Acknowledged: 2, Required: 2}
	var h head
	h.result(&clientop.Request{Op: clientop.OpGet, Key: kvstore.NewKey("k")}, &r)
	h.time(HeaderTimestamp, 0)
	h.time(HeaderExpires, 1)
	if h.count != maxLines {
		t.Errorf("the largest head has %d headers; want %d", h.count, maxLines)
	}
}
