package grpcapi

import (
	"cmp"
	"context"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// expiryService implements dynamo.v1.Expiry, whose methods have the same names as those of other services.
type expiryService struct {
	dynamov1.UnimplementedExpiryServer
	service *Service
}

// Get handles a unary call.
func (e expiryService) Get(ctx context.Context, m *dynamov1.GetExpiryRequest) (*dynamov1.ExpiryReply, error) {
	var q clientop.Request
	return unary(ctx, e.service, &q, e.service.parseGetExpiry(&q, m), expiryOf)
}

// Set handles a unary call.
func (e expiryService) Set(ctx context.Context, m *dynamov1.SetExpiryRequest) (*dynamov1.ExpiryReply, error) {
	var q clientop.Request
	return unary(ctx, e.service, &q, e.service.parseSetExpiry(&q, m), expiryOf)
}

func (s *Service) parseGetExpiry(q *clientop.Request, m *dynamov1.GetExpiryRequest) error {
	database, err := parseAnyDatabase(m.Database)
	err = cmp.Or(err, s.parseRead(q, m))
	rules.ReadExpiry(q, database)
	return cmp.Or(err, s.Limits.Check(q))
}

func (s *Service) parseSetExpiry(q *clientop.Request, m *dynamov1.SetExpiryRequest) error {
	q.Options.W = int(m.W)
	database, err := parseAnyDatabase(m.Database)
	return cmp.Or(err, rules.SetExpiry(q, database, lifetimeOf(m.Ttl, m.Expires), time.Now()),
		parseKey(q, m), parseWriteID(q, m.WriteId), s.Limits.Check(q))
}

// parseAnyDatabase returns a database of guarded keys, or 0 for ordinary keys.
func parseAnyDatabase(n uint32) (kvstore.Database, error) {
	if n == 0 {
		return 0, nil
	}
	return parseDatabase(n)
}

// expiryOf returns the reply to a read or a change of an expiry.
func expiryOf(q *clientop.Request, r clientop.Result) *dynamov1.ExpiryReply {
	e := rules.ExpiryOf(q.Op, &r, time.Now())
	out := &dynamov1.ExpiryReply{Exists: e.Exists, Expires: e.At, Ttl: uint64(e.Left)}
	if !q.Op.IsGuarded() {
		out.Replicas, out.Fallbacks, out.Required = uint32(r.Acknowledged), uint32(r.Fallbacks), uint32(r.Required)
	}
	return out
}
