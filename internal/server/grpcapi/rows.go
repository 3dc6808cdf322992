package grpcapi

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// rowsService implements dynamo.v1.Rows.
type rowsService struct {
	dynamov1.UnimplementedRowsServer
	service *Service
}

// Do handles a unary call.
func (v rowsService) Do(ctx context.Context, m *dynamov1.RowRequest) (*dynamov1.Reply, error) {
	s, c, r := v.service, new(call), new(dynamov1.Request)
	err := s.parseRow(&c.request, m, r)
	if err == nil && s.Users != nil {
		err = check(ctx, s.sessionOf(ctx), c.request.Op, usedKeys{name: string(m.Collection)})
	}
	c.fields, c.wait = wantedBy(r.GetFields()), waitOf(r)
	return unaryWaiting(ctx, s, &c.request, c.wait, err, func(_ *clientop.Request, result clientop.Result) *dynamov1.Reply {
		var e encoder
		c.result = result
		e.add(c)
		return e.replies.Replies[0]
	})
}

// parseRow parses a request for a row. It gives r the operation that the same request for a key has.
func (s *Service) parseRow(q *clientop.Request, m *dynamov1.RowRequest, r *dynamov1.Request) (err error) {
	var inner keyed
	switch op := m.GetOp().(type) {
	case *dynamov1.RowRequest_Get:
		q.Op, inner, r.Op = clientop.OpGet, op.Get, &dynamov1.Request_Get{Get: op.Get}
	case *dynamov1.RowRequest_Put:
		q.Op, inner, r.Op = clientop.OpPut, op.Put, &dynamov1.Request_Put{Put: op.Put}
	case *dynamov1.RowRequest_Delete:
		q.Op, inner, r.Op = clientop.OpDelete, op.Delete, &dynamov1.Request_Delete{Delete: op.Delete}
	case *dynamov1.RowRequest_Fields:
		q.Op, inner, r.Op = clientop.OpGet, op.Fields, &dynamov1.Request_Fields{Fields: op.Fields}
	case *dynamov1.RowRequest_Update:
		q.Op, inner, r.Op = clientop.OpUpdate, op.Update, &dynamov1.Request_Update{Update: op.Update}
	case *dynamov1.RowRequest_GetExpiry:
		q.Op, inner, r.Op = clientop.OpGet, op.GetExpiry, &dynamov1.Request_GetExpiry{GetExpiry: op.GetExpiry}
	case *dynamov1.RowRequest_SetExpiry:
		q.Op, inner, r.Op = clientop.OpUpdate, op.SetExpiry, &dynamov1.Request_SetExpiry{SetExpiry: op.SetExpiry}
	case *dynamov1.RowRequest_Hit:
		q.Op = clientop.OpUpdate
		inner = op.Hit
		r.Op = &dynamov1.Request_Hit{Hit: op.Hit}
	default:
		q.Op = clientop.OpGet
		return rules.Invalidf("the request has no known operation for a row")
	}
	if r.GetGetExpiry().GetDatabase() != 0 || r.GetSetExpiry().GetDatabase() != 0 {
		return rules.Invalidf("a row cannot be guarded, so database must be 0")
	}
	if q.Key, err = s.Limits.RowOf(string(m.Collection), inner.GetKey()); err != nil {
		return err
	}
	return s.parse(q, r)
}

// Range handles a unary call.
func (v rowsService) Range(ctx context.Context, m *dynamov1.RangeRequest) (*dynamov1.RangeReply, error) {
	s, q := v.service, &clientop.Request{Op: clientop.OpRange}
	defer s.markIdle(s.markBusy(ctx))
	o, _ := incoming(ctx)
	page, r, f := s.readRange(ctx, m, s.callTimeout(ctx, q))
	if f != nil {
		return nil, s.fail(ctx, &o, q, f)
	}
	s.logDone(ctx, &o, q, r)
	return page, nil
}

// readRange returns a page of rows, or a failure.
func (s *Service) readRange(ctx context.Context, m *dynamov1.RangeRequest, timeout time.Duration) (*dynamov1.RangeReply, clientop.Result, *failure) {
	var page rules.RowsPage
	var r clientop.Result
	options, err := optionsOf(m)
	if m.ConfirmDeletes {
		options.ForWrite, options.W = true, int(m.W)
	}
	if err == nil {
		page, r, err = rules.ReadRange(ctx, s.Backend, s.Limits, rules.RangeQuery{
			Collection: string(m.Collection), From: m.From, To: m.To, Prefix: m.Prefix, Reverse: m.Reverse, Limit: int(m.Limit),
			Cursor: string(m.Cursor), Options: options, Timeout: timeout,
		})
	}
	if f := rowsFailure(clientop.OpRange, r, err); f != nil {
		return nil, r, f
	}
	return &dynamov1.RangeReply{Rows: rowsOf(page.Rows, readsCounts(ctx)), Cursor: []byte(page.Cursor), Skipped: uint32(page.Skipped)}, r, nil
}

// rowsFailure returns why a request was refused or has failed, or nil.
func rowsFailure(op clientop.Op, r clientop.Result, refused error) *failure {
	switch {
	case refused != nil:
		return refusal(op, refused)
	case r.Code != contract.CodeOK:
		return failed(op, r)
	}
	return nil
}

