package client

import (
	"context"
	crand "crypto/rand"
	"errors"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// sender sends the requests of a client's calls to the nodes. It implements calls.Sender.
type sender struct{ *Client }

func (s sender) Closed() <-chan struct{} { return s.ctx.Done() }

func (s sender) Send(ctx context.Context, q *calls.Request) (calls.Result, error) {
	r := s.prepare(q)
	defer s.recycle(r)
	if r.Op == clientop.OpWatch {
		r.via = s.detours.nodeFor(*r.Collection)
	}
	reply, err := s.do(ctx, r)
	cutOff := reply.GetWatch().GetCutOff() || reply.GetFailure().GetReason() == dynamov1.Reason_REASON_QUORUM
	if r.Op == clientop.OpWatch && cutOff {
		s.seekDetour(r) //nolint:contextcheck // the search outlives this request
	}
	if err != nil {
		return calls.Result{State: stateOf(reply.GetFailure().GetPresent()), Attempts: s.attemptsOf(r, false)}, err
	}
	result, err := r.decode(reply)
	if err == nil {
		written := result.Attempts.Written
		result.Attempts = s.attemptsOf(r, true)
		result.Attempts.Written = written
		return result, nil
	}
	if _, ok := errors.AsType[*Error](err); !ok {
		err = malformed(r, err)
	}
	return calls.Result{Attempts: s.attemptsOf(r, false)}, err
}

// prepare returns a request with a copy of q, and with an ID if it writes an ordinary key.
func (c *Client) prepare(q *calls.Request) *request {
	r := c.requests.Get().(*request)
	r.Request, r.key = *q, append(r.key, q.Key...)
	if q.Op.IsWrite() && !q.Op.IsGuarded() && q.WriteID.IsZero() {
		_, _ = crand.Read(r.WriteID[:]) // crypto/rand never returns an error
	}
	if q.Context != nil {
		r.context = calls.UnwrapContext(q.Context).AppendBinary(r.context)
	}
	if !q.Earlier.IsEmpty() {
		r.earlier = q.Earlier.AppendBinary(r.earlier)
	}
	r.series.Latest = max(q.Attempt, 1) - 1
	for _, name := range q.Names {
		r.names = append(r.names, []byte(name))
	}
	if q.Op == clientop.OpUpdate {
		r.update = r.updateMessage()
		r.updateBytes = r.update.SizeVT() - len(r.context)
	}
	switch q.Op.Info().Retry {
	case clientop.RetryNever:
		r.once = !q.Hedged
	case clientop.RetryUnlessIncrement:
		r.once = q.Op == clientop.OpHit || q.Update.Counts()
	case clientop.RetryAlways, clientop.RetryWithKey:
	}
	return r
}

// recycle returns the request to the pool, unless an attempt still uses it.
func (c *Client) recycle(r *request) {
	if r.unanswered > 0 {
		r.abandon()
		return
	}
	clear(r.tried)
	*r = request{key: r.key[:0], context: r.context[:0], earlier: r.earlier[:0], answers: r.answers, timer: r.timer, tried: r.tried[:0]}
	c.requests.Put(r)
}
