package httpapi

import (
	"net/http"

	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const (
	corsMethods = "GET, HEAD, PUT, POST, DELETE"
	// corsRequestHeaders are those that a page may send, and corsResponseHeaders those that it may read.
	corsRequestHeaders = "Authorization, Content-Type, Traceparent, Tracestate, " + headerIfMatch + ", " + headerIfNoneMatch + ", " +
		HeaderContext + ", " + HeaderSeen + ", " + HeaderIdempotencyKey + ", " + HeaderRequestID + ", " + headerLastEventID + ", " +
		HeaderConfirmDeletes + ", " + HeaderAttempt + ", " + HeaderBeginBy + ", " + HeaderReceipts
	corsResponseHeaders = "Allow, Retry-After, " + headerETag + ", " + HeaderContext + ", " + HeaderAcknowledged + ", " + HeaderRequired + ", " +
		HeaderQuorum + ", " + HeaderTimestamp + ", " + HeaderExpires + ", " + HeaderRequestID + ", " + HeaderReceipt + ", " + HeaderClock
	// corsMaxAge is the time for which a browser remembers a preflight, in seconds. An origin that was removed can
	// write for so long.
	corsMaxAge = "600"
)

// admitAllowedPage handles a request of a page whose origin may use the API. It reports whether the request goes on.
// Otherwise it was a preflight, which is answered.
func (s *Server) admitAllowedPage(w http.ResponseWriter, r *http.Request) bool {
	h := w.Header()
	h.Set("Access-Control-Allow-Origin", r.Header.Get("Origin"))
	if !isPreflight(r) {
		h.Set("Access-Control-Expose-Headers", corsResponseHeaders)
		h.Set(HeaderClock, rules.ClockText()) // it shows the page that this node's preflight allows the headers of attempts
		return true
	}
	h.Set("Access-Control-Allow-Methods", corsMethods)
	h.Set("Access-Control-Allow-Headers", corsRequestHeaders)
	h.Set("Access-Control-Max-Age", corsMaxAge)
	s.writeHeader(w, http.StatusNoContent)
	return false
}

// isPreflight reports whether a browser asks if a page may make a request.
func isPreflight(r *http.Request) bool {
	return r.Method == http.MethodOptions && r.Header.Get("Access-Control-Request-Method") != ""
}
