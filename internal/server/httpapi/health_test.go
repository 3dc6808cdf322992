package httpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// A load balancer does not choose a node to which no client can connect.
func TestHealthWithInvalidCertificate(t *testing.T) {
	for state, want := range map[nodestatus.TLS]int{{}: 200, {Invalid: "it has ended"}: 503, {Invalid: "it has ended", Optional: true}: 200} {
		s, w := newServer(&fake{status: telemetry.ClusterStatus{Serving: true}}), httptest.NewRecorder()
		s.TLS = func() nodestatus.TLS { return state }
		s.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/health", http.NoBody))
		if w.Code != want || strings.Contains(w.Body.String(), "a valid certificate: it has ended") != (want == 503) {
			t.Errorf("%+v: %d %s", state, w.Code, w.Body)
		}
	}
}

func TestStrandedNodeIsNotReady(t *testing.T) {
	for query, want := range map[string]int{"": 200, "?peers=1": 503, "?available=ordinary": 503} {
		s, w := newServer(&fake{status: telemetry.ClusterStatus{Serving: true, Reachable: 1, Stranded: "another cluster answers"}}), httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/health"+query, http.NoBody))
		if w.Code != want || strings.Contains(w.Body.String(), "another cluster answers") != (want == 503) {
			t.Errorf("%q: %d %s", query, w.Code, w.Body)
		}
	}
}
