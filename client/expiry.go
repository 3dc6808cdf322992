package client

import (
	"cmp"
	"context"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/public/wrap"
)

// Expiry returns the expiry of a key of any type. It sends no request. The options apply to each of its requests.
func (c *Client) Expiry(key string, options ...Option) *Expiry {
	return wrap.Expiry(&typedKey{c, key, options})
}

// Expiry implements opaque.Expiry.
func (k *typedKey) Expiry(ctx context.Context) (at int64, left time.Duration, err error) {
	r := k.client.newRequest(opGetExpiry, k.key, nil, k.options)
	defer k.client.recycle(r)
	return k.client.doExpiry(ctx, r)
}

// SetExpiry implements opaque.Expiry.
func (k *typedKey) SetExpiry(ctx context.Context, l contract.Lifetime) error {
	r := k.client.newRequest(opSetExpiry, k.key, nil, k.options)
	defer k.client.recycle(r)
	r.Lifetime = l
	_, _, err := k.client.doExpiry(ctx, r)
	return err
}

// doExpiry executes a request that reads or sets an expiry.
func (c *Client) doExpiry(ctx context.Context, r *request) (at int64, left time.Duration, err error) {
	reply, err := c.do(ctx, r)
	if err != nil {
		return 0, 0, err
	}
	m := reply.GetExpiry()
	r.reportQuorum(m.GetReplicas(), m.GetFallbacks(), m.GetRequired())
	if !m.GetExists() {
		return 0, 0, &Error{Op: r.op.String(), Kind: ErrKeyNotFound, Outcome: r.outcome(), RequestID: r.RequestID}
	}
	return m.GetExpires(), time.Duration(m.GetTtl()), nil
}

// setExpiry sets the operation of a message to a request for an expiry.
func (r *request) setExpiry(m *dynamov1.Request) {
	database := uint32(0)
	if r.op.isGuarded() {
		database = uint32(cmp.Or(r.Database, 1))
	}
	if !r.op.writes() {
		m.Op = &dynamov1.Request_GetExpiry{GetExpiry: &dynamov1.GetExpiryRequest{
			Key: r.key, Database: database, R: r.R, Quorum: r.quorum(), BlockingRepair: r.Blocking, Seen: r.context,
		}}
		return
	}
	set := &dynamov1.SetExpiryRequest{
		Key: r.key, Database: database, Ttl: uint64(r.Lifetime.TTL), Expires: expiresOf(r.Lifetime), W: r.W, Quorum: r.quorum(),
	}
	if !r.WriteID.IsZero() {
		set.WriteId = r.WriteID[:]
	}
	m.Op = &dynamov1.Request_SetExpiry{SetExpiry: set}
}
