package httpapi

import (
	"cmp"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/retry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

// keyRequest is a parsed request for a key.
type keyRequest struct {
	clientop.Request
	params
	waiter *rules.Waiter // nil unless it is a get that waits

	attempt    attempt
	receipt    retry.Receipt // of the client's earlier writes
	newReceipt string        // the token that takes its place; empty if the client gets none
	inBatch    bool
}

// beginTTL lets the ttl of a write begin. That is after its body, which can take longer than a short ttl.
func (c *keyRequest) beginTTL() {
	if c.lifetime.TTL != 0 {
		c.Options.Expires = time.Now().Add(c.lifetime.TTL).UnixNano()
	}
}

// accept parses and checks everything except the body, so that a client that waits for 100 Continue need not send it.
// adjust, which may be nil, changes or refuses the parsed request. If ok is false, accept has answered.
func (s *Server) accept(w http.ResponseWriter, r *http.Request, op clientop.Op, adjust func(*keyRequest) error) (c *keyRequest, ok bool) {
	c = &keyRequest{Op: op}
	var err error
	if c.params, err = s.parse(&c.Request, r); err == nil && adjust != nil {
		err = adjust(c)
	}
	if err == nil && op.IsWrite() {
		err = c.parseAttemptHeaders(r)
	}
	if err = cmp.Or(err, s.Limits.Check(&c.Request)); err != nil {
		s.fail(w, r, refusal(op, err))
	}
	return c, err == nil
}

// withoutBody returns the handler of a delete. adjust is as for accept.
func (s *Server) withoutBody(op clientop.Op, adjust func(*keyRequest) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if c, ok := s.accept(w, r, op, adjust); ok && s.hasNoBody(w, r) {
			s.answer(w, r, c, s.do(w, r, c))
		}
	}
}

func (s *Server) put(w http.ResponseWriter, r *http.Request) {
	c, ok := s.accept(w, r, clientop.OpPut, nil)
	if !ok {
		return
	}
	value, release, ok := s.readValue(w, r, c)
	if !ok {
		return
	}
	defer release()
	c.Value = value
	c.beginTTL()
	s.answer(w, r, c, s.do(w, r, c))
}

// readValue returns the body of a write, and a function that releases its memory. If ok is false, it has answered the
// request.
func (s *Server) readValue(w http.ResponseWriter, r *http.Request, c *keyRequest) (body []byte, release func(), ok bool) {
	return s.readValueWithin(w, r, c, s.Limits)
}

// readValueWithin is readValue for a body with other limits than a value.
func (s *Server) readValueWithin(w http.ResponseWriter, r *http.Request, c *keyRequest, limits rules.Limits) (body []byte, release func(), ok bool) {
	q := &c.Request
	timeout := cmp.Or(c.timeout, s.Limits.Timeout+id.TransferTime(int(r.ContentLength)))
	if code := s.Backend.Refuses(top.SenderOf(r.Context()).Connection(), q.Op, q.Key, timeout); code != contract.CodeOK {
		s.fail(w, r, failed(q.Op, clientop.NotExecuted(code)))
		return nil, nil, false
	}
	body, release, err := s.bodies.read(byProgress(w, r), r.ContentLength, limits)
	if err != nil {
		s.fail(w, r, refusal(q.Op, err))
		return nil, nil, false
	}
	return body, release, true
}

// parse parses everything except the body.
func (s *Server) parse(q *clientop.Request, r *http.Request) (p params, err error) {
	if q.Key, err = s.parseKeyOrRow(r); err != nil {
		return p, err
	}
	if p, err = s.parseQuery(r, q.Key.IsRow()); err != nil {
		return p, err
	}
	q.Options = p.options
	if err := q.SetLifetime(p.lifetime, time.Now()); err != nil {
		return p, rules.Invalidf("%v", err)
	}
	if err := parseHeaders(q, r.Header); err != nil {
		return p, err
	}
	if (q.Op == clientop.OpPut || q.Op == clientop.OpUpdate) && r.ContentLength > int64(s.Limits.MaxValueBytes) {
		return p, s.Limits.TooLarge()
	}
	return p, nil
}

// answer sends the result of a request.
func (s *Server) answer(w http.ResponseWriter, r *http.Request, c *keyRequest, result clientop.Result) {
	q := &c.Request
	var memory [usualHead]byte
	h := head{text: memory[:0]}
	h.result(q, &result)
	if result.Code == contract.CodeOK && q.Op == clientop.OpGet {
		s.sendValues(w, r, c, result.Set, &h)
		return
	}
	h.setIn(w.Header())
	if result.Code != contract.CodeOK {
		s.fail(w, r, failed(q.Op, result))
		return
	}
	s.writeHeader(w, http.StatusNoContent)
}

// sendValues answers a read that has found versions.
func (s *Server) sendValues(w http.ResponseWriter, r *http.Request, c *keyRequest, set version.Siblings, h *head) {
	var few [2]rules.Shown // most keys have one value
	shown := rules.Show(few[:0], set)
	size := sizeOf(shown)
	release, ok := s.reserveAnswer(c, size)
	if !ok {
		s.fail(w, r, failed(c.Op, clientop.Result{Code: contract.CodeOverloaded}))
		return
	}
	defer release()
	w = answerByProgress(w, size)
	switch len(shown) {
	case 0: // only tombstones, and the backend did not report CodeNotFound
		h.setIn(w.Header())
		s.fail(w, r, failed(c.Op, clientop.Result{Code: contract.CodeNotFound}))
	case 1:
		h.time(HeaderTimestamp, shown[0].Timestamp)
		if shown[0].Expires != 0 {
			h.time(HeaderExpires, shown[0].Expires)
		}
		h.setIn(w.Header())
		s.sendValue(w, r, shown[0].Data)
	default:
		h.setIn(w.Header())
		s.writeSiblings(w, shown)
	}
}

// sendValue answers a read with one value.
func (s *Server) sendValue(w http.ResponseWriter, r *http.Request, data []byte) {
	h := w.Header()
	h["Content-Type"] = s.anything
	h["X-Content-Type-Options"] = s.noSniff
	if len(data) == 0 || len(data) > autoLength || r.Method == http.MethodHead {
		h.Set("Content-Length", strconv.Itoa(len(data)))
	}
	s.writeHeader(w, http.StatusOK)
	if _, err := w.Write(data); err != nil {
		s.Logger.Debug("client disconnected before the response was sent", nameOf(w), slog.Any("error", err))
	}
}

// sizeOf returns the number of bytes of all values.
func sizeOf(shown []rules.Shown) (n int64) {
	for i := range shown {
		n += int64(len(shown[i].Data))
	}
	return n
}
