package grpcapi

import (
	"cmp"
	"context"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// collectionsService implements dynamo.v1.Collections.
type collectionsService struct {
	dynamov1.UnimplementedCollectionsServer
	service *Service
}

// List handles a unary call.
func (v collectionsService) List(ctx context.Context, m *dynamov1.CollectionsRequest) (*dynamov1.KeysReply, error) {
	query, err := v.service.parseCollections(m)
	return v.service.unaryKeys(ctx, query, err)
}

func (s *Service) parseCollections(m *dynamov1.CollectionsRequest) (rules.KeysQuery, error) {
	q, err := s.parseKeys(&dynamov1.KeysRequest{Prefix: m.Prefix, Limit: m.Limit, Cursor: m.Cursor, R: m.R, Quorum: m.Quorum})
	q.Collections = true
	return q, err
}

// Count handles a unary call.
func (v collectionsService) Count(ctx context.Context, m *dynamov1.CollectionRequest) (*dynamov1.CollectionReply, error) {
	return v.service.unarySweep(ctx, clientop.OpRange, m)
}

// Delete handles a unary call.
func (v collectionsService) Delete(ctx context.Context, m *dynamov1.CollectionRequest) (*dynamov1.CollectionReply, error) {
	return v.service.unarySweep(ctx, clientop.OpDelete, m)
}

func (s *Service) unarySweep(ctx context.Context, op clientop.Op, m *dynamov1.CollectionRequest) (*dynamov1.CollectionReply, error) {
	defer s.markIdle(s.markBusy(ctx))
	o, _ := incoming(ctx)
	q := &clientop.Request{Op: op}
	reply, r, f := s.sweep(ctx, op, m, s.callTimeout(ctx, q))
	if f != nil {
		return nil, s.fail(ctx, &o, q, f)
	}
	s.logDone(ctx, &o, q, r)
	return reply, nil
}

// sweep deletes rows if op is OpDelete, and counts them otherwise.
func (s *Service) sweep(ctx context.Context, op clientop.Op, m *dynamov1.CollectionRequest, timeout time.Duration) (*dynamov1.CollectionReply, clientop.Result, *failure) {
	quorum, err := quorumOf(m.Quorum)
	if err != nil {
		return nil, clientop.Result{}, refusal(op, err)
	}
	run := rules.CountRows
	if op == clientop.OpDelete {
		run = rules.DeleteRows
		if err := cmp.Or(rules.CheckSelector("from", m.From), rules.CheckSelector("to", m.To), rules.CheckSelector("prefix", m.Prefix)); err != nil {
			return nil, clientop.Result{}, refusal(op, err)
		}
	}
	swept, r, err := run(ctx, s.Backend, s.Limits, rules.RangeQuery{
		Collection: string(m.Collection), From: m.From, To: m.To, Prefix: m.Prefix, Limit: int(m.Limit), Cursor: string(m.Cursor),
		Options: clientop.Options{R: int(m.R), W: int(m.W), Quorum: quorum}, Timeout: timeout,
	})
	return &dynamov1.CollectionReply{Rows: uint64(swept.Rows), Cursor: []byte(swept.Cursor)}, r, rowsFailure(op, r, err)
}
