package store

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/box"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/request"
)

// GuardedStore is a [Store] with guarded keys. A *dynamo.Node and a *client.Client implement it.
type GuardedStore interface {
	Store

	// Guarded returns the guarded key with a name. It sends no request. The options apply to each of its requests, but
	// WithTTL and WithExpires only to those that store a value. Conditions belong to a single write.
	Guarded(key string, options ...Option) *Guarded

	// GuardedKeys lists the guarded keys of a database that begin with prefix, like Keys.
	GuardedKeys(ctx context.Context, prefix string, options ...Option) iter.Seq2[string, error]
}

// Guarded is a linearizable key that supports compare-and-set: of several concurrent conditional writes, only one wins.
// A majority of its owners decides each request, so it has no siblings. Without this majority its requests fail with
// [ErrNoMajority] or [ErrTimeout]. It is separate from an ordinary key with the same name.
//
// Each write returns a version that is higher than all earlier ones of the key, also after the key was deleted or has
// expired. So it can serve as a fencing token.
//
// Nothing repeats a write whose outcome is [Unknown]. Read the key then, which shows the final outcome. If the
// context was cancelled or the connection was lost, the write can still take effect until its timeout has passed.
//
// [GuardedStore.Guarded] returns one. It is safe for concurrent use.
type Guarded struct{ guardedBox }

// GuardedValue is what a guarded key has. It is zero if the key does not exist.
type GuardedValue struct {
	Data    []byte    // a copy, which the caller may change
	Version uint64    // of the write that has stored the value; below 2^63
	Expires time.Time // when the value expires, or zero if it never does
}

// Exists reports whether the key has a value.
func (v GuardedValue) Exists() bool { return v.Version != 0 }

// The function of [Guarded.Change] returns one of these in place of a new value. Change does not return them.
var (
	// ErrUnchanged leaves the key as it is.
	ErrUnchanged = errors.New("leave the key unchanged")
	// ErrDelete deletes the key.
	ErrDelete = errors.New("delete the key")
)

// errChange is the kind of an error that the function of Change has returned.
var errChange = errors.New("the change function failed")

// Get reads the key. The error is [ErrKeyNotFound] if it does not exist, and [ErrWrongType] if a Redis client has made
// it a set or a hash.
func (g *Guarded) Get(ctx context.Context, options ...Option) (GuardedValue, error) {
	q := g.request(clientop.OpGuardedGet, options)
	r, err := g.do(ctx, q)
	if err == nil && r.Version == 0 {
		err = &Error{Op: q.Op.String(), Kind: ErrKeyNotFound, RequestID: q.RequestID}
	}
	if err != nil {
		return GuardedValue{}, err
	}
	return guardedValueOf(r), nil
}

// Wait reads the key when it no longer has a version, or else after a time of at most a minute. The version 0 stands for a key
// that does not exist, and so does the zero result.
func (g *Guarded) Wait(ctx context.Context, version uint64, most time.Duration, options ...Option) (GuardedValue, error) {
	q := g.request(clientop.OpGuardedGet, options)
	q.Reject(contract.CheckWait(most))
	q.Wait = &request.Wait{For: most, Tag: version}
	r, err := g.do(ctx, q)
	if err != nil {
		return GuardedValue{}, err
	}
	return guardedValueOf(r), nil
}

// Put stores a value, up to the node's MaxValueBytes, and returns its version. With [IfMissing], [IfExists] or [IfVersion] it fails with
// [ErrConditionFailed] unless the condition holds; then [*ConditionError] has the present version. The value expires only
// with [WithTTL] or [WithExpires].
func (g *Guarded) Put(ctx context.Context, value []byte, options ...Option) (version uint64, err error) {
	return g.write(ctx, clientop.OpGuardedWrite, value, options)
}

// Delete deletes the key and returns the version of the delete. It takes the same conditions as [Guarded.Put]. Without
// one it is no error if the key does not exist.
func (g *Guarded) Delete(ctx context.Context, options ...Option) (version uint64, err error) {
	return g.write(ctx, clientop.OpGuardedDelete, nil, options)
}

// Add adds n to the integer in the key in one step, and returns the sum. A missing key counts as 0, unless [IfExists] is given,
// which is the only condition. Without [WithTTL] and [WithExpires] the key keeps its expiry. The error is [ErrNotNumber] if
// the value or the sum is no integer of 64 bits.
func (g *Guarded) Add(ctx context.Context, n int64, options ...Option) (int64, error) {
	q := g.request(clientop.OpGuardedAdd, options)
	q.Amount = n
	r, err := g.do(ctx, q)
	if err != nil {
		return 0, err
	}
	return r.Number, nil
}

