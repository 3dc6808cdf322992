package request

import (
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Key reads and changes the key of a counter, set or map.
type Key interface {
	// Fields returns the content of the key, as types.ReadAs does. With names it may leave out other fields.
	Fields(ctx context.Context, as types.Type, names ...string) (types.Type, []types.Field, error)
	// Update changes the key, and returns the number of types.Result.
	Update(ctx context.Context, u types.Update) (int64, error)
	// Hit executes a clientop.OpHit, and returns the new number and the time until the window ends.
	Hit(ctx context.Context, amount int64, window time.Duration) (count int64, left time.Duration, err error)
}

// Expiry reads and changes when a key expires. If the key does not exist, the errors wrap ErrKeyNotFound.
type Expiry interface {
	// Expiry returns the time in Unix nanoseconds, and the time until then. Both are 0 if the key never expires.
	Expiry(ctx context.Context) (at int64, left time.Duration, err error)
	// SetExpiry gives the key a lifetime from now on.
	SetExpiry(ctx context.Context, l contract.Lifetime) error
}

// GuardedKey reads and writes a guarded key.
type GuardedKey[Request any] interface {
	// Do checks and executes a request. A get of a key that does not exist is a success. After an error the state is nil, except
	// that a lost condition with Guarded.Present may return what the key has.
	Do(ctx context.Context, q *Request) (*State, error)
	// AwaitTurn waits behind the other callers of this node or client that want the key as a lock. ok is false if ctx has ended
	// first. Otherwise the caller must call pass, which is idempotent.
	AwaitTurn(ctx context.Context, database kvstore.Database) (pass func(), ok bool)
	// Closed returns a channel that is closed when the node has stopped or the client is closed.
	Closed() <-chan struct{}
}

// State is what a guarded key has. After a successful write it has only the version.
type State struct {
	Version uint64 // 0: the key does not exist
	Data    []byte // the caller may change it
	Expires int64  // in Unix nanoseconds; 0: never
	// Left is the time until then. A read of an expiry, also that of an ordinary key, returns only these two.
	Left time.Duration
	// Number is the result of a clientop.Increment. A clientop.OpHit also returns Left.
	Number int64
}

// GuardedContent is the content of a store.Guarded.
type GuardedContent[Request, Option any] struct {
	Key     GuardedKey[Request]
	Options []Option // of each request
}

// CollectionContent is the content of a store.Collection.
type CollectionContent[Source, Values, Option any] struct {
	Source  Source
	Values  Values // gets the requests that a session covers: the source, or a session of it
	Name    string
	Options []Option // of each request
}
