package httpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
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

func TestHealthWithoutMajority(t *testing.T) {
	for _, test := range []struct {
		members, query string // see coretest.Status
		meaning        decision.Meaning
		want           int
	}{
		{"aaadd", "?majority=true", decision.Guarded, 200},
		{"aaddd", "?majority=true", decision.Guarded, 404},
		{"aaa ddd", "?majority=true", 2, 404},
		{"aaddd", "?majority=true", decision.Ordinary, 200},
		{"aaddd", "?majority=true&peers=3", decision.Guarded, 503},
		{"aaddd", "", decision.Guarded, 200},
	} {
		st := coretest.Status(t, strings.Fields(test.members)...)
		st.Database0.Meaning = test.meaning
		w := httptest.NewRecorder()
		newServer(&fake{status: *st}).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/health"+test.query, http.NoBody))
		if w.Code != test.want {
			t.Errorf("%+v: %d %s", test, w.Code, w.Body)
		}
	}
}
