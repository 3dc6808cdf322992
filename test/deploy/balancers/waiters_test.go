package balancers

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"
)

// serveWaiter begins an answer that never ends.
func serveWaiter(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Accel-Buffering", "no")
	_, _ = io.WriteString(w, "{}\n")
	_ = http.NewResponseController(w).Flush()
	<-r.Context().Done()
}

// TestWaitersLeaveConnections checks that watches and waiting reads have a limit of their own, which is 5 in tests.
func TestWaitersLeaveConnections(t *testing.T) {
	forEach(t, func(t *testing.T, start starter) {
		b := start(t, startFaulty(t).addrs)
		paths := []string{"/v1/watch/inbox", "/v1/guarded/lock?db=1&wait=1m"}
		for range 7 { // waits that have ended do not count
			if status, _, err := b.do(t.Context(), http.MethodGet, "/v1/kv/k?wait=1s", ""); status != http.StatusOK {
				t.Fatalf("a wait gets %d, %v", status, err)
			}
		}
		b.servers(t.Context()) // meanwhile the load balancer finishes the last one
		for i := range 7 {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost"+paths[i%2], http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			a, err := b.client.Do(r) //nolint:bodyclose // the end of the test's context closes it
			if err != nil {
				t.Fatal(err)
			}
			if refused := a.StatusCode == http.StatusServiceUnavailable; refused != (i >= 5) {
				t.Errorf("waiter %d gets %s", i+1, a.Status)
			}
		}
		if status, _, err := b.do(t.Context(), http.MethodPut, "/v1/kv/k", "v"); status != http.StatusOK {
			t.Errorf("a put gets %d, %v", status, err)
		}
	})
}

// watch returns a connection to a socket of the load balancer, on which a watch has begun.
func (b *balancer) watch(t *testing.T, socket string) net.Conn {
	t.Helper()
	conn, err := b.dial(t.Context(), socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	// The deadline comes before the load balancers' own timeouts for idle connections.
	deadlineErr := conn.SetDeadline(time.Now().Add(time.Minute))
	_, writeErr := io.WriteString(conn, "GET /v1/watch/inbox HTTP/1.1\r\nHost: localhost\r\n\r\n")
	status, readErr := bufio.NewReader(conn).ReadString('\n')
	if err := errors.Join(deadlineErr, writeErr, readErr); err != nil || !strings.Contains(status, "200") {
		t.Fatalf("the watch gets %q, %v", status, err)
	}
	return conn
}

func awaitClosed(t *testing.T, conn net.Conn) {
	t.Helper()
	if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal("the connection stays open")
	}
}
