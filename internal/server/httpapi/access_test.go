package httpapi

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

// Each method that a route allows needs something that package users knows.
func TestEachRouteHasItsNeed(t *testing.T) {
	s := withConsole(newServer(&fake{}), 0)
	for pattern := range s.routes {
		if strings.HasPrefix(pattern, peerPrefix+"/") {
			continue // for all of them together
		}
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), "BREW", pattern, http.NoBody))
		allowed := w.Header().Get("Allow")
		if w.Code != http.StatusMethodNotAllowed || allowed == "" {
			t.Errorf("%s answers an unknown method with %d and Allow: %s", pattern, w.Code, allowed)
		}
		for method := range strings.SplitSeq(allowed, ", ") {
			if _, _, ok := users.NeedOfHTTP(method, pattern); !ok {
				t.Errorf("package users does not say what %s %s needs", method, pattern)
			}
		}
	}
}

// guarded returns a server with the users ann, who may read and write cart/, op, who may do everything, and
// joe, who has no rights.
func guarded(t *testing.T, f *fake) *checkedServer {
	t.Helper()
	path := filepath.Join(t.TempDir(), "users.txt")
	hash, err := users.Hash("the secret")
	if err != nil {
		t.Fatal(err)
	}
	lines := "ann " + hash + " read=cart/ write=cart/\nop " + hash + " read write admin\njoe " + hash + "\ncert - read\n"
	lines += "cache " + hash + " read@0,2 write@2\n"
	if err := os.WriteFile(path, []byte(lines), 0o600); err != nil {
		t.Fatal(err)
	}
	guard, err := users.Open(path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(guard.Close)
	return newChecked(Options{
		Backend: f, Limits: testLimits, Users: guard, Logger: slog.New(slog.DiscardHandler),
		Others: map[string]http.Handler{"/metrics": noMetrics, "/rpc/put": http.NotFoundHandler()},
	})
}

func TestRightsOfRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fake{result: found(siblings("v"))}
		s := guarded(t, f)
		const free, anybody = 0, "ann op joe"
		for _, test := range []struct{ method, target, who string }{ // who may make the request; * without a name
			{"GET", "/v1/kv/cart/1", "ann op"},
			{"HEAD", "/v1/kv/cart%2F1", "ann op"},
			{"PUT", "/v1/kv/cart/1", "ann op"},
			{"DELETE", "/v1/kv/cart/1?overwrite", "ann op"},
			{"GET", "/v1/kv/user/1", "op"},
			{"PUT", "/v1/kv/car", "op"},
			{"DELETE", "/v1/kv/user/1?overwrite", "op"},
			{"GET", "/v1/counters/cart/1", "ann op"},
			{"POST", "/v1/sets/cart/1", "ann op"},
			{"DELETE", "/v1/maps/cart/1", "ann op"},
			{"GET", "/v1/maps/user/1", "op"},
			{"POST", "/v1/counters/user/1", "op"},
			{"GET", "/v1/ttl/cart/1", "ann op"},
			{"GET", "/v1/ttl/user/1", "op"},
			{"PUT", "/v1/ttl/user/1?ttl=1h", "op"},
			{"DELETE", "/v1/ttl/user/1", "op"},
			{"POST", "/v1/batch", anybody},
			{"GET", "/v1/guarded/cart/1?db=2", "ann op"},
			{"PUT", "/v1/guarded/cart/1", "ann op"},
			{"DELETE", "/v1/guarded/cart/1", "ann op"},
			{"HEAD", "/v1/guarded/user/1", "op"},
			{"PUT", "/v1/guarded/user/1", "op"},
			{"DELETE", "/v1/guarded/user/1", "op"},
			{"GET", "/v1/guarded?prefix=cart/", "ann op"},
			{"GET", "/v1/guarded?db=2", "op"},
			{"GET", "/v1/keys?prefix=cart/", "ann op"},
			{"GET", "/v1/keys?prefix=car", "op"},
			{"GET", "/v1/keys", "op"},
			{"GET", "/v1/explain/cart/1", "op"},
			{"GET", "/v1/backup?partition=1", "op"},
			{"POST", "/v1/backup?partition=1", "op"},
			{"POST", "/v1/restore", "op"},
			{"POST", "/v1/leave?node=n1", "op"},
			{"POST", "/v1/remove?node=n1", "op"},
			{"POST", "/v1/replace?node=n1&with=n2", "op"},
			{"POST", "/v1/layout?replicas=1", "op"},
			{"POST", "/v1/layout/fallbacks?limit=3", "op"},
			{"POST", "/v1/layout/cancel", "op"},
			{"POST", "/v1/layout/accept-loss", "op"},
			{"POST", "/v1/may-stop?node=n1", "op"},
			{"GET", "/v1/status", anybody},
			{"GET", "/v1/layout?own=true", anybody},
			{"GET", "/metrics", anybody},
			{"GET", "/health", "*"},
			{"POST", "/rpc/put", "*"},
			{"GET", "/rpc/v1/layout?own=true", "*"},
		} {
			for _, name := range []string{"", "ann", "op", "joe"} {
				r := httptest.NewRequestWithContext(t.Context(), test.method, test.target, http.NoBody)
				want := http.StatusForbidden
				if name == "" {
					want = http.StatusUnauthorized
				} else {
					r.Header.Set("Authorization", credentials.Credentials{Name: name, Secret: "the secret"}.Authorization())
				}
				if test.who == "*" || name != "" && strings.Contains(test.who, name) {
					want = free
				}
				w := httptest.NewRecorder()
				func() {
					defer func() { _ = recover() }() // the fake cannot change a cluster
					s.ServeHTTP(w, r)
				}()
				if refused := w.Code == http.StatusForbidden || w.Code == http.StatusUnauthorized; refused != (want != free) || refused && w.Code != want {
					t.Errorf("%s %s by %q: status %d, want %d: %s", test.method, test.target, name, w.Code, want, w.Body)
				}
			}
		}
	})
}

