package grpcapi

import (
	"cmp"
	"context"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// guardedService implements dynamo.v1.Guarded, whose methods have the same names as those of other services.
type guardedService struct {
	dynamov1.UnimplementedGuardedServer
	service *Service
}

// Get handles a unary call.
func (g guardedService) Get(ctx context.Context, m *dynamov1.GuardedGetRequest) (*dynamov1.GuardedValue, error) {
	var q clientop.Request
	return unaryWaiting(ctx, g.service, &q, m.Wait, parseGuardedKey(&q, clientop.OpGuardedGet, m), guardedGotOf)
}

// Put handles a unary call.
func (g guardedService) Put(ctx context.Context, m *dynamov1.GuardedPutRequest) (*dynamov1.GuardedWriteReply, error) {
	var q clientop.Request
	return unary(ctx, g.service, &q, cmp.Or(g.service.parseGuardedPut(&q, m), checkUnary(m.Condition)), guardedWrittenOf)
}

// Delete handles a unary call.
func (g guardedService) Delete(ctx context.Context, m *dynamov1.GuardedDeleteRequest) (*dynamov1.GuardedWriteReply, error) {
	var q clientop.Request
	return unary(ctx, g.service, &q, cmp.Or(parseGuardedWrite(&q, m), checkUnary(m.Condition)), guardedWrittenOf)
}

// Keys handles a unary call.
func (g guardedService) Keys(ctx context.Context, m *dynamov1.GuardedKeysRequest) (*dynamov1.KeysReply, error) {
	query, err := g.service.parseGuardedKeys(m)
	return g.service.unaryKeys(ctx, query, err)
}

// checkUnary refuses a condition that only a stream can have.
func checkUnary(c *dynamov1.Condition) error {
	if c.GetReturnPresent() {
		return rules.Invalidf("return_present is only allowed in a stream, because a value does not fit into the status of a call")
	}
	return nil
}

// guardedKeyed is implemented by the messages of all requests for one guarded key.
type guardedKeyed interface {
	GetKey() []byte
	GetDatabase() uint32
}

// guardedWrite is implemented by the messages of puts and deletes of guarded keys.
type guardedWrite interface {
	guardedKeyed
	GetCondition() *dynamov1.Condition
}

func parseGuardedKey(q *clientop.Request, op clientop.Op, m guardedKeyed) (err error) {
	q.Op, q.Guarded = op, new(clientop.Guarded)
	if q.Key, err = rules.KeyOf(m.GetKey()); err == nil {
		q.Guarded.Database, err = parseDatabase(m.GetDatabase())
	}
	return err
}

func parseDatabase(n uint32) (kvstore.Database, error) {
	return rules.DatabaseOf(uint64(cmp.Or(n, uint32(kvstore.DefaultDatabase))))
}

// parseGuardedWrite parses a delete, or all of a put except its value.
func parseGuardedWrite(q *clientop.Request, m guardedWrite) error {
	if err := parseGuardedKey(q, clientop.OpGuardedWrite, m); err != nil {
		return err
	}
	c, w := m.GetCondition(), &q.Guarded.Write
	switch kind, last := c.GetKind(), dynamov1.ConditionKind_CONDITION_KIND_IF_VERSION; {
	case kind < 0 || kind > last:
		return rules.Invalidf("the kind of the condition is %d; it must be between 0 and %d: none, if missing, if it exists or if version", kind, last)
	case kind == last:
		*w = rules.IfVersion(c.GetVersion())
	case c.GetVersion() != 0:
		return rules.Invalidf("the condition has a version, so its kind must be %v", last)
	default:
		w.If = clientop.Condition(kind) // the numbers are the same
	}
	w.Losses = c.GetLosses()
	return nil
}

func (s *Service) parseGuardedPut(q *clientop.Request, m *dynamov1.GuardedPutRequest) error {
	if err := parseGuardedWrite(q, m); err != nil {
		return err
	}
	return cmp.Or(rules.SetGuardedValue(&q.Guarded.Write, m.Value, lifetimeOf(m.Ttl, m.Expires), time.Now()), s.Limits.Check(q))
}

// parseGuardedKeys returns the query of a request. It has a database even after an error.
func (s *Service) parseGuardedKeys(m *dynamov1.GuardedKeysRequest) (rules.KeysQuery, error) {
	database, err := parseDatabase(m.Database)
	return rules.KeysQuery{
		Database: cmp.Or(database, kvstore.DefaultDatabase), Prefix: m.Prefix, Limit: int(m.Limit), Cursor: string(m.Cursor), Values: m.Values,
		Private: s.Users.HasFile(), // see KeysQuery.PassesOtherKeys
	}, err
}

// returnsPresent reports whether the failure of a write may have the value of its key: the client has asked for it, and
// may read it.
func (t *session) returnsPresent(ctx context.Context, r *dynamov1.Request, q *clientop.Request) bool {
	c := cmp.Or(r.GetGuardedPut().GetCondition(), r.GetGuardedDelete().GetCondition())
	return c.GetReturnPresent() && check(ctx, t.access, clientop.OpGuardedGet, keysOf(q)) == nil
}

// addPresent adds what a guarded key has to the failure of a write that has lost, if it can be sent.
func (c *call) addPresent(f *failure, v *clientop.GuardedValue) {
	if size := int64(len(v.Data)); rules.IsReadable(v) && size <= c.session.maxReply && c.reserve(size) {
		f.Present = guardedValueOf(v)
	}
}

func guardedValueOf(v *clientop.GuardedValue) *dynamov1.GuardedValue {
	return &dynamov1.GuardedValue{Version: v.Version, Data: v.Data, Expires: v.Expires}
}

// guardedGotOf returns the reply to a read of a guarded key.
func guardedGotOf(_ *clientop.Request, r clientop.Result) *dynamov1.GuardedValue {
	if r.Code == contract.CodeNotFound {
		return new(dynamov1.GuardedValue)
	}
	return guardedValueOf(r.Guarded)
}

// guardedWrittenOf returns the reply to a write of a guarded key.
func guardedWrittenOf(_ *clientop.Request, r clientop.Result) *dynamov1.GuardedWriteReply {
	return &dynamov1.GuardedWriteReply{Version: r.Guarded.Version}
}
