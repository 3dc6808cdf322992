package grpcapi

import (
	"cmp"
	"context"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// incrementsService implements dynamo.v1.Increments.
type incrementsService struct {
	dynamov1.UnimplementedIncrementsServer
	service *Service
}

// Hit handles a unary call.
func (v incrementsService) Hit(ctx context.Context, m *dynamov1.HitRequest) (*dynamov1.UpdateReply, error) {
	var q clientop.Request
	return unary(ctx, v.service, &q, v.service.parseHit(&q, m), incrementedOf)
}

// AddGuarded handles a unary call.
func (v incrementsService) AddGuarded(ctx context.Context, m *dynamov1.GuardedAddRequest) (*dynamov1.UpdateReply, error) {
	var q clientop.Request
	return unary(ctx, v.service, &q, parseGuardedAdd(&q, m), incrementedOf)
}

func (s *Service) parseHit(q *clientop.Request, m *dynamov1.HitRequest) error {
	q.Op = clientop.OpUpdate
	q.Options.W = int(m.W)
	if err := cmp.Or(parseKey(q, m), parseWriteID(q, m.WriteId)); err != nil {
		return err
	}
	return cmp.Or(rules.SetHit(q, m.Number, time.Duration(m.Window)), parseContext(q, m.Seen), s.Limits.Check(q))
}

func parseGuardedAdd(q *clientop.Request, m *dynamov1.GuardedAddRequest) error {
	if err := parseGuardedWrite(q, m); err != nil {
		return err
	}
	return rules.SetGuardedAdd(q, m.Number, lifetimeOf(m.Ttl, m.Expires), time.Now())
}

// startIncrement executes a call on a goroutine of its own, because it can need several requests. maxRunning limits these
// goroutines.
func (t *session) startIncrement(ctx context.Context, c *call, timeout time.Duration) {
	t.lists.Go(func() {
		if f := c.complete(t.service.Backend.Do(ctx, &c.request, timeout)); f != nil {
			f.Flush()
		}
	})
}

// incrementedOf returns the reply to a request with a clientop.Increment.
func incrementedOf(q *clientop.Request, r clientop.Result) *dynamov1.UpdateReply {
	if q.Op.IsGuarded() {
		return &dynamov1.UpdateReply{Number: r.Number}
	}
	reply := updatedOf(q, r)
	reply.Ttl = uint64(r.WindowLeft)
	return reply
}
