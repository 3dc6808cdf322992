package dynamo

import (
	"context"
	"iter"

	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// Put stores a value and returns a context that covers it and all that c covers. The value
// replaces what c covers, which the caller has read before. With a nil c it replaces nothing and
// becomes a sibling of the stored values, so the 101st such put fails with ErrTooManySiblings. With
// [Overwrite] it replaces all values that a read quorum stores.
//
// After an error, its Outcome says whether the value may still appear.
func (n *Node) Put(ctx context.Context, key string, value []byte, c *Context, options ...Option) (*Context, error) {
	return n.calls.Put(ctx, key, value, c, options...)
}

// Delete deletes the values that c covers. With a nil c it needs [Overwrite], and deletes all values
// that a read quorum stores. Values that c does not cover remain. It is no error if the key
// does not exist.
func (n *Node) Delete(ctx context.Context, key string, c *Context, options ...Option) (*Context, error) {
	return n.calls.Delete(ctx, key, c, options...)
}

// Get reads a key. If the key does not exist, Get returns ErrKeyNotFound and a result without
// values. The context of this result covers the deletes that the read found.
func (n *Node) Get(ctx context.Context, key string, options ...Option) (*GetResult, error) {
	return n.calls.Get(ctx, key, options...)
}

// Update reads key, calls change with all siblings, and writes the result with the context
// of the read. So it replaces exactly the versions that change has seen. If the key does
// not exist, there are no siblings. If the write fails with the outcome NotWritten, Update
// reads and changes the key again, up to five times. So change may run several times and
// must not have side effects. [Modify] returns a change function for a Resolver and a
// function of a single value.
//
// If somebody else writes the key between the read and the write, both values are kept as
// siblings, and the next update gets both. With [Settle], Update merges them after its
// write. If no owner of the key can be reached, change gets only what the fallbacks have,
// and the result becomes a sibling of the owners' value.
//
// If change returns an error, Update ends, and its error wraps that one. The returned
// context covers the written value. Update takes the options of reads and writes, except
// Overwrite and WithIdempotencyKey. WithR, BlockingRepair and WithSeen apply to the reads,
// and WithW to the writes. WithTimeout limits the whole update. With [Latest], change gets only the
// newest sibling, and the write replaces all of them. Settle still gets all.
//
// The key keeps its expiry, which is that of its newest sibling. [WithTTL] or [WithExpires] sets
// another one, and WithExpires with the zero time removes it.
func (n *Node) Update(
	ctx context.Context, key string, change func(siblings []Version) ([]byte, error), options ...Option,
) (*Context, error) {
	return n.calls.Update(ctx, key, change, options...)
}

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
	return n.calls.GetMany(ctx, keys, options...)
}

// PutMany writes many items and yields their results in the order of the items, like [Node.GetMany]. Nothing is written
// unless you iterate over the results. The writes run in any order, so use each key only once. With [Overwrite] the
// items have no contexts. Leaving the loop early starts no further writes and cancels the running ones. Their outcome
// is unknown.
//
// [WithIdempotencyKey] names the write of each key. So with the same name you can repeat all items, some of them in any
// order, or one with [Node.Put].
func (n *Node) PutMany(ctx context.Context, items iter.Seq[Item], options ...Option) iter.Seq[Wrote] {
	return n.calls.PutMany(ctx, items, options...)
}

// DeleteMany is [Node.PutMany] for deletes. It deletes what the context of each item covers, or with [Overwrite] all
// stored values of its key. It ignores the values of the items.
func (n *Node) DeleteMany(ctx context.Context, items iter.Seq[Item], options ...Option) iter.Seq[Wrote] {
	return n.calls.DeleteMany(ctx, items, options...)
}

// Keys lists the keys of the cluster that begin with prefix, in no order. It lists each key once if the
// layout does not change meanwhile, and at least once otherwise. Keys that are written or deleted
// meanwhile may be missing. Each iteration lists all keys again.
//
// The nodes send the keys in pages. The timeout applies to each page, and is 30 seconds unless
// [WithTimeout] sets it. After an error the sequence ends. [WithCursor] continues a list that has
// ended early. WithR and the kinds of quorum are allowed too.
//
//	for key, err := range node.Keys(ctx, "cart/") {
//		if err != nil {
//			return err
//		}
//		fmt.Println(key)
//	}
func (n *Node) Keys(ctx context.Context, prefix string, options ...Option) iter.Seq2[string, error] {
	return n.calls.Names(ctx, clientop.OpListKeys, prefix, options)
}

// Entries is [Node.Keys] with the content of each key. It also takes [Latest].
func (n *Node) Entries(ctx context.Context, prefix string, options ...Option) iter.Seq2[Entry, error] {
	return n.calls.Entries(ctx, clientop.OpList, prefix, options)
}

// Collections lists the names of the collections that begin with prefix and have at least one row, in no order. It takes the
// same options as [Node.Keys], and pages in the same way. It usually reads one row of each collection.
func (n *Node) Collections(ctx context.Context, prefix string, options ...Option) iter.Seq2[string, error] {
	return n.calls.Names(ctx, clientop.OpListCollections, prefix, options)
}

// Counter returns the counter with a key. It sends no request. The options apply to each request of the counter, so use
// [WithIdempotencyKey] for a single change.
func (n *Node) Counter(key string, options ...Option) *Counter {
	return n.calls.Counter(key, options...)
}

// Set returns the set with a key, like [Node.Counter].
func (n *Node) Set(key string, options ...Option) *Set { return n.calls.Set(key, options...) }

// Map returns the map with a key, like [Node.Counter].
func (n *Node) Map(key string, options ...Option) *Map { return n.calls.Map(key, options...) }

// Expiry returns the expiry of a key of any type. It sends no request. The options apply to each of its requests.
func (n *Node) Expiry(key string, options ...Option) *Expiry { return n.calls.Expiry(key, options...) }

// Guarded returns the guarded key with a name: a linearizable key that supports compare-and-set. It sends no
// request. The options apply to each of its requests, but [WithTTL] and [WithExpires] only to those that store a value.
func (n *Node) Guarded(key string, options ...Option) *Guarded {
	return n.calls.Guarded(key, options...)
}

// GuardedKeys lists the guarded keys that begin with prefix, like [Node.Keys]. They are those of database 1, unless
// [WithDatabase] names another one.
func (n *Node) GuardedKeys(ctx context.Context, prefix string, options ...Option) iter.Seq2[string, error] {
	return n.calls.Names(ctx, clientop.OpGuardedListKeys, prefix, options)
}

// GuardedEntries is [Node.GuardedKeys] with the value and the version of each key.
func (n *Node) GuardedEntries(ctx context.Context, prefix string, options ...Option) iter.Seq2[Entry, error] {
	return n.calls.Entries(ctx, clientop.OpGuardedList, prefix, options)
}

// Collection returns the collection with a name. It sends no request. The options apply to each of its requests.
func (n *Node) Collection(name string, options ...Option) *Collection {
	return n.calls.Collection(name, options...)
}

// NewSession returns a session that uses up to 1 MiB of memory, for some 2,000 keys.
func (n *Node) NewSession() *Session { return n.calls.NewSession(calls.SessionBytes) }

// NewSessionSize returns a session that uses up to maxBytes of memory. It always remembers the latest key.
func (n *Node) NewSessionSize(maxBytes int) *Session { return n.calls.NewSession(maxBytes) }
