package store

import (
	"context"
	"iter"

	"github.com/dynamo-kv/dynamo/internal/model/box"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/request"
)

// Store reads and writes the keys of a cluster. A *dynamo.Node and a *client.Client implement it, so a program can begin
// with an embedded node and move to a separate cluster later. Both are safe for concurrent use.
//
// Later releases add no methods to it, so your own types can implement it too.
type Store interface {
	// Get reads a key. If the key does not exist, the error is ErrKeyNotFound, and the result has no values but a context
	// for a later write. After any other error the result is nil.
	Get(ctx context.Context, key string, options ...Option) (*GetResult, error)

	// Put stores a value, and returns a context that covers it. The value replaces what seen covers. With a nil context
	// it becomes one more sibling, and with Overwrite it replaces the stored values. The Outcome of an error says
	// whether the value may still appear.
	Put(ctx context.Context, key string, value []byte, seen *Context, options ...Option) (*Context, error)

	// Delete deletes the values that seen covers. With a nil context it needs Overwrite, and deletes the stored values.
	// It is no error if the key does not exist.
	Delete(ctx context.Context, key string, seen *Context, options ...Option) (*Context, error)

	// Keys lists the keys that begin with prefix, in no order. After an error the sequence ends.
	Keys(ctx context.Context, prefix string, options ...Option) iter.Seq2[string, error]

	// Counter returns the counter with a key. It sends no request. The options apply to each request of the counter.
	Counter(key string, options ...Option) *Counter

	// Set returns the set with a key, like Counter.
	Set(key string, options ...Option) *Set

	// Map returns the map with a key, like Counter.
	Map(key string, options ...Option) *Map
}

// The opaque types embed these. Their names are unexported, so that the fields are too.
type (
	contextBox    = box.Box[version.Context]
	clockBox      = box.Box[version.Clock]
	keyBox        = box.Box[request.Key]
	expiryBox     = box.Box[request.Expiry]
	collectionBox = box.Box[request.CollectionContent[rowSource, rowValues, Option]]
	guardedBox    = box.Box[request.GuardedContent[options, Option]]
)
