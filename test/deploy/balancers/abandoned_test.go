package balancers

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

// TestNodeLearnsThatClientHasGone checks that a load balancer closes its connection to a node when the client of a write gives up.
// A node that was paused would otherwise execute the write after later ones.
func TestNodeLearnsThatClientHasGone(t *testing.T) {
	// This is far below the timeouts after which a load balancer gives up by itself.
	const closeTime = 30 * time.Second
	forEach(t, func(t *testing.T, start starter) {
		arrived, wasClosed := make(chan struct{}), make(chan bool, 1)
		routes := http.NewServeMux()
		routes.HandleFunc("/health", func(http.ResponseWriter, *http.Request) {})
		routes.HandleFunc("/v1/kv/k", func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.ReadAll(r.Body) // the server then watches the connection
			arrived <- struct{}{}
			select {
			case <-r.Context().Done():
				wasClosed <- true
			case <-time.After(closeTime):
				wasClosed <- false
			}
		})
		node := httptest.NewServer(routes)
		t.Cleanup(node.Close)
		addr := node.Listener.Addr().String()
		b := start(t, []string{addr, addr, addr})
		for _, socket := range []string{"http", "tcp"} {
			conn, err := b.dial(t.Context(), socket)
			if err == nil {
				_, err = io.WriteString(conn, "PUT /v1/kv/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nv")
			}
			if err != nil {
				t.Fatal(err)
			}
			<-arrived
			_ = conn.Close()
			if !<-wasClosed {
				t.Errorf("%s: the connection to the node stays open", socket)
			}
		}
	})
}
