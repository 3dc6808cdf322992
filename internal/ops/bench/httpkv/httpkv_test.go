package httpkv

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// request is a request that a node has received.
type request struct{ method, uri, context, body string }

// node is a fake node. It stores all requests.
type node struct {
	*httptest.Server
	mu       sync.Mutex
	requests []request
}

func startNode(t *testing.T, answer http.HandlerFunc) *node {
	t.Helper()
	n := &node{}
	n.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		n.mu.Lock()
		n.requests = append(n.requests, request{r.Method, r.RequestURI, r.Header.Get(contextHeader), string(body)})
		n.mu.Unlock()
		answer(w, r)
	}))
	t.Cleanup(n.Close)
	return n
}

func (n *node) addr() string { return n.Listener.Addr().String() }

// count returns the number of requests.
func (n *node) count() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.requests)
}

func (n *node) last(t *testing.T) request {
	t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.requests) == 0 {
		t.Fatal("there was no request")
	}
	return n.requests[len(n.requests)-1]
}

func open(t *testing.T, addrs ...string) *DB {
	t.Helper()
	db := New(addrs, 2, time.Second, credentials.Credentials{})
	t.Cleanup(db.Close)
	return db
}

func TestRequests(t *testing.T) {
	n := startNode(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set(contextHeader, "seen") })
	db := open(t, n.addr())
	if err := db.Put(t.Context(), "a key/?", []byte("value")); err != nil {
		t.Fatal(err)
	}
	if got, want := n.last(t), (request{"PUT", "/v1/kv/a%20key%2F%3F?timeout=1s&overwrite", "", "value"}); got != want {
		t.Errorf("the request of a put is %+v, want %+v", got, want)
	}
	if err := db.Get(t.Context(), "k"); err != nil {
		t.Fatal(err)
	}
	if got, want := n.last(t), (request{"GET", "/v1/kv/k?timeout=1s", "", ""}); got != want {
		t.Errorf("the request of a get is %+v, want %+v", got, want)
	}
	if err := db.Modify(t.Context(), "k", []byte("new")); err != nil {
		t.Fatal(err)
	}
	if got, want := n.last(t), (request{"PUT", "/v1/kv/k?timeout=1s", "seen", "new"}); got != want {
		t.Errorf("the last request of a modify is %+v, want %+v", got, want)
	}
}

func kindOf(t *testing.T, err error) string {
	t.Helper()
	f, ok := errors.AsType[*bench.Failure](err)
	if !ok {
		t.Fatalf("%v is not a bench.Failure", err)
	}
	return f.Kind
}

func TestAnswers(t *testing.T) {
	for _, test := range []struct {
		status     int
		body, kind string
	}{
		{http.StatusMultipleChoices, `{"siblings":[]}`, ""},
		{http.StatusNoContent, "", ""},
		{http.StatusNotFound, `{"error":{"code":"not_found","message":"the key is not found"}}`, "not found"},
		{http.StatusServiceUnavailable, `{"error":{"code":"quorum","message":"1 of 2"}}`, "quorum"},
		{http.StatusGatewayTimeout, `{"error":{"code":"timeout","message":"late"}}`, "timeout"},
		{http.StatusNotFound, `<html>`, kindProtocol},
		{http.StatusBadGateway, `{}`, kindProtocol},
	} {
		n := startNode(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(test.status)
			_, _ = io.WriteString(w, test.body)
		})
		switch err := open(t, n.addr()).Get(t.Context(), "k"); {
		case test.kind == "":
			if err != nil {
				t.Errorf("%d: %v", test.status, err)
			}
		case test.kind == "not found":
			if !errors.Is(err, bench.ErrNotFound) {
				t.Errorf("%d: %v", test.status, err)
			}
		case kindOf(t, err) != test.kind:
			t.Errorf("%d %s: %v", test.status, test.body, err)
		}
	}
}

// TestModifyOfMissingKey checks that Modify writes a missing key, with the context of its
// tombstone.
func TestModifyOfMissingKey(t *testing.T) {
	n := startNode(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			w.Header().Set(contextHeader, "deleted")
			w.WriteHeader(http.StatusNotFound)
			_, _ = io.WriteString(w, `{"error":{"code":"not_found"}}`)
		}
	})
	if err := open(t, n.addr()).Modify(t.Context(), "k", []byte("v")); err != nil {
		t.Fatal(err)
	}
	if got := n.last(t); got.method != "PUT" || got.context != "deleted" {
		t.Errorf("the last request is %+v", got)
	}
}

// TestNextNode checks that a request goes to the next node if a connection is refused or
// lost.
func TestNextNode(t *testing.T) {
	gone := httptest.NewServer(http.NotFoundHandler())
	goneAddr := gone.Listener.Addr().String()
	gone.Close()
	breaks := startNode(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	good := startNode(t, func(http.ResponseWriter, *http.Request) {})
	db := open(t, goneAddr, breaks.addr(), good.addr())
	for i := range 3 {
		if err := db.Put(t.Context(), "k", nil); err != nil {
			t.Errorf("put %d: %v", i, err)
		}
	}
	if good.count() != 3 || breaks.count() == 0 {
		t.Errorf("%d requests at the good node, %d at the one that closes connections", good.count(), breaks.count())
	}
	if err := open(t, goneAddr).Get(t.Context(), "k"); kindOf(t, err) != bench.KindUnreachable {
		t.Errorf("no node: %v", err)
	}
	if err := open(t, breaks.addr()).Get(t.Context(), "k"); kindOf(t, err) != bench.KindConnection {
		t.Errorf("a broken connection: %v", err)
	}
}

func TestDeadline(t *testing.T) {
	n := startNode(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if err := open(t, n.addr()).Get(ctx, "k"); kindOf(t, err) != bench.KindTimeout {
		t.Errorf("no answer: %v", err)
	}
	if err := open(t, "not an address").Get(t.Context(), "k"); err == nil || !strings.Contains(err.Error(), "not an address") {
		t.Errorf("an invalid address: %v", err)
	}
}
