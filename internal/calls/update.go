package calls

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/store"
)

const (
	// maxUpdates limits how often Update reads and writes, if each write fails with the
	// outcome NotWritten.
	maxUpdates = 5

	// maxSettles limits how often Update merges siblings after its own write. Other writers
	// merge them as well.
	maxSettles = 3
)

// readWriter is a Store or a session.
type readWriter interface {
	Get(ctx context.Context, key string, options ...store.Option) (*store.GetResult, error)
	Put(ctx context.Context, key string, value []byte, seen *store.Context, options ...store.Option) (*store.Context, error)
}

// Update reads a key, changes it and writes it back.
func (s *Store) Update(
	ctx context.Context, key string, change func(siblings []store.Version) ([]byte, error), options ...store.Option,
) (*store.Context, error) {
	return s.update(ctx, s, key, change, options)
}

// update is Update with the reads and writes of via.
func (s *Store) update(
	ctx context.Context, via readWriter, key string, change func(siblings []store.Version) ([]byte, error), options []store.Option,
) (*store.Context, error) {
	u := applied(options) // only for the options that belong to the whole update
	if u.Overwrite {
		u.Reject(errors.New("the Overwrite option is not allowed for Update, which writes with the context of its read"))
	}
	if !u.WriteID.IsZero() {
		u.Reject(errors.New("WithIdempotencyKey is not allowed for Update, which may write several times"))
	}
	if u.Err != nil {
		return nil, &store.Error{
			Op: "update", Kind: store.ErrInvalidRequest, Outcome: store.NotWritten, Detail: u.Err.Error(), RequestID: u.RequestID,
		}
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeoutOf(u))
	defer cancel()
	var refused time.Time // the latest expiry that a node has refused to keep
	for tries := 1; ; tries++ {
		seen, expires, err := updateOnce(ctx, via, key, change, options)
		if err == nil {
			settle(ctx, via, key, u.Settle, options)
			return seen, nil
		}
		// Nodes refuse an expiry that has passed since the read. If they refuse the same one again, the reason is another.
		mayHaveExpired := !u.SetsExpiry() && isRefusal(err) && !expires.IsZero() && !expires.Equal(refused)
		if mayHaveExpired {
			refused = expires
		}
		again := mayHaveExpired || retryable(err)
		if tries == maxUpdates || !again {
			return nil, err
		}
		if !pause(ctx, tries) {
			addCause(err, ctx.Err())
			return nil, err
		}
	}
}

// updateOnce reads the key, calls change and writes the result. If it has sent the write, expires is the expiry that it has read.
func updateOnce(
	ctx context.Context, via readWriter, key string, change func([]store.Version) ([]byte, error), options []store.Option,
) (seen *store.Context, expires time.Time, err error) {
	r, err := via.Get(ctx, key, append(forReads(options), func(o *Request) { o.BeforeWrite = true })...)
	if quorum, ok := errors.AsType[*store.QuorumError](err); ok && quorum.FallbacksOnly {
		// The write replaces nothing, so it becomes a sibling of what the owners have.
		r, err = new(store.GetResult), nil
	}
	if err != nil && !errors.Is(err, store.ErrKeyNotFound) {
		return nil, time.Time{}, notWritten(err)
	}
	expires = expiryOf(r.Values) // before change, which may alter the siblings
	value, err := change(r.Values)
	if err != nil {
		return nil, time.Time{}, &store.Error{Op: "update", Kind: errChange, Outcome: store.NotWritten, Detail: err.Error(), Cause: err}
	}
	seen, err = via.Put(ctx, key, value, r.Context, forWrites(options, expires)...)
	return seen, expires, err
}

// expiryOf returns when a key with these siblings expires. As in the nodes, the newest sibling counts.
func expiryOf(siblings []store.Version) time.Time {
	if len(siblings) == 0 {
		return time.Time{}
	}
	return slices.MaxFunc(siblings, func(a, b store.Version) int { return a.Timestamp.Compare(b.Timestamp) }).Expires
}

// errChange is the kind of an error that the change function returned.
var errChange = errors.New("the change function failed")

// notWritten sets the outcome of a failed read to NotWritten, because no write followed.
func notWritten(err error) error {
	if e, ok := errors.AsType[*store.Error](err); ok {
		e.Outcome = store.NotWritten
	}
	return err
}

// forReads returns the options of an update's reads.
func forReads(options []store.Option) []store.Option {
	return append(slices.Clip(options), func(o *Request) {
		o.KeepFor(clientop.OpGet)
		o.Settle = nil
	})
}

// forWrites returns the options of an update's writes. They keep the expiry that was read, unless an option sets or removes it.
func forWrites(options []store.Option, expires time.Time) []store.Option {
	return append(slices.Clip(options), func(o *Request) {
		o.KeepFor(clientop.OpPut)
		o.Settle, o.Seen = nil, nil
		if !o.SetsExpiry() {
			o.Lifetime.Expires = expires
		}
	})
}

// retryable reports whether an update that has failed may succeed if it reads the key
// again.
func retryable(err error) bool {
	e, ok := errors.AsType[*store.Error](err)
	return ok && e.Outcome == store.NotWritten &&
		(errors.Is(e, store.ErrTooManySiblings) || errors.Is(e, store.ErrQuorum) || errors.Is(e, store.ErrOverloaded))
}

// isRefusal reports whether a write was invalid, and no attempt has stored it.
func isRefusal(err error) bool {
	e, ok := errors.AsType[*store.Error](err)
	return ok && e.Outcome == store.NotWritten && errors.Is(e, store.ErrInvalidRequest)
}

// settle merges the siblings that concurrent writers have left. It ignores errors, because
// the update itself is written and the next one can merge.
func settle(ctx context.Context, via readWriter, key string, resolve store.Resolver, options []store.Option) {
	if resolve == nil {
		return
	}
	allSiblings := append(forReads(options), func(o *Request) { o.ClearFlags(clientop.Flags) })
	for range maxSettles {
		r, err := via.Get(ctx, key, allSiblings...)
		if err != nil || len(r.Values) < 2 {
			return
		}
		expires := expiryOf(r.Values)
		value, err := resolve(r.Values)
		if err != nil {
			return
		}
		if _, err := via.Put(ctx, key, value, r.Context, forWrites(options, expires)...); err != nil {
			return
		}
	}
}
