package httpjson

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
)

// sendersKey is the context key for the nodes that a request can be from.
type sendersKey struct{}

// SendersOf returns the nodes that a request can be from. nil means any.
func SendersOf(ctx context.Context) certs.Nodes {
	senders, _ := ctx.Value(sendersKey{}).(certs.Nodes)
	return senders
}

// Guard returns handlers that refuse connections which nodes may not use. The TLS state of a connection
// must be in the context of its requests; see certs.WithState.
func Guard(rule certs.Rule, routes map[string]http.Handler, logger *slog.Logger) map[string]http.Handler {
	if rule.AllowsAll() {
		return routes
	}
	var refused transport.LogLimiter // limits the log lines
	fail := FailAs(func(message string) any {
		return struct {
			Error string `json:"error"`
		}{message}
	}, logger)
	guarded := make(map[string]http.Handler, len(routes))
	for path, next := range routes {
		guarded[path] = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			senders, err := rule.Nodes(certs.State(r.Context()))
			if err != nil {
				if refused.Due() {
					logger.Warn("request for nodes refused", "path", path, "from", r.RemoteAddr, "error", err)
				}
				fail(w, http.StatusForbidden, "only nodes may use this path: "+err.Error())
				return
			}
			next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), sendersKey{}, senders)))
		})
	}
	return guarded
}
