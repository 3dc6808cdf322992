package opaque

import (
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Key reads and changes the key of a counter, set or map. The node and the client each implement it.
type Key interface {
	// Fields returns the content of the key, as types.Read does. With names it may leave out other fields.
	Fields(ctx context.Context, names ...string) (types.Type, []types.Field, error)
	// Update changes the key, and returns the number of types.Result.
	Update(ctx context.Context, u types.Update) (int64, error)
}

// Expiry reads and changes when a key expires. The node and the client each implement it. If the key does not exist, the
// errors wrap ErrKeyNotFound.
type Expiry interface {
	// Expiry returns the time in Unix nanoseconds, and the time until then. Both are 0 if the key never expires.
	Expiry(ctx context.Context) (at int64, left time.Duration, err error)
	// SetExpiry gives the key a lifetime from now on.
	SetExpiry(ctx context.Context, l contract.Lifetime) error
}
