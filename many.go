package dynamo

import (
	"context"
	"iter"

	"github.com/dynamo-kv/dynamo/internal/public/multi"
	"github.com/dynamo-kv/dynamo/store"
)

// The arguments and results of calls for many keys.
type (
	// Got is the result of GetMany for one key: Key, Result and Err. See [store.Got].
	Got = store.Got
	// Item is one write of PutMany or DeleteMany: Key, Value and Context. See [store.Item].
	Item = store.Item
	// Wrote is the result of PutMany or DeleteMany for one item: Key, Context and Err. See [store.Wrote].
	Wrote = store.Wrote
)

// GetMany reads many keys and yields their results in the order of the keys. Each read succeeds or fails by itself.
// Options and the timeout apply to each read. ReportQuorum is not allowed, because each result has its own quorum.
// Each iteration of the sequence reads all keys again. Leaving the loop early cancels the running reads.
//
// It runs up to 128 reads at a time, and fewer if values are large or nodes are overloaded, so its memory does not grow
// with the number of keys. It repeats a read that may have failed because others were running.
//
//	for got := range node.GetMany(ctx, slices.Values(keys)) {
//		if got.Err != nil { … }
//		use(got.Key, got.Result)
//	}
func (n *Node) GetMany(ctx context.Context, keys iter.Seq[string], options ...Option) iter.Seq[Got] {
	return n.target().GetMany(ctx, keys, options)
}

// PutMany writes many items and yields their results in the order of the items, like [Node.GetMany]. Nothing is written
// unless you iterate over the results. The writes run in any order, so use each key only once. With [Overwrite] the
// items have no contexts. Leaving the loop early starts no further writes and cancels the running ones. Their outcome
// is unknown.
//
// [WithIdempotencyKey] names the write of each key. So with the same name you can repeat all items, some of them in any
// order, or one with [Node.Put]. A second item for a key would count as such a repetition and not be stored,
// so it fails with ErrInvalidRequest if it differs from the first one, and that is among the 65,536 items before it.
func (n *Node) PutMany(ctx context.Context, items iter.Seq[Item], options ...Option) iter.Seq[Wrote] {
	return n.target().PutMany(ctx, items, options)
}

// DeleteMany is [Node.PutMany] for deletes. It deletes what the context of each item covers, or with [Overwrite] all
// stored values of its key. It ignores the values of the items.
func (n *Node) DeleteMany(ctx context.Context, items iter.Seq[Item], options ...Option) iter.Seq[Wrote] {
	return n.target().DeleteMany(ctx, items, options)
}

// target returns the node for the calls that make several requests.
func (n *Node) target() multi.Target {
	return multi.Target{Store: n, Timeout: n.cfg.RequestTimeout, Attempt: n.cfg.PeerTimeout}
}
