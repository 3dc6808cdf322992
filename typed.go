package dynamo

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/typed"
	"github.com/dynamo-kv/dynamo/internal/types"
)

// Counter is a number to which many clients can add at the same time, through any nodes. Add(ctx, n) returns the new
// number, and Value(ctx) the present one. Both are 0 if the key does not exist.
//
// A counter is also a value: Get returns the number as text, and Put sets it. After an error of Add with the outcome
// [Unknown], the number may have been added. Read the value before you repeat it.
type Counter = typed.Counter

// Set is a set of members, which are strings with any bytes. Add(ctx, members...) and Remove(ctx, members...) change
// it in one step, Members(ctx) returns all members in order, and Contains(ctx, member) reports whether it has one. A
// member that is added and removed at the same time stays. A set without members does not exist.
type Set = typed.Set

// Map is a map from fields to values. Put(ctx, field, value) sets a field, and Add(ctx, field, n) adds to the number in
// it and returns the new one. Get(ctx, field) returns a value, or [ErrKeyNotFound] without the field. All(ctx) returns
// all fields, and Remove(ctx, fields...) removes some. If a field is put twice at the same time, the later value
// stays. A map without fields does not exist.
type Map = typed.Map

// Counter returns the counter with a key. It sends no request. The options apply to each request of the counter, so use
// [WithIdempotencyKey] for a single change.
func (n *Node) Counter(key string, options ...Option) *Counter {
	return typed.NewCounter(&typedKey{n, key, options})
}

// Set returns the set with a key, like [Node.Counter].
func (n *Node) Set(key string, options ...Option) *Set {
	return typed.NewSet(&typedKey{n, key, options})
}

// Map returns the map with a key, like [Node.Counter].
func (n *Node) Map(key string, options ...Option) *Map {
	return typed.NewMap(&typedKey{n, key, options})
}

// typedKey implements typed.Key.
type typedKey struct {
	node    *Node
	key     string
	options []Option
}

// Fields implements typed.Key.
func (k *typedKey) Fields(ctx context.Context, _ ...string) (types.Type, []types.Field, error) {
	r := k.node.request(core.OpGet, k.key, nil, k.options)
	r.Options.Typed = true
	result, err := k.node.do(ctx, r)
	if err != nil {
		return types.None, nil, err
	}
	typ, fields := types.Read(result.Set, time.Now().UnixNano())
	for i := range fields {
		fields[i].Value = bytes.Clone(fields[i].Value) // the caller may change it
	}
	return typ, fields, nil
}

// Update implements typed.Key.
func (k *typedKey) Update(ctx context.Context, u types.Update) (int64, error) {
	r := k.node.request(core.OpUpdate, k.key, nil, k.options)
	r.setErr(u.Check())
	u.Detach() // the request may outlive this call
	if r.lifetime.TTL != 0 || !r.lifetime.Expires.IsZero() {
		r.setErr(errors.New("WithTTL and WithExpires are only allowed for puts"))
	}
	r.Update = &u
	result, err := k.node.do(ctx, r)
	return result.Number, err
}
