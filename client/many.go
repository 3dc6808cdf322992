package client

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/public/wrap"
)

// Got is the result of GetMany for one key.
type Got struct {
	Key    string
	Result *GetResult
	Err    error // as returned by Get
}

// Item is one write of PutMany.
type Item struct {
	Key     string
	Value   []byte
	Context *Context // as for Put; may be nil
}

// Wrote is the result of PutMany for one item.
type Wrote struct {
	Key     string
	Context *Context
	Err     error // as returned by Put
}

// GetMany reads many keys and yields their results in the order of the keys. It runs up to
// 128 reads at a time, and fewer if values are large. It repeats a read once if it may have
// failed because others were running. Options and the timeout apply to each read.
// ReportQuorum is not allowed, because each result has its own quorum. Each iteration of
// the sequence reads all keys again. Leaving the loop early cancels the running reads.
//
//	for got := range c.GetMany(ctx, slices.Values(keys)) {
//		if got.Err != nil { … }
//		use(got.Key, got.Result)
//	}
func (c *Client) GetMany(ctx context.Context, keys iter.Seq[string], options ...Option) iter.Seq[Got] {
	options = forEach(options)
	return many(ctx, c.paceOf(options), keys, reads{c, options})
}

// PutMany writes many items and yields their results in the order of the items. It runs up
// to 128 writes at a time, and fewer if values are large. It repeats a write once, with the
// same write ID, if it may have failed because others were running. The writes run in any
// order, so use each key only once. Options and the timeout apply to each write. With
// [Overwrite] the items have no contexts. ReportQuorum is not allowed. Leaving the loop
// early starts no further writes and cancels the running ones. Their outcome is unknown.
func (c *Client) PutMany(ctx context.Context, items iter.Seq[Item], options ...Option) iter.Seq[Wrote] {
	options = forEach(options)
	return many(ctx, c.paceOf(options), items, writes{c, options})
}

// forEach returns the options for each request of a batch. It rejects ReportQuorum, because
// all requests would write to the same report.
func forEach(options []Option) []Option {
	return append(slices.Clip(options), func(o *wrap.Options) {
		if o.Report != nil {
			o.Reject(errors.New("ReportQuorum is not allowed for many requests; each result has its own quorum"))
		}
	})
}

// paceOf returns the initial pace of a batch with these options.
func (c *Client) paceOf(options []Option) pace {
	return newPace(c.timeout(new(request).apply(options)), c.cfg.AttemptTimeout)
}

// reads implements [operation] for GetMany.
type reads struct {
	client  *Client
	options []Option
}

func (r reads) do(ctx context.Context, key string, _ version.WriteID) Got {
	result, err := r.client.Get(ctx, key, r.options...)
	return Got{key, result, err}
}

func (reads) load(string) load { return load{reads: 1} }

func (reads) answer(g Got) (size int, known bool) {
	if g.Result == nil {
		return 0, false
	}
	for _, v := range g.Result.Values {
		size += len(v.Data)
	}
	return size, true
}

func (reads) failure(g Got) error { return g.Err }

// writes implements [operation] for PutMany.
type writes struct {
	client  *Client
	options []Option
}

func (w writes) do(ctx context.Context, i Item, id version.WriteID) Wrote {
	options := append([]Option{func(o *wrap.Options) { o.WriteID = id }}, w.options...) // w.options may set another ID
	seen, err := w.client.Put(ctx, i.Key, i.Value, i.Context, options...)
	return Wrote{i.Key, seen, err}
}

func (writes) load(i Item) load { return load{bytes: len(i.Value)} }

func (writes) answer(Wrote) (size int, known bool) { return 0, false }

func (writes) failure(w Wrote) error { return w.Err }
