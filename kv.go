package dynamo

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/public/opaque"
	"github.com/dynamo-kv/dynamo/internal/public/wrap"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// Put stores a value and returns a context that covers it and all that c covers. The value
// replaces what c covers, which the caller has read before. With a nil c it replaces nothing and
// becomes a sibling of the stored values, so the 101st such put fails with ErrTooManySiblings. With
// [Overwrite] it replaces all values that the coordinator has stored.
//
// After an error, its Outcome says whether the value may still appear.
func (n *Node) Put(ctx context.Context, key string, value []byte, c *Context, options ...Option) (*Context, error) {
	r := n.request(core.OpPut, opaque.Write, key, c, options)
	r.Value = bytes.Clone(value)
	return n.write(ctx, r)
}

// Delete deletes the values that c covers. With a nil c it needs [Overwrite], and deletes all values
// that the coordinator has stored. Values that c does not cover remain. It is no error if the key
// does not exist.
func (n *Node) Delete(ctx context.Context, key string, c *Context, options ...Option) (*Context, error) {
	return n.write(ctx, n.request(core.OpDelete, opaque.Delete, key, c, options))
}

// Get reads a key. If the key does not exist, Get returns ErrKeyNotFound and a result without
// values. The context of this result covers the deletes that the read found.
func (n *Node) Get(ctx context.Context, key string, options ...Option) (*GetResult, error) {
	r := n.request(core.OpGet, opaque.Get, key, nil, options)
	result, err := n.do(ctx, r)
	if err != nil && !errors.Is(err, ErrKeyNotFound) {
		return nil, err
	}
	return resultOf(r.Key, result), err
}

func (n *Node) write(ctx context.Context, r *request) (*Context, error) {
	result, err := n.do(ctx, r)
	if err != nil {
		return nil, err
	}
	return wrap.Context(version.ContextAt(uint64(r.Key.Position()), result.Context)), nil
}

// do checks and executes a request.
func (n *Node) do(ctx context.Context, r *request) (core.Result, error) {
	result, e := n.execute(ctx, r)
	return result, named(e, r.name)
}

func (n *Node) execute(ctx context.Context, r *request) (core.Result, *Error) {
	if err := r.check(); err != nil {
		return core.Result{}, refused(r.Op, err)
	}
	if errors.Is(ctx.Err(), context.Canceled) { // the node would begin the request before it looks at ctx
		return core.Result{}, &Error{Op: r.Op.String(), Kind: context.Canceled, Outcome: outcomeOf(r.Op, core.NotWritten)}
	}
	r.BeginBy = core.Never // if the node stands still, its caller does too
	result, err := n.send(ctx, r)
	if err != nil {
		e := n.unavailable(r.Op.String(), err)
		e.Outcome = outcomeOf(r.Op, core.NotWritten)
		return core.Result{}, e
	}
	result = rules.AsValue(&r.Request, result)
	if r.met != nil {
		*r.met = quorumMet(r.Op, result)
	}
	if e := failed(ctx, r.Op, result); e != nil {
		if result.Code == core.CodeStopped {
			e.Cause = n.Err()
		}
		if open := rules.OpenBreakers(backend{n.service}, r.Key, result.Code); len(open) > 0 {
			e.Detail, e.Cause = e.Detail+rules.ExplainBreakers(open), errors.Join(e.Cause, ErrBreakerOpen)
		}
		return result, e
	}
	if r.Op == core.OpGet && !r.Options.Typed && len(result.Set.Live()) == 0 {
		return result, &Error{Op: r.Op.String(), Kind: ErrKeyNotFound}
	}
	return result, nil
}

// send gives a request to the node. A get that waits is repeated.
func (n *Node) send(ctx context.Context, r *request) (core.Result, error) {
	timeout := cmp.Or(r.timeout, r.limits.DefaultTimeout(&r.Request))
	if r.wait == nil {
		return n.service.Do(ctx, &r.Request, within(ctx, timeout))
	}
	watches, err := n.service.Watches()
	if err != nil {
		return core.Result{}, err
	}
	waiter, err := watches.Admit(rules.WaitingClient{})
	if err != nil {
		return core.NotExecuted(core.CodeOverloaded), nil
	}
	defer waiter.Close()
	result, err := waiter.Await(ctx, &r.Request, rules.WaitWhile(r.wait.Tag, r.wait.For), func(q *core.Request) core.Result {
		return backend{n.service}.Do(ctx, q, within(ctx, timeout))
	})
	if ctx.Err() != nil {
		result = core.NotExecuted(core.CodeTimeout)
	}
	return result, err
}

// maxMargin limits the time by which a request ends before the deadline of its context. So the
// caller gets the error of the request, which says how many replicas answered.
const maxMargin = 5 * time.Millisecond

// within returns the timeout of a request, or the time until a little before the deadline of ctx if
// that is shorter.
func within(ctx context.Context, timeout time.Duration) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return timeout
	}
	left := time.Until(deadline)
	return min(timeout, left-min(maxMargin, left/10))
}

func resultOf(key core.Key, r core.Result) *GetResult {
	var few [2]rules.Shown // saves an allocation, because most keys have one value
	return &GetResult{
		Values:  versionsOf(rules.Show(few[:0], r.Set)),
		Context: wrap.Context(version.ContextAt(uint64(key.Position()), r.Context)),
		Quorum:  quorumMet(core.OpGet, r),
	}
}

func versionsOf(shown []rules.Shown) []Version {
	out := make([]Version, len(shown))
	for i, v := range shown {
		wrap.SetVersion(&out[i], bytes.Clone(v.Data), v.Clock, v.Timestamp, v.Expires)
	}
	return out
}

func quorumMet(op core.Op, r core.Result) QuorumMet {
	met := QuorumMet{Replicas: r.Acknowledged, Required: r.Required}
	if op == core.OpGet {
		met.Fallbacks = r.Fallbacks
	} else {
		met.Hinted = r.Fallbacks
	}
	return met
}
