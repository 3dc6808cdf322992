package calls

import (
	"context"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/box"
	"github.com/dynamo-kv/dynamo/store"
)

// SessionBytes is the usual memory of a session. It is enough for some 2,000 keys.
const SessionBytes = 1 << 20

// session is the content of a store.Session.
type session struct {
	store *Store
	seen  *contexts
}

// NewSession returns a session that uses up to maxBytes of memory.
func (s *Store) NewSession(maxBytes int) *store.Session {
	out := new(store.Session)
	*box.Open(out) = &session{s, newContexts(maxBytes)}
	return out
}

// nameOf returns the name of a request's key.
func nameOf(key string, options []store.Option) name {
	if collection := applied(options).Collection; collection != nil {
		return name{*collection, key}
	}
	return name{key: key}
}

func (s *session) Get(ctx context.Context, key string, options ...store.Option) (*store.GetResult, error) {
	n := nameOf(key, options)
	seen := s.seen.of(n)
	result, err := s.store.Get(ctx, key, append(slices.Clip(options), alsoSeen(seen))...)
	if result != nil {
		if s.seen.replace(n, seen, result.Context); len(result.Values) == 0 {
			s.seen.markAbsent(n, result.Context)
		}
	}
	return result, err
}

// alsoSeen makes a read cover seen, beside the context of an earlier WithSeen. If that one belongs to another key, it
// stays as it is, so that the read is refused.
func alsoSeen(seen *store.Context) store.Option {
	return func(o *Request) {
		if o.Seen == nil || seen != nil && UnwrapContext(o.Seen).SameKey(UnwrapContext(seen)) {
			o.Seen = join(seen, o.Seen)
		}
	}
}

func (s *session) Put(ctx context.Context, key string, value []byte, seen *store.Context, options ...store.Option) (*store.Context, error) {
	written, err := s.store.Put(ctx, key, value, seen, options...)
	if err == nil {
		s.seen.replace(nameOf(key, options), nil, written)
	}
	return written, err
}

func (s *session) Delete(ctx context.Context, key string, seen *store.Context, options ...store.Option) (*store.Context, error) {
	deleted, err := s.store.Delete(ctx, key, seen, options...)
	if err == nil {
		s.seen.replace(nameOf(key, options), nil, deleted)
	}
	return deleted, err
}

func (s *session) Update(
	ctx context.Context, key string, change func([]store.Version) ([]byte, error), options ...store.Option,
) (*store.Context, error) {
	return s.store.update(ctx, s, key, change, options)
}

func (s *session) Forget(key string) { s.seen.forget(name{key: key}) }
