package client

import (
	"bytes"
	"context"
	"iter"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/public/opaque"
	"github.com/dynamo-kv/dynamo/internal/public/wrap"
)

// Guarded returns the guarded key with a name: a linearizable key that supports compare-and-set. It sends no
// request. The options apply to each of its requests, but [WithTTL] and [WithExpires] only to those that store a value.
func (c *Client) Guarded(key string, options ...Option) *Guarded {
	return wrap.Guarded(&guardedKey{c, key}, options)
}

// GuardedKeys lists the guarded keys that begin with prefix, like [Client.Keys]. They are those of database 1, unless
// [WithDatabase] names another one.
func (c *Client) GuardedKeys(ctx context.Context, prefix string, options ...Option) iter.Seq2[string, error] {
	return c.keys(ctx, opGuardedList, prefix, options)
}

// GuardedEntries is [Client.GuardedKeys] with the value and the version of each key.
func (c *Client) GuardedEntries(ctx context.Context, prefix string, options ...Option) iter.Seq2[Entry, error] {
	return c.entries(ctx, opGuardedList, prefix, options)
}

// guardedKey implements opaque.GuardedKey.
type guardedKey struct {
	client *Client
	key    string
}

// Do implements opaque.GuardedKey.
func (k *guardedKey) Do(ctx context.Context, q *opaque.GuardedRequest) (*opaque.GuardedResult, error) {
	ops := [...]op{
		opaque.GuardedGet: opGuardedGet, opaque.GuardedPut: opGuardedPut, opaque.GuardedDelete: opGuardedDelete,
		opaque.GuardedGetExpiry: opGuardedGetExpiry, opaque.GuardedSetExpiry: opGuardedSetExpiry,
	}
	r := k.client.newRequest(ops[q.Op], k.key, nil, nil)
	defer k.client.recycle(r)
	r.Database, r.Lifetime, r.Timeout, r.RequestID, r.Wait = q.Database, q.Lifetime, q.Timeout, q.RequestID, q.Wait
	if r.op.writes() {
		r.once, r.hedged, r.value = !q.Hedged, q.Hedged, bytes.Clone(q.Value)
		r.condition = &dynamov1.Condition{ // the kinds have the same numbers
			Kind: dynamov1.ConditionKind(q.If.Kind), Version: q.If.Version, Losses: q.Losses, ReturnPresent: q.Present,
		}
	}
	if r.op == opGuardedGetExpiry || r.op == opGuardedSetExpiry {
		at, left, err := k.client.doExpiry(ctx, r)
		return &opaque.GuardedResult{Expires: at, Left: left}, err
	}
	reply, err := k.client.do(ctx, r)
	switch {
	case err != nil:
		return guardedResultOf(reply.GetFailure().GetPresent()), err
	case r.op.writes():
		return &opaque.GuardedResult{Version: reply.GetGuardedWritten().GetVersion()}, nil
	}
	return guardedResultOf(reply.GetGuardedGot()), nil
}

// Closed implements opaque.GuardedKey.
func (k *guardedKey) Closed() <-chan struct{} { return k.client.ctx.Done() }

// guardedResultOf returns the value that a node has sent, or nil if it has sent none.
func guardedResultOf(v *dynamov1.GuardedValue) *opaque.GuardedResult {
	if v == nil {
		return nil
	}
	return &opaque.GuardedResult{Version: v.GetVersion(), Data: v.GetData(), Expires: v.GetExpires()}
}

// setGuarded sets the operation of a message to a request for guarded keys.
func (r *request) setGuarded(m *dynamov1.Request) {
	database := uint32(r.Database)
	switch r.op {
	case opGuardedGet:
		m.Op = &dynamov1.Request_GuardedGet{GuardedGet: &dynamov1.GuardedGetRequest{Key: r.key, Database: database, Wait: r.waitMessage()}}
	case opGuardedPut:
		m.Op = &dynamov1.Request_GuardedPut{GuardedPut: &dynamov1.GuardedPutRequest{
			Key: r.key, Database: database, Condition: r.condition, Value: r.value, Ttl: uint64(r.Lifetime.TTL), Expires: expiresOf(r.Lifetime),
		}}
	case opGuardedDelete:
		m.Op = &dynamov1.Request_GuardedDelete{GuardedDelete: &dynamov1.GuardedDeleteRequest{Key: r.key, Database: database, Condition: r.condition}}
	default:
		m.Op = &dynamov1.Request_GuardedKeys{GuardedKeys: &dynamov1.GuardedKeysRequest{
			Prefix: r.key, Cursor: []byte(r.page), Database: database, Values: r.values,
		}}
	}
}
