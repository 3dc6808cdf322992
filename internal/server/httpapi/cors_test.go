package httpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

const shop = "https://shop.example"

// fromPage sends a request of a page with this origin to the host example.com.
func fromPage(t *testing.T, s *checkedServer, origin, method, target string, headers ...string) *httptest.ResponseRecorder {
	t.Helper()
	return send(t, s, method, target, append(headers, "Origin", origin)...)
}

// A preflight needs no user, and only the origins of the setting pass it.
func TestPreflight(t *testing.T) {
	s := guarded(t, &fake{})
	ask := func(origin, path string) *httptest.ResponseRecorder {
		return fromPage(t, s, origin, http.MethodOptions, path, "Access-Control-Request-Method", "PUT")
	}
	wantStatus(t, ask(shop, "/v1/kv/k"), http.StatusForbidden)
	s.Origins = []string{shop}
	w := ask(shop, "/v1/kv/k")
	wantStatus(t, w, http.StatusNoContent)
	for name, want := range map[string]string{"Origin": shop, "Methods": "PUT", "Headers": HeaderContext} {
		if got := w.Header().Get("Access-Control-Allow-" + name); !strings.Contains(got, want) {
			t.Errorf("Access-Control-Allow-%s is %q; want %s in it", name, got, want)
		}
	}
	for origin, path := range map[string]string{shop + ".org": "/v1/kv/k", "http://shop.example": "/v1/kv/k", "null": "/v1/kv/k", shop: "/rpc/envelopes"} {
		if w := ask(origin, path); w.Code != http.StatusForbidden || w.Header().Get("Access-Control-Allow-Origin") != "" {
			t.Errorf("%s asks for %s: %d %v", origin, path, w.Code, w.Header())
		}
	}
	// The request itself needs a user, and the page can read the error.
	if w := fromPage(t, s, shop, http.MethodGet, "/v1/kv/k"); w.Code != http.StatusUnauthorized || w.Header().Get("Access-Control-Allow-Origin") != shop {
		t.Errorf("without a user: %d %v", w.Code, w.Header())
	}
}

// A page can read all headers of the database, if its origin is allowed.
func TestPagesReadHeaders(t *testing.T) {
	s := newServer(&fake{result: found(siblings("v"))})
	s.Origins = []string{shop}
	w := fromPage(t, s, shop, http.MethodGet, "/v1/kv/k")
	wantStatus(t, w, http.StatusOK)
	for name := range w.Header() {
		if strings.HasPrefix(name, "Dynamo-") && !strings.Contains(w.Header().Get("Access-Control-Expose-Headers"), name) {
			t.Errorf("the page cannot read %s", name)
		}
	}
	if h := fromPage(t, s, "https://other.example", http.MethodGet, "/v1/kv/k").Header(); h.Get("Access-Control-Allow-Origin") != "" {
		t.Errorf("another origin gets %v", h)
	}
}

// A browser sends some POSTs without a preflight. Only pages of allowed origins change keys, and none the cluster.
func TestPostsOfPages(t *testing.T) {
	for _, c := range []struct {
		origin, path string
		executed     bool
	}{
		{shop, "/v1/counters/k", true}, {"https://other.example", "/v1/counters/k", false}, {shop, "/v1/leave", false}, {shop, "/v1/restore", false},
	} {
		f := &fake{result: clientop.Result{Code: contract.CodeQuorum}}
		s := newServer(f)
		s.Origins = []string{shop}
		w := fromPage(t, s, c.origin, http.MethodPost, c.path)
		if (f.asked != nil) != c.executed || strings.Contains(w.Body.String(), "web pages must not") == c.executed {
			t.Errorf("%s to %s: %d %s", c.origin, c.path, w.Code, w.Body)
		}
	}
}
