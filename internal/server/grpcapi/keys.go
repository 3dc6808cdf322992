package grpcapi

import (
	"context"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// Keys handles a unary call.
func (s *Service) Keys(ctx context.Context, m *dynamov1.KeysRequest) (*dynamov1.KeysReply, error) {
	query, err := s.parseKeys(m)
	return s.unaryKeys(ctx, query, err)
}

// unaryKeys executes the query of a unary call. refused is the error of its parser, or nil.
func (s *Service) unaryKeys(ctx context.Context, query rules.KeysQuery, refused error) (*dynamov1.KeysReply, error) {
	defer s.markIdle(s.markBusy(ctx))
	o, traceparent := incoming(ctx)
	q := clientop.Request{Op: query.Op()}
	if refused != nil {
		return nil, s.fail(ctx, &o, &q, refusal(q.Op, refused))
	}
	query.Timeout = s.callTimeout(ctx, &q)
	s.startTrace(ctx, &o, &q, traceparent)
	page, r, f := s.listPage(ctx, query)
	o.endTrace(r)
	if f != nil {
		return nil, s.fail(ctx, &o, &q, f)
	}
	s.logDone(ctx, &o, &q, r)
	return page, nil
}

// parseKeys returns the query of a request.
func (s *Service) parseKeys(m *dynamov1.KeysRequest) (rules.KeysQuery, error) {
	options, err := optionsOf(m)
	if err != nil {
		return rules.KeysQuery{}, err
	}
	q := rules.KeysQuery{
		Prefix: m.Prefix, Limit: int(m.Limit), Cursor: string(m.Cursor), Values: m.Values,
		Options: options, Private: s.Users.HasFile() && len(m.Prefix) > 0,
	}
	return q, s.Limits.Check(&clientop.Request{Op: clientop.OpList, Options: q.Options})
}

// listPage returns a page of keys, or a failure.
func (s *Service) listPage(ctx context.Context, q rules.KeysQuery) (*dynamov1.KeysReply, clientop.Result, *failure) {
	if !s.lists.TryAcquire(1) {
		r := overloaded()
		return nil, r, failed(q.Op(), r)
	}
	defer s.lists.Release(1)
	page, r, err := s.list(ctx, s.Backend, q)
	switch {
	case err != nil:
		f := refusal(q.Op(), err)
		return nil, clientop.Result{Code: f.code}, f
	case r.Code != contract.CodeOK:
		return nil, r, failed(q.Op(), r)
	}
	reply := &dynamov1.KeysReply{Keys: page.Keys, Cursor: []byte(page.Cursor)}
	for i := range page.Contents {
		reply.Contents = append(reply.Contents, contentOf(ring.Hash(page.Keys[i]), &page.Contents[i], readsCounts(ctx)))
	}
	return reply, r, nil
}

// contentOf returns the content of the listed key at a position.
func contentOf(at ring.Position, c *rules.Content, withCounts bool) *dynamov1.Content {
	out := &dynamov1.Content{Type: dynamov1.KeyType(c.Type), Version: c.Version, Expires: c.Expires, Omitted: c.Omitted}
	if !c.Context.IsEmpty() {
		out.Context = listedContext(at, c, withCounts).AppendBinary(nil)
	}
	for i := range c.Values {
		v := &c.Values[i]
		value := &dynamov1.Value{Data: v.Data, Timestamp: v.Timestamp, Expires: v.Expires}
		if !v.Clock.IsEmpty() {
			value.Clock = v.Clock.AppendBinary(nil)
		}
		out.Values = append(out.Values, value)
	}
	for _, f := range c.Fields {
		out.Fields = append(out.Fields, &dynamov1.Field{Name: f.Name, Value: f.Value})
	}
	return out
}

// acceptKeys starts a request for a page of keys in a goroutine of its own, which ends with ctx. Other
// requests need none, but they are much shorter. err is that of the query's parser, or nil.
func (t *session) acceptKeys(ctx context.Context, r *dynamov1.Request, q rules.KeysQuery, err error) {
	c := &call{session: t, id: r.Id, request: clientop.Request{Op: q.Op()}, requestInfo: infoOf(r.RequestId)}
	if err == nil {
		q.Timeout, err = t.service.timeoutOf(&c.request, r.Timeout)
	}
	if err == nil {
		err = check(ctx, t.access, q.Op(), usedKeys{q.Database, string(q.Prefix)})
	}
	switch {
	case err != nil:
		c.refuse(refusal(q.Op(), err))
	case t.service.isStopping():
		c.refuse(failed(q.Op(), clientop.NotExecuted(contract.CodeStopped)))
	default:
		t.service.startTrace(ctx, &c.requestInfo, &c.request, r.Traceparent)
		t.lists.Go(func() {
			if f := c.list(ctx, q); f != nil {
				f.Flush()
			}
		})
	}
}

// list executes a request for a page of keys.
func (c *call) list(ctx context.Context, q rules.KeysQuery) clientop.Flusher {
	page, r, f := c.session.service.listPage(ctx, q)
	c.endTrace(r)
	if f != nil {
		return c.refuse(f)
	}
	if !c.reserve(int64(page.SizeVT())) {
		return c.refuse(failed(q.Op(), overloaded()))
	}
	c.result, c.page = r, &dynamov1.Reply{Result: &dynamov1.Reply_Keys{Keys: page}}
	return c.session.finish(c)
}

// defaultTimeout returns the timeout of a request that sets none.
func (s *Service) defaultTimeout(q *clientop.Request) time.Duration {
	if q.Op.IsList() {
		return rules.KeysTimeout
	}
	return s.Limits.DefaultTimeout(q)
}
