package store

import (
	"context"

	"github.com/dynamo-kv/dynamo/internal/model/box"
)

// Session reads and writes keys like its node or client, and never goes back in time: a read returns at least what
// the session has read and written before, whichever nodes answer. If the nodes that can be reached miss
// some of it until the time limit, the read fails with [ErrStale]. The program can then repeat it, or go on
// with an older state after Forget.
//
// A session remembers the context of each key that it has used, and forgets the least recently used keys
// when their memory reaches its limit. The next read of a forgotten key can return any state, like a read
// without a session. A write with the outcome Unknown is not remembered.
//
// NewSession of a node or a client returns one. It is safe for concurrent use and need not be closed.
// For an order between programs, pass a context as text and use [WithSeen].
type Session struct{ sessionBox }

type sessionBox = box.Box[session]

// session is the content of a Session. Package calls implements it.
type session interface {
	values
	typedKeys
	Forget(key string)
	Collection(name string, options ...Option) *Collection
	ForgetRows(collection string)
}

// values has the requests for single values.
type values interface {
	Get(ctx context.Context, key string, options ...Option) (*GetResult, error)
	Put(ctx context.Context, key string, value []byte, seen *Context, options ...Option) (*Context, error)
	Delete(ctx context.Context, key string, seen *Context, options ...Option) (*Context, error)
	Update(ctx context.Context, key string, change func([]Version) ([]byte, error), options ...Option) (*Context, error)
}

// typedKeys has the counters, sets and maps.
type typedKeys interface {
	Counter(key string, options ...Option) *Counter
	Set(key string, options ...Option) *Set
	Map(key string, options ...Option) *Map
}

// Get reads key like the Get of a [Store]. The result covers what the session has seen of the key.
func (s *Session) Get(ctx context.Context, key string, options ...Option) (*GetResult, error) {
	return box.Content(s.sessionBox).Get(ctx, key, options...)
}

// Put stores value like the Put of a [Store]. As there, seen says which versions the value replaces, and not what
// the session has seen.
func (s *Session) Put(ctx context.Context, key string, value []byte, seen *Context, options ...Option) (*Context, error) {
	return box.Content(s.sessionBox).Put(ctx, key, value, seen, options...)
}

// Delete deletes the versions that seen covers, like the Delete of a [Store].
func (s *Session) Delete(ctx context.Context, key string, seen *Context, options ...Option) (*Context, error) {
	return box.Content(s.sessionBox).Delete(ctx, key, seen, options...)
}

// Update changes a value like the Update of a node or a client. Its reads cover what the session has seen.
func (s *Session) Update(
	ctx context.Context, key string, change func(siblings []Version) ([]byte, error), options ...Option,
) (*Context, error) {
	return box.Content(s.sessionBox).Update(ctx, key, change, options...)
}

// Counter returns a counter like the Counter of a [Store]. Its reads cover what the session has seen of the key, and its
// changes build on that. So a change can fail with [ErrStale] too.
func (s *Session) Counter(key string, options ...Option) *Counter {
	return box.Content(s.sessionBox).Counter(key, options...)
}

// Set returns a set, like [Session.Counter]. Remove removes a member that the session has added, whichever nodes answer.
func (s *Session) Set(key string, options ...Option) *Set {
	return box.Content(s.sessionBox).Set(key, options...)
}

// Map returns a map, like [Session.Counter].
func (s *Session) Map(key string, options ...Option) *Map {
	return box.Content(s.sessionBox).Map(key, options...)
}

// Forget forgets what the session has seen of key, so that the next read can return an older state. Use it
// after [ErrStale] to go on without the writes that cannot be reached.
func (s *Session) Forget(key string) { box.Content(s.sessionBox).Forget(key) }

// Collection returns a collection whose rows the session covers like other keys. A range or a count has at least what the
// session has written or got of its rows, which may need a get for each of them. The session does not remember the other rows of
// a range, and does not cover watches and [Collection.Expiry].
func (s *Session) Collection(name string, options ...Option) *Collection {
	return box.Content(s.sessionBox).Collection(name, options...)
}

// ForgetRows is [Session.Forget] for all rows of a collection.
func (s *Session) ForgetRows(collection string) { box.Content(s.sessionBox).ForgetRows(collection) }