func TestRefusalsOfUsers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fake{result: found(siblings("v"))}
		s := guarded(t, f)
		ask := func(method, target string, header ...string) *httptest.ResponseRecorder {
			r := httptest.NewRequestWithContext(t.Context(), method, target, http.NoBody)
			for _, value := range header {
				r.Header.Add("Authorization", value)
			}
			w := httptest.NewRecorder()
			s.ServeHTTP(w, r)
			return w
		}
		w := ask("PUT", "/v1/kv/k")
		if got := w.Header().Values("WWW-Authenticate"); w.Code != http.StatusUnauthorized || len(got) != 2 || !strings.HasPrefix(got[0], "Basic ") {
			t.Errorf("without a name: %d, %q", w.Code, got)
		}
		if !strings.Contains(w.Body.String(), `"code":"unauthenticated"`) || !strings.Contains(w.Body.String(), `"outcome":"not_written"`) {
			t.Errorf("without a name: %s", w.Body)
		}
		w = ask("GET", "/v1/kv/user/%1b%22", "Bearer ann:the secret")
		if want := `"message":"the user ann needs the right read for user/%1B\", and has read=cart/ write=cart/"`; !strings.Contains(w.Body.String(), want) {
			t.Errorf("without a right: %s; want %s", w.Body, want)
		}
		for what, c := range map[string]struct {
			method, target string
			header         []string
			status         int
		}{
			"a wrong secret":     {"GET", "/v1/kv/cart/1", []string{"Bearer ann:another"}, 401},
			"two headers":        {"GET", "/v1/kv/cart/1", []string{"Bearer ann:another", "Bearer ann:the secret"}, 401},
			"two prefixes":       {"GET", "/v1/keys?prefix=cart/&prefix=", []string{"Bearer ann:the secret"}, 400},
			"an empty key":       {"GET", "/v1/kv/", []string{"Bearer ann:the secret"}, 400},
			"an unknown path":    {"GET", "/v1/nothing", nil, 404},
			"an unknown method":  {"POST", "/v1/kv/cart/1", nil, 405},
			"a path with a trap": {"GET", "/v1/kv/cart/../user/1", []string{"Bearer ann:the secret"}, 200}, // it is one key
		} {
			if w := ask(c.method, c.target, c.header...); w.Code != c.status {
				t.Errorf("%s: status %d, want %d: %s", what, w.Code, c.status, w.Body)
			}
		}
		if f.asked.Key.String() != "cart/../user/1" {
			t.Errorf("the backend was asked for %s", f.asked.Key)
		}
	})
}

func TestTransfersWithRightsForPrefix(t *testing.T) {
	s := guarded(t, &fake{result: found(siblings("v")), status: dividedStatus(t)})
	const restore = "POST /v1/restore?dry_run"
	for _, tt := range []struct {
		request, prefix, key string
		database             kvstore.Database
		want                 int
	}{
		{restore, "cart%2F", "cart/1", 0, http.StatusOK},
		{restore, "cart/", "user/1", 0, http.StatusBadRequest},
		{restore, "cart/%", "cart/1", 0, http.StatusBadRequest},
		{restore, "car", "cart/1", 0, http.StatusForbidden},
		{restore, "cart/", "cart/1", 1, http.StatusForbidden}, // with a version of another cluster
		{restore + "&above=7", "cart/", "cart/1", 0, http.StatusForbidden},
		{"GET /v1/backup?partition=1", "user/", "cart/1", 0, http.StatusForbidden},
		{"POST /v1/backup?partition=1", "cart/", "cart/1", 0, http.StatusForbidden},
	} {
		record := backup.Record{Key: kvstore.NewKey(tt.key), Database: tt.database, Digest: 7, Values: []backup.Value{{Data: []byte("v")}}}
		method, target, _ := strings.Cut(tt.request, " ")
		body := s.codec.AppendBlock(nil, &backup.Block{Records: []backup.Record{record}})
		r := httptest.NewRequestWithContext(t.Context(), method, target, bytes.NewReader(body))
		r.SetBasicAuth("ann", "the secret")
		r.Header.Set(backup.PrefixHeader, tt.prefix)
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		if w.Code != tt.want {
			t.Errorf("%+v: status %d: %s", tt, w.Code, w.Body)
		}
	}
}
