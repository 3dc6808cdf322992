package server

import (
	"net/http"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/rules"
)

const (
	corsMethods = "GET, HEAD, PUT, POST, DELETE"
	// corsRequestHeaders are those that a page may send, and corsResponseHeaders those that it may read.
	corsRequestHeaders = "Authorization, Content-Type, Traceparent, Tracestate, " +
		HeaderContext + ", " + HeaderSeen + ", " + HeaderIdempotencyKey + ", " + HeaderRequestID
	corsResponseHeaders = "Allow, Retry-After, " + HeaderContext + ", " + HeaderAcknowledged + ", " + HeaderRequired + ", " +
		HeaderQuorum + ", " + HeaderTimestamp + ", " + HeaderExpires + ", " + HeaderRequestID
	// corsMaxAge is the time for which a browser remembers a preflight, in seconds. An origin that was removed can
	// write for so long.
	corsMaxAge = "600"
)

// admitPage handles a request of a page in a browser, which has an Origin. It reports whether the request goes on.
// Otherwise it has answered. A preflight has no credentials, so this must come before the check of the user.
func (s *Server) admitPage(w http.ResponseWriter, r *http.Request, origin string) bool {
	preflight := r.Method == http.MethodOptions && r.Header.Get("Access-Control-Request-Method") != ""
	h := w.Header()
	h.Set("Vary", "Origin")
	if !s.allowsOrigin(r) || strings.HasPrefix(r.URL.Path, peerPrefix+"/") {
		if !preflight {
			return true // the browser shows the answer only to a page of the node's own origin
		}
		s.fail(w, r, refusal(core.OpPut, &rules.Refused{
			Code: core.CodeForbidden, Message: "pages of this origin may not make this request; the setting cors-origins names those that may use the API",
		}))
		return false
	}
	h.Set("Access-Control-Allow-Origin", origin)
	if !preflight {
		h.Set("Access-Control-Expose-Headers", corsResponseHeaders)
		return true
	}
	h.Set("Access-Control-Allow-Methods", corsMethods)
	h.Set("Access-Control-Allow-Headers", corsRequestHeaders)
	h.Set("Access-Control-Max-Age", corsMaxAge)
	s.writeHeader(w, http.StatusNoContent)
	return false
}

// allowsOrigin reports whether a request is from a page whose origin may use the API.
func (s *Server) allowsOrigin(r *http.Request) bool {
	return slices.Contains(s.Origins, r.Header.Get("Origin"))
}
