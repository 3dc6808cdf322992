package client

import (
	"github.com/dynamo-kv/dynamo/internal/public/multi"
	"github.com/dynamo-kv/dynamo/store"
)

// Session reads its own writes and never goes back in time, whichever nodes answer. It has the methods Get, Put,
// Delete, Update, Counter, Set, Map, Forget, Collection and ForgetRows. See [store.Session].
type Session = store.Session

// NewSession returns a session that uses up to 1 MiB of memory, for some 2,000 keys.
func (c *Client) NewSession() *Session { return c.NewSessionSize(multi.SessionBytes) }

// NewSessionSize returns a session that uses up to maxBytes of memory. It always remembers the latest key.
func (c *Client) NewSessionSize(maxBytes int) *Session { return c.target().NewSession(maxBytes) }
