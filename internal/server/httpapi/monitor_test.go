package httpapi

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

// A process that has stopped working is answered with 503 and the reason, after at most two seconds.
func TestLive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			working func(context.Context) error
			status  int
			body    string
		}{
			{func(context.Context) error { return nil }, http.StatusOK, `{"status":"working","node":"n1"}`},
			{
				func(context.Context) error { return errors.New("the node has failed") },
				http.StatusServiceUnavailable, `{"status":"stuck","node":"n1","reason":"the node has failed"}`,
			},
			{
				func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
				http.StatusServiceUnavailable, `{"status":"stuck","node":"n1","reason":"context deadline exceeded"}`,
			},
		} {
			w, began := httptest.NewRecorder(), time.Now()
			checker.Handler(Live("n1", c.working)).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/live", http.NoBody))
			if w.Code != c.status || w.Body.String() != c.body+"\n" || time.Since(began) > 2*time.Second {
				t.Errorf("after %v: %d %s; want %d %s", time.Since(began), w.Code, w.Body, c.status, c.body)
			}
		}
	})
}
