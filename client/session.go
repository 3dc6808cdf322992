package client

import "context"

// Session reads and writes keys like its [Client], and never goes back in time: a read returns at least what
// the session has read and written before, whichever nodes answer. If the nodes that can be reached miss
// some of it until the time limit, the read fails with ErrStale. The program can then repeat it, or go on
// with an older state after Forget.
//
// A session remembers the context of each key that it has used, and forgets the least recently used keys
// when their memory reaches its limit. The next read of a forgotten key can return any state, like a read
// without a session. A write with the outcome Unknown is not remembered.
//
// A session is safe for concurrent use and need not be closed. For an order between programs, pass a context as
// text and use [WithSeen].
type Session struct {
	client *Client
	seen   *contexts
}

// usualSessionBytes is enough for some 2,000 keys.
const usualSessionBytes = 1 << 20

// NewSession returns a session that uses up to 1 MiB of memory, for some 2,000 keys.
func (c *Client) NewSession() *Session { return c.NewSessionSize(usualSessionBytes) }

// NewSessionSize returns a session that uses up to maxBytes of memory. It always remembers the latest key.
func (c *Client) NewSessionSize(maxBytes int) *Session { return &Session{c, newContexts(maxBytes)} }

// Get reads key like [Client.Get]. The result covers what the session has seen of the key.
func (s *Session) Get(ctx context.Context, key string, options ...Option) (*GetResult, error) {
	seen := s.seen.of(key)
	result, err := s.client.get(ctx, key, seen, options)
	if result != nil {
		s.seen.replace(key, seen, result.Context)
	}
	return result, err
}

// Put stores value like [Client.Put]. As there, seen says which versions the value replaces, and not what
// the session has seen.
func (s *Session) Put(ctx context.Context, key string, value []byte, seen *Context, options ...Option) (*Context, error) {
	written, err := s.client.Put(ctx, key, value, seen, options...)
	if err == nil {
		s.seen.replace(key, nil, written)
	}
	return written, err
}

// Delete deletes the versions that seen covers, like [Client.Delete].
func (s *Session) Delete(ctx context.Context, key string, seen *Context, options ...Option) (*Context, error) {
	deleted, err := s.client.Delete(ctx, key, seen, options...)
	if err == nil {
		s.seen.replace(key, nil, deleted)
	}
	return deleted, err
}

// Update changes a value like [Client.Update]. Its reads cover what the session has seen.
func (s *Session) Update(
	ctx context.Context, key string, change func(siblings []Version) ([]byte, error), options ...Option,
) (*Context, error) {
	return s.client.update(ctx, s, key, change, options)
}

// Forget forgets what the session has seen of key, so that the next read can return an older state. Use it
// after ErrStale to go on without the writes that cannot be reached.
func (s *Session) Forget(key string) { s.seen.forget(key) }
