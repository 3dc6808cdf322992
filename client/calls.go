package client

import (
	"context"
	"iter"

	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// Put stores value under key and returns a context that covers it. seen is the context of
// the versions that the new value replaces. With a nil context the value becomes a sibling
// of the stored versions, so the 101st such put fails with ErrTooManySiblings. With
// [Overwrite] it replaces all versions that a read quorum stores.
//
// The Outcome of an error says whether the value may have been stored.
func (c *Client) Put(ctx context.Context, key string, value []byte, seen *Context, options ...Option) (*Context, error) {
	return c.calls.Put(ctx, key, value, seen, options...)
}

// Delete deletes the versions that seen covers. With a nil context and [Overwrite] it
// deletes all stored versions. Versions that seen does not cover remain. It is no error if
// the key does not exist.
func (c *Client) Delete(ctx context.Context, key string, seen *Context, options ...Option) (*Context, error) {
	return c.calls.Delete(ctx, key, seen, options...)
}

// Get reads key. If the key does not exist, the error is ErrKeyNotFound and the result is
// not nil: its context covers the tombstones that were found.
func (c *Client) Get(ctx context.Context, key string, options ...Option) (*GetResult, error) {
	return c.calls.Get(ctx, key, options...)
}

// Update reads key, calls change with all siblings, and writes the result with the context
// of the read. So it replaces exactly the versions that change has seen. If the key does
// not exist, there are no siblings. If the write fails with the outcome NotWritten, Update
// reads and changes the key again, up to five times. So change may run several times and
// must not have side effects. [Modify] returns a change function for a Resolver and a
// function of a single value.
//
// If another client writes the key between the read and the write, both values are kept as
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
func (c *Client) Update(
	ctx context.Context, key string, change func(siblings []Version) ([]byte, error), options ...Option,
) (*Context, error) {
	return c.calls.Update(ctx, key, change, options...)
}

// GetMany reads many keys and yields their results in the order of the keys. Each read succeeds or fails by itself.
// Options and the timeout apply to each read. ReportQuorum is not allowed, because each result has its own quorum.
// Each iteration of the sequence reads all keys again. Leaving the loop early cancels the running reads.
//
// It runs up to 128 reads at a time, and fewer if values are large or nodes are overloaded, so its memory does not grow
// with the number of keys. It repeats a read that may have failed because others were running.
//
//	for got := range c.GetMany(ctx, slices.Values(keys)) {
//		if got.Err != nil { … }
//		use(got.Key, got.Result)
//	}
func (c *Client) GetMany(ctx context.Context, keys iter.Seq[string], options ...Option) iter.Seq[Got] {
	return c.calls.GetMany(ctx, keys, options...)
}

// PutMany writes many items and yields their results in the order of the items, like [Client.GetMany]. Nothing is written
// unless you iterate over the results. The writes run in any order, so use each key only once. With [Overwrite] the
// items have no contexts. Leaving the loop early starts no further writes and cancels the running ones. Their outcome
// is unknown.
//
// [WithIdempotencyKey] names the write of each key. So with the same name you can repeat all items, some of them in any
// order, or one with [Client.Put].
func (c *Client) PutMany(ctx context.Context, items iter.Seq[Item], options ...Option) iter.Seq[Wrote] {
	return c.calls.PutMany(ctx, items, options...)
}

// DeleteMany is [Client.PutMany] for deletes. It deletes what the context of each item covers, or with [Overwrite] all
// stored values of its key. It ignores the values of the items.
func (c *Client) DeleteMany(ctx context.Context, items iter.Seq[Item], options ...Option) iter.Seq[Wrote] {
	return c.calls.DeleteMany(ctx, items, options...)
}

// Keys lists the keys of the cluster that begin with prefix, in no order. It lists each key once if the
// owners of the keys do not change meanwhile, and at least once otherwise. Keys that are written or
// deleted meanwhile may be missing. Each iteration lists all keys again.
//
// The nodes send the keys in pages. The time limit applies to each page, and is at least 30 seconds
// unless [WithTimeout] sets it. After an error the sequence ends. [WithCursor] continues a list that has
// ended early. WithR, WithRequestID and the kinds of quorum are allowed too.
//
//	for key, err := range c.Keys(ctx, "cart/") {
//		if err != nil {
//			return err
//		}
//		fmt.Println(key)
//	}
func (c *Client) Keys(ctx context.Context, prefix string, options ...Option) iter.Seq2[string, error] {
	return c.calls.Names(ctx, clientop.OpListKeys, prefix, options)
}

// Entries is [Client.Keys] with the content of each key. It also takes [Latest].
func (c *Client) Entries(ctx context.Context, prefix string, options ...Option) iter.Seq2[Entry, error] {
	return c.calls.Entries(ctx, clientop.OpList, prefix, options)
}

// Collections lists the names of the collections that begin with prefix and have at least one row, in no order. It takes the
// same options as [Client.Keys], and pages in the same way. It usually reads one row of each collection.
func (c *Client) Collections(ctx context.Context, prefix string, options ...Option) iter.Seq2[string, error] {
	return c.calls.Names(ctx, clientop.OpListCollections, prefix, options)
}

// Counter returns the counter with a key. It sends no request. The options apply to each request
// of the counter, so use [WithIdempotencyKey] for a single change.
func (c *Client) Counter(key string, options ...Option) *Counter {
	return c.calls.Counter(key, options...)
}

// Set returns the set with a key, like [Client.Counter].
func (c *Client) Set(key string, options ...Option) *Set { return c.calls.Set(key, options...) }

// Map returns the map with a key, like [Client.Counter].
func (c *Client) Map(key string, options ...Option) *Map { return c.calls.Map(key, options...) }

// Expiry returns the expiry of a key of any type. It sends no request. The options apply to each of its requests.
func (c *Client) Expiry(key string, options ...Option) *Expiry {
	return c.calls.Expiry(key, options...)
}

// Guarded returns the guarded key with a name: a linearizable key that supports compare-and-set. It sends no
// request. The options apply to each of its requests, but [WithTTL] and [WithExpires] only to those that store a value.
func (c *Client) Guarded(key string, options ...Option) *Guarded {
	return c.calls.Guarded(key, options...)
}

// GuardedKeys lists the guarded keys that begin with prefix, like [Client.Keys]. They are those of database 1, unless
// [WithDatabase] names another one.
func (c *Client) GuardedKeys(ctx context.Context, prefix string, options ...Option) iter.Seq2[string, error] {
	return c.calls.Names(ctx, clientop.OpGuardedListKeys, prefix, options)
}

// GuardedEntries is [Client.GuardedKeys] with the value and the version of each key.
func (c *Client) GuardedEntries(ctx context.Context, prefix string, options ...Option) iter.Seq2[Entry, error] {
	return c.calls.Entries(ctx, clientop.OpGuardedList, prefix, options)
}

// Collection returns the collection with a name. It sends no request. The options apply to each of its requests.
func (c *Client) Collection(name string, options ...Option) *Collection {
	return c.calls.Collection(name, options...)
}

// NewSession returns a session that uses up to 1 MiB of memory, for some 2,000 keys.
func (c *Client) NewSession() *Session { return c.calls.NewSession(calls.SessionBytes) }

// NewSessionSize returns a session that uses up to maxBytes of memory. It always remembers the latest key.
func (c *Client) NewSessionSize(maxBytes int) *Session { return c.calls.NewSession(maxBytes) }