func rowsOf(rows []rules.Row, withCounts bool) []*dynamov1.Row {
	out, all := make([]*dynamov1.Row, len(rows)), make([]dynamov1.Row, len(rows))
	for i := range rows {
		r := &rows[i]
		if out[i], all[i].SortKey = &all[i], r.Key.SortKey(); r.Type != types.None {
			all[i].Content = contentOf(r.Key.Position(), &r.Content, withCounts)
		}
	}
	return out
}

func watchQueryOf(m *dynamov1.WatchRequest) (rules.WatchQuery, error) {
	quorum, err := quorumOf(m.Quorum)
	return rules.WatchQuery{Collection: string(m.Collection), Prefix: m.Prefix, Cursor: string(m.Cursor), Wait: m.Wait, R: int(m.R), Quorum: quorum}, err
}

// watchReplyOf returns a batch without its rows. See protoRows.
func watchReplyOf(b *rules.Batch) *dynamov1.WatchReply {
	return &dynamov1.WatchReply{
		Anew: b.Reset, Listed: b.Listed, Progress: b.Progress, Current: b.Current, Owners: uint32(b.Owners), CutOff: b.CutOff,
		Cursor: []byte(b.Cursor), InterimCursor: []byte(b.Interim),
	}
}

// Watch serves a watch. No message can say that the owners do not answer, so it ends with the first read that fails.
func (v rowsService) Watch(m *dynamov1.WatchRequest, stream grpc.ServerStreamingServer[dynamov1.WatchReply]) error {
	s, ctx := v.service, stream.Context()
	defer s.markIdle(s.markBusy(ctx))
	q, err := watchQueryOf(m)
	q.Wait = false
	var waiter *rules.Waiter
	err = cmp.Or(check(ctx, s.sessionOf(ctx), clientop.OpWatch, usedKeys{name: q.Collection}), err)
	if err == nil {
		waiter, err = s.admitCall(ctx, clientop.OpWatch, usedKeys{name: q.Collection})
	}
	var sent error
	var f *failure
	send := func(b *rules.Batch, r clientop.Result) bool {
		if f = rowsFailure(clientop.OpWatch, r, nil); f != nil {
			return false
		}
		sent = s.sendBatch(stream, b, waiter.Encoded())
		return sent == nil
	}
	var r clientop.Result
	if err == nil {
		defer waiter.Close()
		r, err = waiter.Stream(ctx, s.Limits, q, send)
	}
	f = cmp.Or(f, rowsFailure(clientop.OpWatch, r, err))
	if f != nil {
		o, _ := incoming(ctx)
		return s.fail(ctx, &o, &clientop.Request{Op: clientop.OpWatch}, f)
	}
	return cmp.Or(sent, status.FromContextError(ctx.Err()).Err())
}

// acceptRows starts a range, a count or the next batch of a watch.
func (t *session) acceptRows(ctx context.Context, r *dynamov1.Request, op clientop.Op, collection []byte) {
	s, c := t.service, &call{session: t, id: r.Id, request: clientop.Request{Op: op.Base()}, requestInfo: infoOf(r.RequestId)}
	timeout, err := s.timeoutOf(&c.request, r.Timeout)
	switch err = cmp.Or(err, check(ctx, t.access, op, usedKeys{name: string(collection)})); {
	case err != nil:
		c.refuse(refusal(op, err))
	case s.isStopping():
		c.refuse(failed(op, clientop.NotExecuted(contract.CodeStopped)))
	case op == clientop.OpRange:
		m := r.GetRange()
		t.runRange(c, func() clientop.Flusher {
			page, result, f := s.readRange(ctx, m, timeout)
			return c.finishRows(&dynamov1.Reply{Result: &dynamov1.Reply_Range{Range: page}}, result, f)
		})
	case op == clientop.OpCount:
		m := r.GetCount()
		t.runRange(c, func() clientop.Flusher {
			counted, result, f := s.sweep(ctx, clientop.OpRange, m, timeout)
			return c.finishRows(&dynamov1.Reply{Result: &dynamov1.Reply_Counted{Counted: counted}}, result, f)
		})
	default:
		q, err := watchQueryOf(r.GetWatch())
		if err != nil {
			c.refuse(refusal(op, err))
			return
		}
		t.runWaiting(ctx, c, q.Collection, func(ctx context.Context) clientop.Flusher {
			b, result, err := c.waiter.Next(ctx, s.Limits, q)
			if f := rowsFailure(op, result, err); f != nil {
				return c.refuse(f)
			}
			c.result = result
			c.setBatch(b)
			return t.finish(c)
		})
	}
}

// runRange runs a range in a goroutine of its own. It refuses the call if there are too many, because they would keep the
// session from reading further requests.
func (t *session) runRange(c *call, run func() clientop.Flusher) {
	if t.ranges.Add(1) > maxRanges {
		t.ranges.Add(-1)
		c.refuse(failed(c.request.Op, overloaded()))
		return
	}
	t.lists.Go(func() {
		f := run()
		t.ranges.Add(-1)
		if f != nil {
			f.Flush()
		}
	})
}

// finishRows completes a call with a reply, or with a failure if that is not nil.
func (c *call) finishRows(reply *dynamov1.Reply, r clientop.Result, f *failure) clientop.Flusher {
	if f == nil && !c.reserve(int64(reply.SizeVT())) {
		f = failed(c.request.Op, overloaded())
	}
	if f != nil {
		return c.refuse(f)
	}
	c.result, c.page = r, reply
	return c.session.finish(c)
}
