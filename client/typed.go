package client

import (
	"context"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/typed"
	"github.com/dynamo-kv/dynamo/internal/types"
)

// Counter is a number to which many clients can add at the same time. Add(ctx, n) returns the
// new number, and Value(ctx) the present one. Both are 0 if the key does not exist.
//
// A counter is also a value: Get returns the number as text, and Put sets it. The client does
// not repeat an Add that a node may have executed. If the outcome of its error is [Unknown], read
// the value before you repeat it.
type Counter = typed.Counter

// Set is a set of members, which are strings with any bytes. Add(ctx, members...) and
// Remove(ctx, members...) change it in one step, Members(ctx) returns all members in order, and
// Contains(ctx, member) reports whether it has one. A member that is added and removed at the
// same time stays. A set without members does not exist.
type Set = typed.Set

// Map is a map from fields to values. Put(ctx, field, value) sets a field, and
// Add(ctx, field, n) adds to the number in it and returns the new one, like [Counter]. Get(ctx,
// field) returns a value, or [ErrKeyNotFound] without the field. All(ctx) returns all fields, and
// Remove(ctx, fields...) removes some. If a field is put twice at the same time, the later value
// stays. A map without fields does not exist.
type Map = typed.Map

// Counter returns the counter with a key. It sends no request. The options apply to each request
// of the counter, so use [WithIdempotencyKey] for a single change.
func (c *Client) Counter(key string, options ...Option) *Counter {
	return typed.NewCounter(&typedKey{c, key, options})
}

// Set returns the set with a key, like [Client.Counter].
func (c *Client) Set(key string, options ...Option) *Set {
	return typed.NewSet(&typedKey{c, key, options})
}

// Map returns the map with a key, like [Client.Counter].
func (c *Client) Map(key string, options ...Option) *Map {
	return typed.NewMap(&typedKey{c, key, options})
}

// typedKey implements typed.Key.
type typedKey struct {
	client  *Client
	key     string
	options []Option
}

// Fields implements typed.Key.
func (k *typedKey) Fields(ctx context.Context, names ...string) (types.Type, []types.Field, error) {
	r := k.client.newRequest(opFields, k.key, nil, k.options)
	defer k.client.recycle(r)
	for _, name := range names {
		r.names = append(r.names, []byte(name))
	}
	reply, err := k.client.do(ctx, r)
	if err != nil {
		return types.None, nil, err
	}
	m := reply.GetFields()
	r.reportQuorum(m.GetReplicas(), m.GetFallbacks(), m.GetRequired())
	fields := make([]types.Field, len(m.GetFields()))
	for i, f := range m.GetFields() {
		fields[i] = types.Field{Name: f.GetName(), Value: append([]byte{}, f.GetValue()...)}
	}
	return types.Type(m.GetType()), fields, nil
}

// Update implements typed.Key.
func (k *typedKey) Update(ctx context.Context, u types.Update) (int64, error) {
	r := k.client.newRequest(opUpdate, k.key, nil, k.options)
	defer k.client.recycle(r)
	r.reject(u.Check())
	r.counts = u.Counts()
	r.overwrite = true // the next change gets the same coordinator, and each of them has a part of a counter
	// The types and actions have the same numbers in both packages.
	r.update = &dynamov1.UpdateRequest{
		Key: []byte(k.key), Type: dynamov1.KeyType(u.Type), Changes: make([]*dynamov1.Change, len(u.Changes)),
		W: r.w, Quorum: r.quorum, WriteId: r.writeID[:],
	}
	for i, c := range u.Changes {
		r.update.Changes[i] = &dynamov1.Change{Action: dynamov1.Action(c.Action), Field: c.Field, Value: c.Value, Number: c.Number}
	}
	r.updateBytes = r.update.SizeVT()
	reply, err := k.client.do(ctx, r)
	if err != nil {
		return 0, err
	}
	m := reply.GetUpdated()
	r.reportQuorum(m.GetReplicas(), m.GetHinted(), m.GetRequired())
	return m.GetNumber(), nil
}
