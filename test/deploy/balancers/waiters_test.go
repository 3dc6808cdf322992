package balancers

import (
	"io"
	"net/http"
	"testing"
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
