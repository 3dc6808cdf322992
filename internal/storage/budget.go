package storage

import "github.com/dynamo-kv/dynamo/internal/model/kvstore"

// Budget compares the pairs that a scan has returned with its limit. All engines use
// it, so that a limit means the same for each of them.
type Budget struct {
	limit kvstore.Limit
	taken kvstore.Limit
}

// NewBudget returns the budget of a new scan.
func NewBudget(l kvstore.Limit) Budget { return Budget{limit: l} }

// Take counts one returned pair.
func (b *Budget) Take(key, value []byte) {
	b.taken.Keys++
	b.taken.Bytes += len(key) + len(value)
}

// Spent reports whether the scan must end. It returns false until the scan has returned
// one pair, so that every scan makes progress.
func (b *Budget) Spent() bool {
	return b.taken.Keys > 0 &&
		(b.taken.Keys >= b.limit.Keys || b.taken.Bytes >= b.limit.Bytes)
}
