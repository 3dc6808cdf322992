package client

import (
	"context"

	"github.com/dynamo-kv/dynamo/store"
)

// Update reads key, calls change with all siblings, and writes the result with the context
// of the read. So it replaces exactly the versions that change has seen. If the key does
// not exist, there are no siblings. If the write fails with the outcome NotWritten, Update
// reads and changes the key again, up to five times. So change may run several times and
// must not have side effects. [Modify] returns a change function for a Resolver and a
// function of a single value.
//
// If another client writes the key between the read and the write, both values are kept as
// siblings, and the next update gets both. With [Settle], Update merges them after its
// write.
//
// If change returns an error, Update ends, and its error wraps that one. The returned
// context covers the written value. Update takes the options of reads and writes, except
// Overwrite and WithIdempotencyKey. WithR, BlockingRepair and WithSeen apply to the reads,
// and WithW to the writes. WithTimeout limits the whole update. With [Latest], change gets only the
// newest sibling, and the write replaces all of them. Settle still gets all.
//
// The new value does not inherit the TTL of the old ones. With [WithTTL] or [WithExpires] it
// expires, and otherwise it never does.
func (c *Client) Update(
	ctx context.Context, key string, change func(siblings []Version) ([]byte, error), options ...Option,
) (*Context, error) {
	return c.target().Update(ctx, key, change, options)
}

// Resolver merges the siblings of a key to one value. See [store.Resolver].
type Resolver = store.Resolver

// Settle makes an Update merge the siblings that concurrent writers have left. See [store.Settle].
func Settle(resolve Resolver) Option { return store.Settle(resolve) }

// Modify returns a function for [Client.Update] that merges the siblings with resolve, and passes the result to change.
// See [store.Modify].
func Modify(resolve Resolver, change func(value []byte) ([]byte, error)) func(siblings []Version) ([]byte, error) {
	return store.Modify(resolve, change)
}

// LastWriteWins is a [Resolver] that keeps the latest value and drops the others. See [store.LastWriteWins].
func LastWriteWins(siblings []Version) ([]byte, error) { return store.LastWriteWins(siblings) }

// Union returns a [Resolver] for values that are sets, whose elements are separated by separator. See [store.Union].
func Union(separator string) Resolver { return store.Union(separator) }
