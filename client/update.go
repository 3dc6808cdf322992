package client

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/public/wrap"
)

const (
	// maxUpdates limits how often Update reads and writes, if each write fails with the
	// outcome NotWritten.
	maxUpdates = 5

	// maxSettles limits how often Update merges siblings after its own write. Other writers
	// merge them as well.
	maxSettles = 3
)

// Resolver merges the siblings of a key to one value. [Modify] and [Settle] pass at least
// one sibling. The result must not depend on their order. The function may keep and change
// them.
type Resolver func(siblings []Version) ([]byte, error)

// Update reads key, calls change with all siblings, and writes the result with the context
// of the read. So it replaces exactly the versions that change has seen. If the key does
// not exist, there are no siblings. If the write fails with the outcome NotWritten, Update
// reads and changes the key again, up to five times. So change may run several times and
// must not have side effects. [Modify] returns a change function for a Resolver and a
// function of a single value.
//
// If another client writes the key between the read and the write, both values are kept as
// siblings, and the next update gets both. With [Settle], Update merges them after its
// write.
//
// If change returns an error, Update ends, and its error wraps that one. The returned
// context covers the written value. Update takes the options of reads and writes, except
// Overwrite and WithIdempotencyKey. WithR, BlockingRepair and WithSeen apply to the reads,
// and WithW to the writes. WithTimeout limits the whole update.
//
// The new value does not inherit the TTL of the old ones. With [WithTTL] or [WithExpires] it
// expires, and otherwise it never does.
func (c *Client) Update(
	ctx context.Context, key string, change func(siblings []Version) ([]byte, error), options ...Option,
) (*Context, error) {
	return c.update(ctx, c, key, change, options)
}

// readWriter is a Client or a Session.
type readWriter interface {
	Get(ctx context.Context, key string, options ...Option) (*GetResult, error)
	Put(ctx context.Context, key string, value []byte, seen *Context, options ...Option) (*Context, error)
}

// update is Update with the reads and writes of s.
func (c *Client) update(
	ctx context.Context, s readWriter, key string, change func(siblings []Version) ([]byte, error), options []Option,
) (*Context, error) {
	u := new(request).apply(options) // only for the options that belong to the whole update
	if u.Overwrite {
		u.Reject(errors.New("Overwrite is not allowed for Update, which writes with the context of its read"))
	}
	if !u.WriteID.IsZero() {
		u.Reject(errors.New("WithIdempotencyKey is not allowed for Update, which may write several times"))
	}
	if u.Err != nil {
		return nil, &Error{Op: "update", Kind: ErrInvalidRequest, Outcome: NotWritten, Detail: u.Err.Error()}
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout(u))
	defer cancel()
	for tries := 1; ; tries++ {
		seen, err := updateOnce(ctx, s, key, change, options)
		if err == nil {
			settle(ctx, s, key, u.Settle, options)
			return seen, nil
		}
		if tries == maxUpdates || !retryable(err) || !pauseUpdate(ctx, tries) {
			return nil, err
		}
	}
}

// updateOnce reads the key, calls change and writes the result.
func updateOnce(
	ctx context.Context, s readWriter, key string, change func([]Version) ([]byte, error), options []Option,
) (*Context, error) {
	r, err := s.Get(ctx, key, forReads(options)...)
	if err != nil && !errors.Is(err, ErrKeyNotFound) {
		return nil, notWritten(err)
	}
	value, err := change(r.Values)
	if err != nil {
		return nil, &Error{Op: "update", Kind: errChange, Outcome: NotWritten, Detail: err.Error(), Cause: err}
	}
	return s.Put(ctx, key, value, r.Context, forWrites(options)...)
}

// errChange is the kind of an error that the change function returned.
var errChange = errors.New("the change function failed")

// notWritten sets the outcome of a failed read to NotWritten, because no write followed.
func notWritten(err error) error {
	if e, ok := errors.AsType[*Error](err); ok {
		e.Outcome = NotWritten
	}
	return err
}

