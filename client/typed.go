package client

import (
	"context"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/public/wrap"
)

// Counter returns the counter with a key. It sends no request. The options apply to each request
// of the counter, so use [WithIdempotencyKey] for a single change.
func (c *Client) Counter(key string, options ...Option) *Counter {
	return wrap.Typed[Counter](typedKey{c, key, options})
}

// Set returns the set with a key, like [Client.Counter].
func (c *Client) Set(key string, options ...Option) *Set {
	return wrap.Typed[Set](typedKey{c, key, options})
}

// Map returns the map with a key, like [Client.Counter].
func (c *Client) Map(key string, options ...Option) *Map {
	return wrap.Typed[Map](typedKey{c, key, options})
}

// typedKey implements opaque.Key and opaque.Expiry.
type typedKey struct {
	client  *Client
	key     string
	options []Option
}

// Fields implements opaque.Key.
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
	if (r.Blocking || r.Seen != nil) && !m.GetOptionsApplied() {
		return types.None, nil, refused(r, &Error{
			Kind: ErrUnsupported, Detail: "the node's release ignores BlockingRepair and WithSeen for counters, sets and maps; upgrade all nodes",
		})
	}
	r.reportQuorum(m.GetReplicas(), m.GetFallbacks(), m.GetRequired())
	r.reportContext(m.GetContext())
	return types.Type(m.GetType()), fieldsOf(m.GetFields()), nil
}

func fieldsOf(in []*dynamov1.Field) []types.Field {
	fields := make([]types.Field, len(in))
	for i, f := range in {
		fields[i] = types.Field{Name: f.GetName(), Value: append([]byte{}, f.GetValue()...)}
	}
	return fields
}

// Update implements opaque.Key.
func (k *typedKey) Update(ctx context.Context, u types.Update) (int64, error) {
	r := k.client.newRequest(opUpdate, k.key, nil, k.options)
	defer k.client.recycle(r)
	r.Reject(u.Check())
	r.once = u.Counts()
	// The types and actions have the same numbers in both packages.
	r.update = &dynamov1.UpdateRequest{
		Key: []byte(k.key), Type: dynamov1.KeyType(u.Type), Changes: make([]*dynamov1.Change, len(u.Changes)),
		W: r.W, Quorum: r.quorum(), WriteId: r.WriteID[:], Ttl: uint64(r.Lifetime.TTL), Expires: expiresOf(r.Lifetime), Seen: r.context,
	}
	for i, c := range u.Changes {
		r.update.Changes[i] = &dynamov1.Change{Action: dynamov1.Action(c.Action), Field: c.Field, Value: c.Value, Number: c.Number}
	}
	r.updateBytes = r.update.SizeVT() - len(r.context)
	reply, err := k.client.do(ctx, r)
	if err != nil {
		return 0, err
	}
	m := reply.GetUpdated()
	r.reportQuorum(m.GetReplicas(), m.GetHinted(), m.GetRequired())
	r.reportContext(m.GetContext())
	return m.GetNumber(), nil
}

// reportContext gives a session the context of a reply. Older nodes send none.
func (r *request) reportContext(encoded []byte) {
	if r.Remember == nil {
		return
	}
	if c, err := version.DecodeContext(encoded); err == nil {
		r.Remember(wrap.Context(c))
	}
}
