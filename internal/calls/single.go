package calls

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/box"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/request"
	"github.com/dynamo-kv/dynamo/store"
)

// Get reads a key.
func (s *Store) Get(ctx context.Context, key string, options ...store.Option) (*store.GetResult, error) {
	q := s.newRequest(clientop.OpGet, key, options)
	defer s.recycle(q)
	r, err := s.send(ctx, q)
	if err != nil {
		return nil, err
	}
	if len(r.Values) == 0 {
		err = NotExecuted(q, store.ErrKeyNotFound, "")
	}
	return &store.GetResult{Values: r.Values, Context: r.Context, Quorum: r.Quorum}, err
}

// Put stores a value in place of those that seen covers.
func (s *Store) Put(ctx context.Context, key string, value []byte, seen *store.Context, options ...store.Option) (*store.Context, error) {
	return s.write(ctx, clientop.OpPut, key, value, seen, options)
}

// Delete deletes the values that seen covers.
func (s *Store) Delete(ctx context.Context, key string, seen *store.Context, options ...store.Option) (*store.Context, error) {
	return s.write(ctx, clientop.OpDelete, key, nil, seen, options)
}

func (s *Store) write(ctx context.Context, op clientop.Op, key string, value []byte, seen *store.Context, options []store.Option) (*store.Context, error) {
	q := s.newRequest(op, key, options)
	defer s.recycle(q)
	q.Value, q.Context = bytes.Clone(value), cmp.Or(seen, q.Seen) // the write may outlive this call
	r, err := s.send(ctx, q)
	return r.Context, err
}

// Counter returns the counter with a key.
func (s *Store) Counter(key string, options ...store.Option) *store.Counter {
	return newTyped[store.Counter](s.newTypedKey(key, options))
}

// Set returns the set with a key.
func (s *Store) Set(key string, options ...store.Option) *store.Set {
	return newTyped[store.Set](s.newTypedKey(key, options))
}

// Map returns the map with a key.
func (s *Store) Map(key string, options ...store.Option) *store.Map {
	return newTyped[store.Map](s.newTypedKey(key, options))
}

// Expiry returns the expiry of a key.
func (s *Store) Expiry(key string, options ...store.Option) *store.Expiry {
	out := new(store.Expiry)
	*box.Open(out) = new(s.newTypedKey(key, options))
	return out
}

// typedPointer is a pointer to a counter, set or map.
type typedPointer[T any] interface {
	*T
	box.Holder[request.Key]
}

// newTyped returns a counter, set or map with a key. Both share one allocation, because programs often create them for a
// single request.
func newTyped[T any, P typedPointer[T]](key typedKey) *T {
	both := &struct {
		typed T
		key   typedKey
	}{key: key}
	*box.Open(P(&both.typed)) = &both.key
	return &both.typed
}

// typedKey implements request.Key and request.Expiry.
type typedKey struct {
	store   *Store
	key     string
	options []store.Option
}

func (s *Store) newTypedKey(key string, options []store.Option) typedKey {
	return typedKey{s, key, slices.Clone(options)}
}

func (k *typedKey) Fields(ctx context.Context, as types.Type, names ...string) (types.Type, []types.Field, error) {
	q := k.store.newRequest(clientop.OpGetFields, k.key, k.options)
	defer k.store.recycle(q)
	q.Type, q.Names = as, names
	r, err := k.store.send(ctx, q)
	return r.Type, r.Fields, err
}

func (k *typedKey) Update(ctx context.Context, u types.Update) (int64, error) {
	q := k.store.newRequest(clientop.OpUpdate, k.key, k.options)
	defer k.store.recycle(q)
	q.Update = u
	q.Update.Detach() // the write may outlive this call
	q.Reject(u.Check())
	r, err := k.store.send(ctx, q)
	return r.Number, err
}

func (k *typedKey) Hit(ctx context.Context, amount int64, window time.Duration) (count int64, left time.Duration, err error) {
	q := k.store.newRequest(clientop.OpHit, k.key, k.options)
	defer k.store.recycle(q)
	q.Increment = clientop.Increment{Amount: amount, Window: window}
	q.Reject(contract.CheckWindow(window))
	if q.Lifetime != (contract.Lifetime{}) {
		q.Reject(errors.New("WithTTL and WithExpires are not allowed for Hit, whose window is the TTL"))
	}
	r, err := k.store.send(ctx, q)
	if err != nil {
		return 0, 0, err
	}
	return r.State.Number, r.State.Left, nil
}

func (k *typedKey) Expiry(ctx context.Context) (at int64, left time.Duration, err error) {
	q := k.store.newRequest(clientop.OpGetExpiry, k.key, k.options)
	defer k.store.recycle(q)
	r, err := k.store.send(ctx, q)
	if err != nil {
		return 0, 0, err
	}
	return r.State.Expires, r.State.Left, nil
}

func (k *typedKey) SetExpiry(ctx context.Context, l contract.Lifetime) error {
	q := k.store.newRequest(clientop.OpSetExpiry, k.key, k.options)
	defer k.store.recycle(q)
	q.Lifetime = l
	_, err := k.store.send(ctx, q)
	return err
}

// Guarded returns the guarded key with a name.
func (s *Store) Guarded(key string, options ...store.Option) *store.Guarded {
	out := new(store.Guarded)
	content := box.Open(out)
	content.Key, content.Options = &guardedKey{s, key}, slices.Clone(options)
	return out
}

// guardedKey implements request.GuardedKey.
type guardedKey struct {
	store *Store
	key   string
}

func (k *guardedKey) Do(ctx context.Context, q *Request) (*State, error) {
	q.Key, q.Value = k.key, bytes.Clone(q.Value)
	r, err := k.store.send(ctx, q)
	return r.State, err
}

func (k *guardedKey) AwaitTurn(ctx context.Context, database kvstore.Database) (pass func(), ok bool) {
	return k.store.locks.await(ctx, lockName{database, k.key})
}

func (k *guardedKey) Closed() <-chan struct{} { return k.store.sender.Closed() }
