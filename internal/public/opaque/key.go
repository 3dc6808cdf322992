package opaque

import (
	"context"

	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Key reads and changes the key of a counter, set or map. The node and the client each implement it.
type Key interface {
	// Fields returns the content of the key, as types.Read does. With names it may leave out other fields.
	Fields(ctx context.Context, names ...string) (types.Type, []types.Field, error)
	// Update changes the key, and returns the number of types.Result.
	Update(ctx context.Context, u types.Update) (int64, error)
}
