package httpapi

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"log/slog"
	"net/http"
	"runtime/debug"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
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

// do executes a request, and traces and logs it if that is enabled.
func (s *Server) do(w http.ResponseWriter, r *http.Request, c *keyRequest) clientop.Result {
	q := &c.Request
	timeout := cmp.Or(c.timeout, s.Limits.DefaultTimeout(q))
	end := func(clientop.Result) {}
	if s.Tracer != nil {
		q.Trace, end = s.Tracer.Begin(r.Context(), q.Op, r.Header.Get("Traceparent"), w.Header().Get(HeaderRequestID))
	}
	var began time.Time
	logs := s.Logger.Enabled(r.Context(), slog.LevelDebug)
	if logs {
		began = time.Now()
	}
	result := s.executeAttempt(r.Context(), c, timeout)
	end(result)
	if c.newReceipt != "" && !c.inBatch {
		w.Header().Set(HeaderReceipt, c.newReceipt)
	}
	if logs {
		s.logDone(r.Context(), w, q, result, time.Since(began))
	}
	if c.declinesContext {
		result.Context = version.Clock{}
	}
	return result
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
