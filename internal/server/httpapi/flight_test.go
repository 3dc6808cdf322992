package httpapi

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// blocking is a backend whose requests wait until release is closed.
type blocking struct {
	fake
	release chan struct{}
}

func (b *blocking) Do(ctx context.Context, q *clientop.Request, timeout time.Duration) clientop.Result {
	<-b.release
	return b.fake.Do(ctx, q, timeout)
}

// Stop waits for running requests and refuses new ones. Meanwhile the server still handles
// messages of other nodes, which the running requests may need.
func TestStopServesNodesWhileClientsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &blocking{release: make(chan struct{})}
		b.result = clientop.Result{Code: contract.CodeNotFound}
		s := newChecked(Options{
			Backend: b, Limits: testLimits, Logger: slog.New(slog.DiscardHandler),
			Others: map[string]http.Handler{"/rpc/x": http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusAccepted) })},
		})
		ask := func(method, path string) *httptest.ResponseRecorder {
			w := httptest.NewRecorder()
			s.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader("v")))
			return w
		}
		first, stopped := make(chan *httptest.ResponseRecorder, 1), make(chan error, 1)
		go func() { first <- ask(http.MethodGet, "/v1/kv/k") }()
		synctest.Wait()
		go func() { stopped <- s.Stop(t.Context()) }()
		synctest.Wait()
		refused := ask(http.MethodPut, "/v1/kv/k")
		wantStatus(t, refused, http.StatusServiceUnavailable)
		for _, want := range []string{`"code":"stopped"`, `"outcome":"not_written"`} {
			if !strings.Contains(refused.Body.String(), want) {
				t.Errorf("the response to a request after Stop is %s, without %s", refused.Body, want)
			}
		}
		wantStatus(t, ask(http.MethodPost, "/rpc/x"), http.StatusAccepted)
		if len(first)+len(stopped) > 0 {
			t.Error("Stop does not wait for a running request, or cancels it")
		}
		close(b.release)
		wantStatus(t, <-first, http.StatusNotFound)
		if err := <-stopped; err != nil {
			t.Error(err)
		}
	})
}

// Stop returns when its context ends, and may be called again.
func TestStopTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &blocking{release: make(chan struct{})}
		s := newServer(b)
		go s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/v1/kv/k", http.NoBody))
		synctest.Wait()
		for range 2 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if err := s.Stop(ctx); err != nil {
				t.Error(err) // there is no listener, so nothing stays open
			}
			cancel()
		}
		close(b.release)
	})
}

// ConnContext is called once for each connection.
func TestConnContext(t *testing.T) {
	type key struct{}
	seen := make(chan any, 10)
	s := newChecked(Options{
		Backend: &fake{}, Limits: testLimits, Logger: slog.New(slog.DiscardHandler),
		Others: map[string]http.Handler{"/rpc/x": http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			seen <- r.Context().Value(key{})
		})},
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, key{}, c.RemoteAddr().String())
		},
	})
	server := httptest.NewUnstartedServer(nil)
	server.Config = s.http
	server.Start()
	defer server.Close()
	for range 2 {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL+"/rpc/x", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		res, err := server.Client().Do(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = res.Body.Close()
	}
	if first, second := <-seen, <-seen; first == nil || first != second {
		t.Errorf("the requests of one connection see %v and %v", first, second)
	}
}
