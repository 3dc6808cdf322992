package client

import (
	"bytes"
	"cmp"
	"context"
	crand "crypto/rand"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/public/wrap"
)

// Put stores value under key and returns a context that covers it. seen is the context of
// the versions that the new value replaces. With a nil context the value becomes a sibling
// of the stored versions, so the 101st such put fails with ErrTooManySiblings. With
// [Overwrite] it replaces all versions that the coordinator has stored.
//
// The Outcome of an error says whether the value may have been stored.
func (c *Client) Put(ctx context.Context, key string, value []byte, seen *Context, options ...Option) (*Context, error) {
	r := c.newRequest(opPut, key, seen, options)
	r.value = bytes.Clone(value)
	return c.write(ctx, r)
}

// Delete deletes the versions that seen covers. With a nil context and [Overwrite] it
// deletes all stored versions. Versions that seen does not cover remain. It is no error if
// the key does not exist.
func (c *Client) Delete(ctx context.Context, key string, seen *Context, options ...Option) (*Context, error) {
	return c.write(ctx, c.newRequest(opDelete, key, seen, options))
}

// Get reads key. If the key does not exist, the error is ErrKeyNotFound and the result is
// not nil: its context covers the tombstones that were found.
func (c *Client) Get(ctx context.Context, key string, options ...Option) (*GetResult, error) {
	r := c.newRequest(opGet, key, nil, options)
	defer c.recycle(r)
	reply, err := c.do(ctx, r)
	if err != nil {
		return nil, err
	}
	result, err := resultOf(r.key, reply.GetGot())
	if err != nil {
		return nil, malformed(r, err)
	}
	if r.Latest && len(result.Values) > 1 { // the node has an older release
		result.Values = onlyNewest(result.Values)
	}
	if r.Report != nil {
		*r.Report = result.Quorum
	}
	if len(result.Values) == 0 {
		return result, &Error{Op: r.op.String(), Kind: ErrKeyNotFound, RequestID: r.RequestID}
	}
	return result, nil
}

func (c *Client) write(ctx context.Context, r *request) (*Context, error) {
	defer c.recycle(r)
	reply, err := c.do(ctx, r)
	if err != nil {
		return nil, err
	}
	w := reply.GetWritten()
	r.reportQuorum(w.GetReplicas(), w.GetHinted(), w.GetRequired())
	seen, err := version.DecodeContext(w.GetContext())
	if err != nil {
		return nil, malformed(r, err)
	}
	return wrap.Context(seen), nil
}

func newWriteID() (id version.WriteID) {
	_, _ = crand.Read(id[:]) // crypto/rand never returns an error
	return id
}

// newRequest returns a request for the arguments, with an ID if it writes an ordinary key. Its Err has the first invalid option.
func (c *Client) newRequest(o op, key string, seen *Context, options []Option) *request {
	r := c.requests.Get().(*request)
	r.op, r.key = o, append(r.key, key...)
	r.apply(options)
	if o.writes() && !o.isGuarded() && r.WriteID.IsZero() {
		r.WriteID = newWriteID()
	}
	if seen = cmp.Or(seen, r.Seen); seen != nil {
		r.context = wrap.Inner(seen).AppendBinary(r.context)
	}
	return r
}

// recycle returns the request to the pool, unless an attempt still uses it.
func (c *Client) recycle(r *request) {
	if r.unanswered > 0 {
		r.abandon()
		return
	}
	clear(r.tried)
	*r = request{key: r.key[:0], context: r.context[:0], attempts: attempts{answers: r.answers, timer: r.timer, tried: r.tried[:0]}}
	c.requests.Put(r)
}

// resultOf returns the result that a node has sent for a key.
func resultOf(key []byte, m *dynamov1.GetReply) (*GetResult, error) {
	values, err := versionsOf(m.GetValues())
	if err != nil {
		return nil, err
	}
	seen := version.NewContext(key, version.Clock{}) // for a key that was never written
	if b := m.GetContext(); len(b) > 0 {
		if seen, err = version.DecodeContext(b); err != nil {
			return nil, err
		}
	}
	return &GetResult{
		Values: values, Context: wrap.Context(seen),
		Quorum: QuorumMet{Replicas: int(m.GetReplicas()), Fallbacks: int(m.GetFallbacks()), Required: int(m.GetRequired())},
	}, nil
}

func versionsOf(values []*dynamov1.Value) (out []Version, err error) {
	out = make([]Version, len(values))
	for i, v := range values {
		var clock version.Clock // a guarded key has none
		if len(v.GetClock()) > 0 {
			if clock, _, err = version.DecodeClock(v.GetClock()); err != nil {
				return nil, err
			}
		}
		data := v.GetData()
		if data == nil {
			data = []byte{}
		}
		wrap.SetVersion(&out[i], data, clock, v.GetTimestamp(), v.GetExpires())
	}
	return out, nil
}

// onlyNewest returns the sibling that a node returns for [Latest]: of those with the latest timestamp, the last one.
func onlyNewest(values []Version) []Version {
	newest := 0
	for i := range values {
		if !values[i].Timestamp.Before(values[newest].Timestamp) {
			newest = i
		}
	}
	return values[newest : newest+1]
}
