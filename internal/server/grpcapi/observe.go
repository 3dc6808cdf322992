package grpcapi

import (
	"context"
	"encoding/hex"
	"log/slog"
	"strconv"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// The metadata of unary calls. A request in a stream has fields for both.
const (
	metaTraceparent = "traceparent"
	metaRequestID   = "dynamo-request-id" // also in the response
)

// maxReply returns the largest reply to a read that the client accepts, in bytes.
func maxReply(ctx context.Context) int64 {
	if values := metadata.ValueFromIncomingContext(ctx, frame.MaxMessageKey); len(values) == 1 {
		if n, err := strconv.ParseInt(values[0], 10, 32); err == nil {
			return max(n-spareBytes, 0)
		}
	}
	return usualMessage - spareBytes
}

// requestInfo has the data of a request for logs and traces. Most requests are neither
// logged nor traced.
type requestInfo struct {
	requestID string                // empty if the client has set none; name then creates one
	end       func(clientop.Result) // ends the trace; nil if the request is not traced
	started   time.Time             // zero if the duration is not logged
}

// infoOf returns the info of a request with this ID. It ignores an invalid ID.
func infoOf(requestID string) requestInfo {
	if !id.ValidRequestID(requestID) {
		return requestInfo{}
	}
	return requestInfo{requestID: requestID}
}

// incoming returns the request ID and the traceparent in the metadata of a unary call. It
// also sends the ID in the header of the response.
func incoming(ctx context.Context) (o requestInfo, traceparent string) {
	first := func(name string) string {
		if values := metadata.ValueFromIncomingContext(ctx, name); len(values) == 1 {
			return values[0]
		}
		return ""
	}
	o = infoOf(first(metaRequestID))
	_ = grpc.SetHeader(ctx, metadata.Pairs(metaRequestID, o.name())) // fails only if the call has ended
	return o, first(metaTraceparent)
}

// name returns the request ID. It creates one if there is none.
func (o *requestInfo) name() string {
	if o.requestID == "" {
		o.requestID = rules.NewRequestID()
	}
	return o.requestID
}

// startTrace starts the trace of the request, if the node traces it, and measures the
// duration if it is logged.
func (s *Service) startTrace(ctx context.Context, o *requestInfo, q *clientop.Request, traceparent string) {
	if s.Tracer != nil {
		q.Trace, o.end = s.Tracer.Begin(ctx, q.Op, traceparent, o.requestID)
	}
	if s.Logger.Enabled(ctx, slog.LevelDebug) {
		o.started = time.Now()
	}
}

// endTrace ends the trace of the request.
func (o *requestInfo) endTrace(r clientop.Result) {
	if o.end != nil {
		o.end(r)
	}
}

// logs reports whether the end of a call is logged. Logging may block.
func (s *Service) logs(ctx context.Context, c *call) bool {
	if c.failure != nil {
		return s.Logger.Enabled(ctx, c.failure.level())
	}
	return !c.started.IsZero()
}

// level returns the log level of the failure: debug for faults of the client, info for
// others.
func (f *failure) level() slog.Level {
	if f.code.Info().HTTPStatus < 500 {
		return slog.LevelDebug
	}
	return slog.LevelInfo
}

// logFailure logs a failed request. Faults of the client have the level debug, others info.
func (s *Service) logFailure(ctx context.Context, o *requestInfo, q *clientop.Request, f *failure) {
	level := f.level()
	if !s.Logger.Enabled(ctx, level) {
		return
	}
	s.Logger.LogAttrs(ctx, level, "request failed", o.attrs(q,
		slog.String("key", string(q.Key.Bytes()[:min(q.Key.Len(), rules.MaxLoggedPath)])),
		slog.String("reason", f.Reason.String()), slog.String("outcome", f.Outcome.String()), slog.String("why", f.Message))...)
}

// logDone logs a completed request with the level debug.
func (s *Service) logDone(ctx context.Context, o *requestInfo, q *clientop.Request, r clientop.Result) {
	if o.started.IsZero() {
		return
	}
	s.Logger.LogAttrs(ctx, slog.LevelDebug, "request done", o.attrs(q, rules.KeyAttr(q.Key),
		slog.String("code", r.Code.String()), slog.Int("acknowledged", r.Acknowledged), slog.Int("required", r.Required))...)
}

// attrs returns the attributes of all log lines about the request, and more.
func (o *requestInfo) attrs(q *clientop.Request, more ...slog.Attr) []slog.Attr {
	out := append([]slog.Attr{slog.String("request_id", o.name()), slog.String("op", q.Op.String())}, more...)
	if !o.started.IsZero() {
		out = append(out, slog.Duration("took", time.Since(o.started)))
	}
	if q.Trace != nil {
		out = append(out, slog.String("trace_id", hex.EncodeToString(q.Trace.ID[:])))
	}
	return out
}
