package balancers

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// faulty is three servers that fail in ways that a real node cannot be made to at a chosen moment.
type faulty struct {
	addrs   []string
	servers []*httptest.Server
	// received counts the requests for keys. The first one for the key "crash" gets no answer.
	received  atomic.Int64
	unhealthy atomic.Bool  // the first server answers /health with 503
	noQuorum  atomic.Bool  // all servers do so if the check has the parameter available
	minority  atomic.Int64 // so many servers, from the first on, answer with 404 if the check has the parameter majority
}

func startFaulty(t *testing.T) *faulty {
	t.Helper()
	f := &faulty{}
	for i := range 3 {
		routes := http.NewServeMux()
		routes.HandleFunc("/health", func(w http.ResponseWriter, r *http.Request) {
			if i == 0 && f.unhealthy.Load() || f.noQuorum.Load() && r.URL.Query().Has("available") {
				w.WriteHeader(http.StatusServiceUnavailable)
			} else if int64(i) < f.minority.Load() && r.URL.Query().Has("majority") {
				w.WriteHeader(http.StatusNotFound)
			}
		})
		routes.HandleFunc("/live", func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintf(w, `{"node":"n%d"}`, i+1) })
		routes.HandleFunc("/v1/kv/{key}", f.serveKey)
		routes.HandleFunc("/v1/watch/", serveWaiter)
		routes.HandleFunc("/v1/guarded/", serveWaiter)
		server := httptest.NewServer(routes)
		t.Cleanup(server.Close)
		f.addrs, f.servers = append(f.addrs, server.Listener.Addr().String()), append(f.servers, server)
	}
	return f
}

func (f *faulty) serveKey(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // the test compares what has arrived
	first := f.received.Add(1) == 1
	switch key := r.PathValue("key"); {
	case key == "crash" && first:
		panic(http.ErrAbortHandler) // closes the connection
	case key == "timeout":
		http.Error(w, "outcome unknown", http.StatusGatewayTimeout)
	default:
		_, _ = fmt.Fprintf(w, "%s %s %s", r.Method, r.RequestURI, body)
	}
}

// TestRepeats checks that a read is repeated if a node fails before its answer, and that a write is not.
func TestRepeats(t *testing.T) {
	forEach(t, func(t *testing.T, start starter) {
		for method, want := range map[string]int64{http.MethodGet: 2, http.MethodPut: 1, http.MethodDelete: 1, http.MethodPost: 1} {
			for _, used := range []bool{false, true} {
				f := startFaulty(t)
				b := start(t, f.addrs)
				if used { // the load balancer then has idle connections to the nodes
					b.servers(t.Context())
				}
				status, _, err := b.do(t.Context(), method, "/v1/kv/crash", "")
				if got := f.received.Load(); got != want || (status == http.StatusOK) != (want == 2) {
					t.Errorf("%s, with used connections %v: the nodes got it %d times, and the client %d, %v; want %d times", method, used, got, status, err, want)
				}
			}
		}
	})
}

// TestErrorsPass checks that the client gets the error of a node, and that its write is not repeated.
func TestErrorsPass(t *testing.T) {
	forEach(t, func(t *testing.T, start starter) {
		f := startFaulty(t)
		status, answer, err := start(t, f.addrs).do(t.Context(), http.MethodPut, "/v1/kv/timeout", "v")
		if n := f.received.Load(); status != http.StatusGatewayTimeout || answer != "outcome unknown\n" || n != 1 {
			t.Errorf("the client got %d %q, %v, and the nodes %d requests", status, answer, err, n)
		}
	})
}

// TestRefusedWrite checks that a write goes to another node unchanged if the first one refuses the connection.
func TestRefusedWrite(t *testing.T) {
	forEach(t, func(t *testing.T, start starter) {
		f := startFaulty(t)
		b := start(t, f.addrs)
		f.servers[1].Close()
		const path = "/v1/kv/a%2F%2Fb%2F..%2Fc?overwrite"
		for range rounds {
			if status, answer, err := b.do(t.Context(), http.MethodPut, path, "v"); answer != "PUT "+path+" v" {
				t.Fatalf("the client got %d %q, %v", status, answer, err)
			}
		}
		if n := f.received.Load(); n != rounds {
			t.Errorf("the nodes got %d writes; want %d", n, rounds)
		}
	})
}

// TestHealthCheck checks that HAProxy skips a node that listens but does not serve. nginx cannot do this.
func TestHealthCheck(t *testing.T) {
	t.Parallel()
	f := startFaulty(t)
	f.unhealthy.Store(true)
	b := startHAProxy(t, f.addrs)
	eventually.Reaches(t, "only n2 and n3 to get requests", func() map[string]bool { return b.servers(t.Context()) },
		func(names map[string]bool) bool { return maps.Equal(names, map[string]bool{"n2": true, "n3": true}) })
}
