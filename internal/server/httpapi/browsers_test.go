package httpapi

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

const (
	chrome  = "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36"
	firefox = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"
)

// send sends a request without a body to a server. headers has names and values.
func send(t *testing.T, s *checkedServer, method, url string, headers ...string) *httptest.ResponseRecorder {
	t.Helper()
	r, w := httptest.NewRequestWithContext(t.Context(), method, url, http.NoBody), httptest.NewRecorder()
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	s.ServeHTTP(w, r)
	return w
}

func TestProgramsUseAnyHost(t *testing.T) {
	s := newServer(&fake{result: found(siblings("v"))})
	for _, headers := range [][]string{
		nil,
		{"User-Agent", "curl/8.5.0"},
		{"User-Agent", "node", "Sec-Fetch-Mode", "cors", "Accept-Language", "*"},
		{"User-Agent", "Mozilla/5.0 (Windows NT 10.0; Microsoft Windows 10.0.22631; en-US) PowerShell/7.4.6"},
		{"User-Agent", "Mozilla/5.0 (compatible; a probe)"},
	} {
		if w := send(t, s, http.MethodPut, "http://balancer.example/v1/kv/k", headers...); w.Code != http.StatusNoContent || w.Header().Get("Vary") != "" {
			t.Errorf("%q: %d %v %s", headers, w.Code, w.Header(), w.Body)
		}
	}
}

// A page can hide that it is in a browser, except in a POST.
func TestAllClientsUseKnownHosts(t *testing.T) {
	s := newServer(&fake{result: found(siblings("v"))})
	s.Hosts, s.ChecksAllHosts = []string{"db.example"}, true
	for request, known := range map[string]bool{
		"GET 127.0.0.1:7171/v1/kv/k": true, "GET localhost/v1/kv/k": true, "GET db.example/v1/kv/k": true,
		"GET other.example/health": true, "POST other.example/rpc/gossip": true,
		"GET other.example/v1/kv/k": false, "PUT other.example/v1/kv/k": false, "GET other.example/v1/keys": false,
		"GET other.example/rpc/get": false,
	} {
		method, url, _ := strings.Cut(request, " ")
		w := send(t, s, method, "http://"+url, "User-Agent", "page")
		if refused := w.Code == http.StatusForbidden && strings.Contains(w.Body.String(), "allowed-hosts"); refused == known {
			t.Errorf("%s: %d %s", request, w.Code, w.Body)
		}
	}
}

func TestBrowsersUseKnownHosts(t *testing.T) {
	s := newServer(&fake{result: found(siblings("v"))})
	s.Hosts = []string{"DB.example", "*.nodes.example"}
	for host, known := range map[string]bool{
		"10.0.0.1:7171": true, "[::1]:7171": true, "[::1]": true, "localhost:7171": true, "n1.localhost": true,
		"db.example": true, "db.EXAMPLE.:7171": true, "n1.nodes.example:7171": true,
		"other.example": false, "a.db.example": false, "nodes.example": false, "badnodes.example": false,
		"localhost.other.example": false, "10.0.0.1.other.example": false,
	} {
		for _, header := range [][]string{{"User-Agent", chrome}, {"User-Agent", firefox}, {"Sec-Fetch-Site", "same-origin"}, {"Origin", "http://" + host}} {
			w := send(t, s, http.MethodGet, "http://"+host+"/v1/kv/k", header...)
			refused := w.Code == http.StatusForbidden && strings.Contains(w.Body.String(), "allowed-hosts")
			if known && w.Code != http.StatusOK || !known && !refused {
				t.Errorf("%s with %q: %d %s", host, header, w.Code, w.Body)
			}
		}
	}
}

func TestBrowsersThatUseAnyHost(t *testing.T) {
	s := newServer(&fake{result: found(siblings("v")), status: telemetry.ClusterStatus{Serving: true}})
	s.Origins = []string{shop}
	wantStatus(t, send(t, s, http.MethodGet, "http://other.example/health", "User-Agent", chrome), http.StatusOK)
	wantStatus(t, send(t, s, http.MethodPut, "http://other.example/v1/kv/k", "Origin", shop), http.StatusNoContent)

	overTLS := certs.WithState(t.Context(), tls.Server(nil, new(tls.Config)))
	r, w := httptest.NewRequestWithContext(overTLS, http.MethodGet, "https://other.example/v1/kv/k", http.NoBody), httptest.NewRecorder()
	r.Header.Set("User-Agent", chrome)
	s.ServeHTTP(w, r)
	wantStatus(t, w, http.StatusOK)
}

// No route runs a request that can change something for a page of another origin, also those of peers.
func TestForeignPagesChangeNothing(t *testing.T) {
	f := &fake{result: found(siblings("v"))}
	s := newServer(f)
	s.Origins = []string{shop}
	s.Others = map[string]http.Handler{"/rpc/put": http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("/rpc/put has run") })}
	check := func(origin, method, path string) {
		t.Helper()
		if w := send(t, s, method, "http://10.0.0.1:7171"+path, "Origin", origin); w.Code != http.StatusBadRequest ||
			!strings.Contains(w.Body.String(), "cors-origins") || f.asked != nil {
			t.Errorf("%s %s from %s: %d %s", method, path, origin, w.Code, w.Body)
		}
	}
	check(shop, http.MethodPost, "/rpc/put")
	for _, origin := range []string{"http://other.example", "http://10.0.0.1:8080", "null"} {
		check(origin, http.MethodPost, "/rpc/put")
		for pattern, methods := range s.routes {
			for _, m := range methods {
				if !isRead(m.name) {
					check(origin, m.name, pattern)
				}
			}
		}
	}
	wantStatus(t, send(t, s, http.MethodPut, "http://10.0.0.1:7171/v1/kv/k", "Origin", "http://10.0.0.1:7171"), http.StatusNoContent)
}