// forReads returns the options of an update's reads.
func forReads(options []Option) []Option {
	return append(slices.Clip(options), func(o *wrap.Options) { o.Settle, o.Lifetime = nil, contract.Lifetime{} })
}

// forWrites returns the options of an update's writes.
func forWrites(options []Option) []Option {
	return append(slices.Clip(options), func(o *wrap.Options) { o.Settle, o.Blocking, o.Seen = nil, false, nil })
}

// retryable reports whether an update that has failed may succeed if it reads the key
// again.
func retryable(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Outcome == NotWritten &&
		(errors.Is(e, ErrTooManySiblings) || errors.Is(e, ErrQuorum) || errors.Is(e, ErrOverloaded))
}

// pauseUpdate waits before the next try. It returns false if ctx has ended.
func pauseUpdate(ctx context.Context, tries int) bool {
	d, _ := overloadBackoff().Delay(tries, rand.New(rand.NewPCG(rand.Uint64(), 0)))
	return sleep(ctx, d)
}

// settle merges the siblings that concurrent writers have left. It ignores errors, because
// the update itself is written and the next one can merge.
func settle(ctx context.Context, s readWriter, key string, resolve Resolver, options []Option) {
	if resolve == nil {
		return
	}
	for range maxSettles {
		r, err := s.Get(ctx, key, forReads(options)...)
		if err != nil || len(r.Values) < 2 {
			return
		}
		value, err := resolve(r.Values)
		if err != nil {
			return
		}
		if _, err := s.Put(ctx, key, value, r.Context, forWrites(options)...); err != nil {
			return
		}
	}
}

// Settle makes an Update read the key again after its write. If others have written at the
// same time, it merges all siblings with resolve and writes the result, up to three times.
// This costs one more read. An error of it does not fail the update. Other calls, and an embedded node,
// refuse this option.
func Settle(resolve Resolver) Option { return func(o *wrap.Options) { o.Settle = resolve } }

// Modify returns a function for [Client.Update]. It merges the siblings with resolve and
// passes the result to change, which returns the new value. If the key does not exist,
// change gets nil.
func Modify(resolve Resolver, change func(value []byte) ([]byte, error)) func(siblings []Version) ([]byte, error) {
	return func(siblings []Version) ([]byte, error) {
		if len(siblings) == 0 {
			return change(nil)
		}
		value, err := resolve(siblings)
		if err != nil {
			return nil, err
		}
		return change(value)
	}
}

// LastWriteWins is a [Resolver] that returns the value with the latest timestamp. If
// several have the same timestamp, it returns the largest in byte order. It drops the other
// siblings, and the clocks of the nodes decide which. Use it only for values where such a
// loss is acceptable. Without siblings its error is ErrKeyNotFound, so an [Client.Update] with
// it creates no key.
func LastWriteWins(siblings []Version) ([]byte, error) {
	if len(siblings) == 0 {
		return nil, ErrKeyNotFound
	}
	last := slices.MaxFunc(siblings, func(a, b Version) int {
		if d := a.Timestamp.Compare(b.Timestamp); d != 0 {
			return d
		}
		return bytes.Compare(a.Data, b.Data)
	})
	return last.Data, nil
}

// Union returns a [Resolver] for values that are sets, whose elements are separated by
// separator. The result has each element of any sibling once, in order. An element that one
// writer removes while another one writes reappears. If that matters, record removals in
// the value.
func Union(separator string) Resolver {
	sep := []byte(separator)
	return func(siblings []Version) ([]byte, error) {
		var all [][]byte
		for _, s := range siblings {
			if len(s.Data) > 0 {
				all = append(all, bytes.Split(s.Data, sep)...)
			}
		}
		slices.SortFunc(all, bytes.Compare)
		return bytes.Join(slices.CompactFunc(all, bytes.Equal), sep), nil
	}
}
