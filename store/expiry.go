package store

import (
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/box"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// Expiry reads and changes when a key of any type expires, and leaves its content as it is. Its calls fail with
// [ErrKeyNotFound] if the key does not exist. The method Expiry of a node, of a client and of [Guarded] returns one.
//
// Of several siblings, reads show the expiry of the newest one, and changes apply to all.
type Expiry struct{ expiryBox }

// Time returns when the key expires, or the zero time if it never does.
func (e *Expiry) Time(ctx context.Context) (time.Time, error) {
	at, _, err := box.Content(e.expiryBox).Expiry(ctx)
	if at == 0 {
		return time.Time{}, err
	}
	return time.Unix(0, at).UTC(), err
}

// TTL returns the time until the key expires, or 0 if it never does.
func (e *Expiry) TTL(ctx context.Context) (time.Duration, error) {
	_, left, err := box.Content(e.expiryBox).Expiry(ctx)
	return left, err
}

// SetTTL makes the key expire after d, which is at least 1 ms and at most 100 years.
func (e *Expiry) SetTTL(ctx context.Context, d time.Duration) error { return e.set(ctx, WithTTL(d)) }

// SetTime makes the key expire at t, which is in the future. A zero t means never.
func (e *Expiry) SetTime(ctx context.Context, t time.Time) error { return e.set(ctx, WithExpires(t)) }

// Remove removes the expiry, so that the key stays.
func (e *Expiry) Remove(ctx context.Context) error { return e.SetTime(ctx, time.Time{}) }

func (e *Expiry) set(ctx context.Context, lifetime Option) error {
	var o options
	if lifetime(&o); o.Err != nil {
		return &Error{Op: "update", Kind: ErrInvalidRequest, Outcome: NotWritten, Detail: o.Err.Error()}
	}
	return box.Content(e.expiryBox).SetExpiry(ctx, o.Lifetime)
}

// Expiry returns the expiry of the key, which may also be a set or a hash of a Redis client. It sends no request. Each
// change of the expiry gives the key a new version.
func (g *Guarded) Expiry() *Expiry {
	e := new(Expiry)
	*box.Open(e) = guardedExpiry{g}
	return e
}

// guardedExpiry implements request.Expiry.
type guardedExpiry struct{ key *Guarded }

func (e guardedExpiry) Expiry(ctx context.Context) (at int64, left time.Duration, err error) {
	r, err := e.key.do(ctx, e.key.request(clientop.OpGuardedGetExpiry, nil))
	if err != nil {
		return 0, 0, err
	}
	return r.Expires, r.Left, nil
}

func (e guardedExpiry) SetExpiry(ctx context.Context, l contract.Lifetime) error {
	q := e.key.request(clientop.OpGuardedSetExpiry, nil)
	q.Lifetime = l
	_, err := e.key.do(ctx, q)
	return err
}
