package dynamo

import (
	"bytes"
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/public/opaque"
	"github.com/dynamo-kv/dynamo/internal/public/wrap"
)

// Counter returns the counter with a key. It sends no request. The options apply to each request of the counter, so use
// [WithIdempotencyKey] for a single change.
func (n *Node) Counter(key string, options ...Option) *Counter {
	return wrap.Typed[Counter](typedKey{n, key, options})
}

// Set returns the set with a key, like [Node.Counter].
func (n *Node) Set(key string, options ...Option) *Set {
	return wrap.Typed[Set](typedKey{n, key, options})
}

// Map returns the map with a key, like [Node.Counter].
func (n *Node) Map(key string, options ...Option) *Map {
	return wrap.Typed[Map](typedKey{n, key, options})
}

// typedKey implements opaque.Key and opaque.Expiry.
type typedKey struct {
	node    *Node
	key     string
	options []Option
}

// Fields implements opaque.Key.
func (k *typedKey) Fields(ctx context.Context, _ ...string) (types.Type, []types.Field, error) {
	r := k.node.request(core.OpGet, opaque.Read, k.key, nil, k.options)
	r.Options.Typed = true
	result, err := k.node.do(ctx, r)
	if err != nil {
		return types.None, nil, err
	}
	r.reportContext(&result)
	typ, fields := types.Read(result.Set, time.Now().UnixNano())
	for i := range fields {
		fields[i].Value = bytes.Clone(fields[i].Value) // the caller may change it
	}
	return typ, fields, nil
}

// Update implements opaque.Key.
func (k *typedKey) Update(ctx context.Context, u types.Update) (int64, error) {
	r := k.node.request(core.OpUpdate, opaque.Write, k.key, nil, k.options)
	r.setErr(u.Check())
	u.Detach() // the request may outlive this call
	r.Update = &u
	result, err := k.node.do(ctx, r)
	if err == nil {
		r.reportContext(&result)
	}
	return result.Number, err
}

// reportContext gives a session the context of a result.
func (r *request) reportContext(result *core.Result) {
	if r.remember != nil {
		r.remember(wrap.Context(version.ContextAt(uint64(r.Key.Position()), result.Context)))
	}
}
