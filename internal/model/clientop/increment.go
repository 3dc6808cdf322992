package clientop

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Increment has the arguments of an OpHit or OpGuardedAdd. No machine gets a request with one: package increments executes it
// with other requests.
type Increment struct {
	Amount int64
	Window time.Duration // of OpHit: the TTL for a key that has none
}

// HitUpdate returns the transaction that adds to a counter, and gives it an expiry unless it has one.
func HitUpdate(amount, expires int64) *types.Update {
	add := &types.Update{Type: types.Value, Changes: []types.Change{{Action: types.Add, Number: amount}}}
	// At most one of these steps writes, because the key has a TTL afterwards. A separate step for the expiry would also
	// apply to a key that is no counter.
	return &types.Update{Transaction: &types.Transaction{Steps: []types.Step{
		{Update: add, If: types.IfTTL},
		{Update: add, If: types.IfNoTTL, Expires: expires},
		{Update: add, If: types.IfMissing, Expires: expires},
	}}}
}
