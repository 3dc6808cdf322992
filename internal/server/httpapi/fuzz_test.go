package httpapi

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// FuzzKey checks that a key survives percent-encoding in a path, and that no path gives an
// invalid key.
func FuzzKey(f *testing.F) {
	f.Fuzz(func(t *testing.T, s string) {
		key, err := parseKey(keyPrefix + url.PathEscape(s))
		if (err == nil) != (len(s) > 0 && len(s) <= id.MaxKeyBytes) {
			t.Fatalf("the key %q: %v", s, err)
		}
		if err == nil && !bytes.Equal(key.Bytes(), []byte(s)) {
			t.Fatalf("the key %q came out as %q", s, key)
		}
		if key, err := parseKey(keyPrefix + s); err == nil && (key.Len() == 0 || key.Len() > id.MaxKeyBytes) {
			t.Fatalf("the path %q made the key %q", s, key)
		}
	})
}

// FuzzQuery checks that a query is refused or has only allowed values.
func FuzzQuery(f *testing.F) {
	f.Fuzz(func(t *testing.T, query string) {
		p, err := newServer(nil).parseQuery(&http.Request{URL: &url.URL{RawQuery: query}}, false)
		if err != nil {
			return
		}
		q := clientop.Request{Op: clientop.OpPut, Key: kvstore.NewKey("k"), Options: p.options}
		if err := testLimits.Check(&q); err != nil {
			t.Fatalf("the query %q was accepted: %v", query, err)
		}
		if err := rules.CheckTimeout(p.timeout); err != nil && p.timeout != 0 {
			t.Fatalf("the query %q was accepted: %v", query, err)
		}
	})
}

// FuzzRequest checks that any request gets a response with a known status, and that the
// backend gets only valid requests.
func FuzzRequest(f *testing.F) {
	f.Fuzz(func(t *testing.T, method uint8, path, query, context, idempotency string, body []byte) {
		b := &fake{result: found(siblings("v"))}
		r := httptest.NewRequestWithContext(t.Context(), "GET", "/", bytes.NewReader(body))
		r.Method = []string{"GET", "PUT", "DELETE", "HEAD", "POST"}[method%5]
		r.URL = &url.URL{Path: path, RawQuery: query}
		r.Header = http.Header{HeaderContext: {context}, HeaderIdempotencyKey: {idempotency}}
		w := httptest.NewRecorder()
		newServer(b).ServeHTTP(w, r)
		switch w.Code {
		case 200, 204, 400, 404, 405, 409, 413, 503:
		default:
			t.Fatalf("status %d", w.Code)
		}
		if b.asked == nil {
			return
		}
		if err := testLimits.Check(b.asked); err != nil {
			t.Fatalf("the backend got an invalid request: %v", err)
		}
	})
}

func TestCorpora(t *testing.T) {
	for _, fuzzer := range []string{"FuzzKey", "FuzzQuery", "FuzzRequest"} {
		seeds, err := os.ReadDir(filepath.Join("testdata", "fuzz", fuzzer))
		if err != nil || len(seeds) == 0 {
			t.Errorf("%s has no corpus: %v", fuzzer, err)
		}
		for _, seed := range seeds {
			data, err := os.ReadFile(filepath.Join("testdata", "fuzz", fuzzer, seed.Name()))
			if err != nil || !strings.HasPrefix(string(data), "go test fuzz v1\n") {
				t.Errorf("%s/%s is not a seed: %v", fuzzer, seed.Name(), err)
			}
		}
	}
}
