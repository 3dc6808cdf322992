package httpapi

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/retry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// execution is what the server keeps about a request while the backend has it. The backend may change the request itself.
type execution struct {
	timeout  time.Duration
	endTrace func(clientop.Result) // nil without a tracer
	began    time.Time             // zero if the request is not logged
	write    retry.Write           // for the receipt
}

// do executes a request, and traces and logs it if that is enabled.
func (s *Server) do(w http.ResponseWriter, r *http.Request, c *keyRequest) clientop.Result {
	e := s.beginExecution(w, r, c)
	return s.endExecution(w, r, c, &e, s.Backend.Do(c.contextIn(r.Context()), &c.Request, e.timeout))
}

// contextIn returns the context with which the backend executes the request. It is derived from that of the HTTP request.
func (c *keyRequest) contextIn(ctx context.Context) context.Context {
	if c.attempt.limited != nil {
		return c.attempt.limited
	}
	return ctx
}

// beginExecution is called before the backend gets a request.
func (s *Server) beginExecution(w http.ResponseWriter, r *http.Request, c *keyRequest) execution {
	q := &c.Request
	e := execution{
		timeout: cmp.Or(c.timeout, s.Limits.DefaultTimeout(q)),
		write:   retry.Write{Acknowledged: true, Overwrites: c.Overwrites()},
	}
	if c.attempt.number > 1 {
		e.write.Abandoned = c.Options.WriteID
	}
	if s.Tracer != nil {
		q.Trace, e.endTrace = s.Tracer.Begin(r.Context(), q.Op, r.Header.Get("Traceparent"), w.Header().Get(HeaderRequestID))
	}
	if s.Logger.Enabled(r.Context(), slog.LevelDebug) {
		e.began = time.Now()
	}
	return e
}

// endExecution takes the backend's result, and returns that for the client. After the success of a write whose client wants a receipt,
// it sets c.newReceipt.
func (s *Server) endExecution(w http.ResponseWriter, r *http.Request, c *keyRequest, e *execution, result clientop.Result) clientop.Result {
	if c.attempt.given && result.Outcome == clientop.Written {
		e.write.Context, e.write.At = result.Context, time.Now().UnixNano()
		c.newReceipt = c.receipt.After(e.write).Token()
	}
	if e.endTrace != nil {
		e.endTrace(result)
	}
	if c.newReceipt != "" && !c.inBatch {
		w.Header().Set(HeaderReceipt, c.newReceipt)
	}
	if !e.began.IsZero() {
		s.logDone(r.Context(), w, &c.Request, result, time.Since(e.began))
	}
	if c.declinesContext {
		result.Context = version.Clock{}
	}
	return result
}
