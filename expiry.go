package dynamo

import (
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/public/opaque"
	"github.com/dynamo-kv/dynamo/internal/public/wrap"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// Expiry returns the expiry of a key of any type. It sends no request. The options apply to each of its requests.
func (n *Node) Expiry(key string, options ...Option) *Expiry {
	return wrap.Expiry(&typedKey{n, key, options})
}

// Expiry implements opaque.Expiry.
func (k *typedKey) Expiry(ctx context.Context) (at int64, left time.Duration, err error) {
	r := k.node.request(core.OpGet, opaque.Read, k.key, nil, k.options)
	rules.ReadExpiry(&r.Request, 0)
	e, err := k.node.doExpiry(ctx, r)
	return e.At, e.Left, err
}

// SetExpiry implements opaque.Expiry.
func (k *typedKey) SetExpiry(ctx context.Context, l contract.Lifetime) error {
	r := k.node.request(core.OpUpdate, opaque.SetExpiry, k.key, nil, k.options)
	r.setErr(rules.SetExpiry(&r.Request, 0, l, time.Now()))
	_, err := k.node.doExpiry(ctx, r)
	return err
}

// doExpiry executes a request that reads or sets an expiry.
func (n *Node) doExpiry(ctx context.Context, r *request) (rules.Expiry, error) {
	result, err := n.do(ctx, r)
	if err != nil {
		return rules.Expiry{}, err
	}
	e := rules.ExpiryOf(r.Op, &result, time.Now())
	if !e.Exists {
		return e, named(failed(ctx, r.Op, core.NotExecuted(core.CodeNotFound)), r.name)
	}
	return e, nil
}
