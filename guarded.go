package dynamo

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/public/opaque"
	"github.com/dynamo-kv/dynamo/internal/public/wrap"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// Guarded returns the guarded key with a name: a linearizable key that supports compare-and-set. It sends no
// request. The options apply to each of its requests, but [WithTTL] and [WithExpires] only to those that store a value.
func (n *Node) Guarded(key string, options ...Option) *Guarded {
	return wrap.Guarded(&guardedKey{n, key}, options)
}

// GuardedKeys lists the guarded keys that begin with prefix, like [Node.Keys]. They are those of database 1, unless
// [WithDatabase] names another one.
func (n *Node) GuardedKeys(ctx context.Context, prefix string, options ...Option) iter.Seq2[string, error] {
	return pages(ctx, n.guardedList(prefix, false, options), keysOfPage)
}

// GuardedEntries is [Node.GuardedKeys] with the value and the version of each key.
func (n *Node) GuardedEntries(ctx context.Context, prefix string, options ...Option) iter.Seq2[Entry, error] {
	return pages(ctx, n.guardedList(prefix, true, options), entriesOfPage)
}

func (n *Node) guardedList(prefix string, values bool, options []Option) *list {
	o := wrap.Apply(options)
	q := rules.KeysQuery{Database: cmp.Or(o.Database, core.DefaultDatabase), Prefix: []byte(prefix), Values: values, Timeout: o.Timeout}
	return &list{node: n, read: rules.ListKeys, query: q, cursor: o.Cursor, name: o.RequestID, err: o.CheckGuardedList()}
}

// guardedKey implements opaque.GuardedKey.
type guardedKey struct {
	node *Node
	key  string
}

// Do implements opaque.GuardedKey.
func (k *guardedKey) Do(ctx context.Context, q *opaque.GuardedRequest) (*opaque.GuardedResult, error) {
	r := k.request(q)
	if r.Options.OnlyExpiry {
		e, err := k.node.doExpiry(ctx, r)
		return &opaque.GuardedResult{Expires: e.At, Left: e.Left}, err
	}
	result, err := k.node.do(ctx, r)
	switch {
	case errors.Is(err, ErrKeyNotFound):
		return new(opaque.GuardedResult), nil
	case err == nil, q.Present && result.Code == core.CodeConditionFailed && rules.IsReadable(result.Guarded):
		v := result.Guarded
		return &opaque.GuardedResult{Version: v.Version, Data: bytes.Clone(v.Data), Expires: v.Expires}, err
	}
	return nil, err
}

// Closed implements opaque.GuardedKey.
func (k *guardedKey) Closed() <-chan struct{} { return k.node.Done() }

func (k *guardedKey) request(q *opaque.GuardedRequest) *request {
	r := k.node.request(core.OpGuardedGet, opaque.Get, k.key, nil, nil)
	r.name, r.timeout, r.Guarded = q.RequestID, q.Timeout, &core.Guarded{Database: cmp.Or(q.Database, core.DefaultDatabase)}
	switch q.Op {
	case opaque.GuardedGet:
		r.wait = q.Wait
	case opaque.GuardedGetExpiry:
		rules.ReadExpiry(&r.Request, r.Guarded.Database)
	case opaque.GuardedSetExpiry:
		r.setErr(rules.SetExpiry(&r.Request, r.Guarded.Database, q.Lifetime, time.Now()))
	case opaque.GuardedPut, opaque.GuardedDelete:
		r.Op = core.OpGuardedWrite
		r.Guarded.Write = core.GuardedWrite{If: core.Condition(q.If.Kind), Version: q.If.Version, Losses: q.Losses} // the kinds have the same numbers
		if q.Op == opaque.GuardedPut {
			r.setErr(rules.SetGuardedValue(&r.Guarded.Write, bytes.Clone(q.Value), q.Lifetime, time.Now()))
		}
	}
	return r
}