// Change reads the key, calls change, and stores its result if the key is still unchanged. If another write has come
// between, it calls change again with the newer value, until it wins or ctx ends. So change must have no side effects.
// Change returns the version of its write.
//
// If change returns [ErrDelete], the key is deleted. After [ErrUnchanged] nothing is written, and Change returns the
// version that change has seen. Any other error ends Change, whose error wraps it. So does a request that fails.
//
// The key keeps its expiry, unless [WithTTL] or [WithExpires] sets or removes it; see also [KeepExpiry]. [WithTimeout]
// applies to each request.
func (g *Guarded) Change(ctx context.Context, change func(old GuardedValue) ([]byte, error), options ...Option) (version uint64, err error) {
	o := g.request(clientop.OpGuardedWrite, options)
	keepExpiry := o.KeepExpiry || !o.SetsExpiry()
	o.KeepExpiry = false // the requests do not take it
	if o.If.Kind != clientop.Always {
		o.Reject(errors.New("conditions are not allowed for Change, which writes if the key has the version that it has read"))
	}
	if err := o.Check(); err != nil {
		return 0, &Error{Op: o.Op.String(), Kind: ErrInvalidRequest, Outcome: NotWritten, Detail: err.Error(), RequestID: o.RequestID}
	}
	var present *request.State // nil: not known
	var refused time.Time      // the latest expiry that a node has refused to keep
	for losses := uint32(0); ; losses++ {
		if present == nil {
			if present, err = g.do(ctx, requestOf(clientop.OpGuardedGet, o)); err != nil {
				return 0, notWritten(err)
			}
		}
		old := guardedValueOf(present)
		q, err := changeOf(old, change, o, keepExpiry)
		if errors.Is(err, ErrUnchanged) {
			return old.Version, nil
		}
		if err != nil {
			return 0, &Error{Op: clientop.OpGuardedWrite.String(), Kind: errChange, Outcome: NotWritten, Detail: err.Error(), Cause: err}
		}
		q.Losses = losses
		if present, err = g.do(ctx, q); err == nil {
			return present.Version, nil
		}
		// Nodes refuse an expiry that has passed since the read. If they refuse the same one again, the reason is another.
		mayHaveExpired := keepExpiry && errors.Is(err, ErrInvalidRequest) && !old.Expires.IsZero() && !old.Expires.Equal(refused)
		if mayHaveExpired {
			refused = old.Expires
		} else if !errors.Is(err, ErrConditionFailed) {
			return 0, err
		}
		if ctx.Err() != nil {
			return 0, changeEnded(ctx)
		}
	}
}

// changeEnded returns the error of a change that has lost until its context has ended.
func changeEnded(ctx context.Context) error {
	e := &Error{Op: clientop.OpGuardedWrite.String(), Kind: ErrTimeout, Outcome: NotWritten, Detail: "other writes have won each time", Cause: ctx.Err()}
	if errors.Is(ctx.Err(), context.Canceled) {
		e.Kind = context.Canceled
	}
	return e
}

// changeOf calls the function of Change, and returns the write of its result or its error.
func changeOf(old GuardedValue, change func(GuardedValue) ([]byte, error), o *options, keepExpiry bool) (q *options, err error) {
	value, err := change(old)
	switch {
	case errors.Is(err, ErrDelete):
		q = requestOf(clientop.OpGuardedDelete, o)
	case err != nil:
		return nil, err
	default:
		q = requestOf(clientop.OpGuardedWrite, o)
		q.Value = value
		if keepExpiry && old.Exists() {
			q.Lifetime = contract.Lifetime{Expires: old.Expires}
		}
	}
	q.If, q.Present = ifVersion(old.Version), true
	return q, nil
}

// notWritten gives the error of a read the outcome NotWritten, because no write follows.
func notWritten(err error) error {
	if e, ok := errors.AsType[*Error](err); ok {
		e.Outcome = NotWritten
	}
	return err
}

func (g *Guarded) write(ctx context.Context, op clientop.Op, value []byte, options []Option) (uint64, error) {
	q := g.request(op, options)
	q.Value = value
	r, err := g.do(ctx, q)
	if err != nil {
		return 0, err
	}
	return r.Version, nil
}

func (g *Guarded) do(ctx context.Context, q *options) (*request.State, error) {
	return box.Content(g.guardedBox).Key.Do(ctx, q)
}

// request applies the options of the key, and then those of a call. A lifetime of the call replaces that of the key.
func (g *Guarded) request(op clientop.Op, ofCall []Option) *options {
	o := applied(box.Content(g.guardedBox).Options)
	o.Op = op
	if o.If.Kind != clientop.Always {
		o.Reject(errors.New("a condition belongs to a single write; pass it to Put or Delete"))
	}
	ofKey := o.Lifetime
	o.Lifetime = contract.Lifetime{}
	for _, option := range ofCall {
		option(o)
	}
	storesValue := op == clientop.OpGuardedWrite || op == clientop.OpGuardedAdd
	if storesValue && o.Lifetime == (contract.Lifetime{}) {
		o.Lifetime = ofKey
	}
	if o.Wait != nil {
		o.Reject(errors.New("WaitWhile does not apply to guarded keys; use Guarded.Wait"))
	}
	return o
}

// requestOf returns one of the requests of a call that makes several, with the options of that call.
func requestOf(op clientop.Op, ofCall *options) *options {
	q := *ofCall
	q.Op = op
	q.KeepFor(op)
	return &q
}

func guardedValueOf(r *request.State) GuardedValue {
	v := GuardedValue{Data: r.Data, Version: r.Version}
	if v.Exists() && v.Data == nil {
		v.Data = []byte{}
	}
	if r.Expires != 0 {
		v.Expires = time.Unix(0, r.Expires).UTC()
	}
	return v
}
