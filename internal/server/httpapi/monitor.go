package httpapi

import (
	"context"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
)

const (
	// stepTimeout limits the time that /live waits for the event loops. It is short enough for
	// the timeouts of probes, and much longer than the steps of an overloaded node.
	stepTimeout = 2 * time.Second
	// scrapeTimeout limits the time for an answer on the address for monitoring.
	scrapeTimeout = time.Minute
	// maxMonitorHeader limits the header of a request on this address, in bytes. Probes and
	// scrapers send a few hundred.
	maxMonitorHeader = 16 << 10
)

// liveJSON is the body of /live.
type liveJSON struct {
	Status string `json:"status"` // working or stuck
	Node   string `json:"node"`
	Reason string `json:"reason,omitempty"`
}

// Live returns the handler of /live. It answers with 200 while working returns nil. An
// orchestrator restarts the process if it does not, so working must not depend on other nodes:
// otherwise a network failure would stop the whole cluster.
func Live(node string, working func(context.Context) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isRead(r.Method) {
			refuse(w, notAllowed(w, r, http.MethodGet, http.MethodHead))
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), stepTimeout)
		defer cancel()
		if err := working(ctx); err != nil {
			respond(w, http.StatusServiceUnavailable, liveJSON{Status: "stuck", Node: node, Reason: err.Error()})
			return
		}
		respond(w, http.StatusOK, liveJSON{Status: "working", Node: node})
	})
}

// Opening returns the handler of /health for a node that is opening its storage, and has no Server
// yet.
func Opening(node string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", retryAfter)
		respond(w, http.StatusServiceUnavailable, healthJSON{Status: "waiting", Node: node, WaitsFor: "its storage to open"})
	})
}

// NewMonitor returns a server for an address that has only these paths. It is for probes and
// scrapers, which send small requests without a body.
func NewMonitor(routes map[string]http.Handler, idle time.Duration, logger *slog.Logger) *http.Server {
	paths := strings.Join(slices.Sorted(maps.Keys(routes)), ", ")
	return &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header()[HeaderRequestID] = requestID(r.Header)
			w.Header().Set("Cache-Control", "no-store")
			if route, ok := routes[r.URL.EscapedPath()]; ok {
				route.ServeHTTP(w, r)
				return
			}
			refuse(w, failure{status: http.StatusNotFound, Code: codeNoSuchPath, Message: "unknown path; this address has only " + paths})
		}),
		ReadTimeout:    headerTimeout,
		WriteTimeout:   scrapeTimeout,
		IdleTimeout:    idle,
		MaxHeaderBytes: maxMonitorHeader,
		ErrorLog:       slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
	}
}

// refuse sends an error response.
func refuse(w http.ResponseWriter, f failure) {
	f.RequestID = w.Header().Get(HeaderRequestID)
	respond(w, f.status, failureJSON{f})
}

// respond sends v as JSON.
func respond(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(encode(v)) // a client that has gone needs no answer
}
