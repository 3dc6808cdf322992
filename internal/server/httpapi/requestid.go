package httpapi

import (
	"context"
	"encoding/hex"
	"errors"
	"log/slog"
	"net/http"
	"runtime/debug"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// HeaderRequestID has the ID of a request. It is in the response, in the body of an error
// and in the node's log. The client may choose the ID.
const HeaderRequestID = "Dynamo-Request-Id"

// requestID returns the values of the request ID header: the ID from the client, or a new
// one if that is missing or invalid.
func requestID(h http.Header) []string {
	if given := h[HeaderRequestID]; len(given) == 1 && id.ValidRequestID(given[0]) {
		return given
	}
	return []string{rules.NewRequestID()}
}

// nameOf returns the request ID as a log attribute. w is the response.
func nameOf(w http.ResponseWriter) slog.Attr {
	return slog.String("request_id", w.Header().Get(HeaderRequestID))
}

// logFailure logs an error response. Faults of the client have the level debug, others
// info.
func (s *Server) logFailure(w http.ResponseWriter, r *http.Request, f *failure) {
	level := slog.LevelDebug
	if f.status >= http.StatusInternalServerError {
		level = slog.LevelInfo
	}
	if !s.Logger.Enabled(r.Context(), level) {
		return
	}
	path := r.URL.EscapedPath()
	s.Logger.LogAttrs(r.Context(), level, "request failed", nameOf(w),
		slog.String("method", r.Method), slog.String("path", path[:min(len(path), rules.MaxLoggedPath)]),
		slog.Int("status", f.status), slog.String("code", f.Code), slog.String("outcome", f.Outcome), slog.String("why", f.Message))
}

// logPanic logs a panic of a handler and closes the connection. It must be deferred.
// Without it net/http would log the panic among the faults of clients, with the level
// debug.
func (s *Server) logPanic(w http.ResponseWriter) {
	v := recover()
	if v == nil {
		return
	}
	if err, _ := v.(error); !errors.Is(err, http.ErrAbortHandler) {
		s.Logger.Error("request panicked", nameOf(w), slog.Any("panic", v), slog.String("stack", string(debug.Stack())))
	}
	panic(http.ErrAbortHandler)
}

// logDone logs a completed request with the level debug.
func (s *Server) logDone(ctx context.Context, w http.ResponseWriter, q *clientop.Request, r clientop.Result, took time.Duration) {
	attrs := []slog.Attr{
		nameOf(w), slog.String("op", q.Op.String()), rules.KeyAttr(q.Key), slog.String("code", r.Code.String()),
		slog.Int("acknowledged", r.Acknowledged), slog.Int("required", r.Required), slog.Duration("took", took),
	}
	if q.Trace != nil {
		attrs = append(attrs, slog.String("trace_id", hex.EncodeToString(q.Trace.ID[:])))
	}
	s.Logger.LogAttrs(ctx, slog.LevelDebug, "request done", attrs...)
}
