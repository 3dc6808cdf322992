package calls

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"iter"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/store"
)

// GetMany reads keys, and yields the results in their order.
func (s *Store) GetMany(ctx context.Context, keys iter.Seq[string], options ...store.Option) iter.Seq[store.Got] {
	return many(ctx, s.paceOf(options), keys, reads{s, forEach(options)})
}

// PutMany stores items, and yields the results in their order.
func (s *Store) PutMany(ctx context.Context, items iter.Seq[store.Item], options ...store.Option) iter.Seq[store.Wrote] {
	return s.writeMany(ctx, s.Put, items, options)
}

// DeleteMany deletes the keys of items, and yields the results in their order.
func (s *Store) DeleteMany(ctx context.Context, items iter.Seq[store.Item], options ...store.Option) iter.Seq[store.Wrote] {
	return s.deleteMany(ctx, s.Delete, items, options)
}

// deleteFunc is a delete.
type deleteFunc func(ctx context.Context, key string, seen *store.Context, options ...store.Option) (*store.Context, error)

func (s *Store) deleteMany(ctx context.Context, deleteKey deleteFunc, items iter.Seq[store.Item], options []store.Option) iter.Seq[store.Wrote] {
	withoutValues := func(yield func(store.Item) bool) {
		items(func(i store.Item) bool { return yield(store.Item{Key: i.Key, Context: i.Context}) })
	}
	remove := func(ctx context.Context, key string, _ []byte, seen *store.Context, options ...store.Option) (*store.Context, error) {
		return deleteKey(ctx, key, seen, options...)
	}
	return s.writeMany(ctx, remove, withoutValues, options)
}

// writeFunc is a put or a delete.
type writeFunc func(ctx context.Context, key string, value []byte, seen *store.Context, options ...store.Option) (*store.Context, error)

func (s *Store) writeMany(ctx context.Context, write writeFunc, items iter.Seq[store.Item], options []store.Option) iter.Seq[store.Wrote] {
	p, w := s.paceOf(options), writes{write: write, options: forEach(options)}
	return many(ctx, p, items, w)
}

// forEach returns the options for each request of a batch. It rejects ReportQuorum, because
// all requests would write to the same report.
func forEach(options []store.Option) []store.Option {
	return append(slices.Clip(options), func(o *Request) {
		if o.Report != nil {
			o.Reject(errors.New("ReportQuorum is not allowed for many requests; each result has its own quorum"))
		}
	})
}

// paceOf returns the initial pace of a batch with these options.
func (s *Store) paceOf(options []store.Option) pace {
	return newPace(s.timeoutOf(applied(options)), s.attempt)
}

// reads implements [operation] for GetMany.
type reads struct {
	store   *Store
	options []store.Option
}

func (r reads) request(key string) task[store.Got] {
	return func(ctx context.Context) store.Got {
		result, err := r.store.Get(ctx, key, r.options...)
		return store.Got{Key: key, Result: result, Err: err}
	}
}

func (reads) load(string) load { return load{reads: 1} }

func (reads) answer(g store.Got) (size int, known bool) {
	if g.Result == nil {
		return 0, false
	}
	for _, v := range g.Result.Values {
		size += len(v.Data)
	}
	return size, true
}

func (reads) failure(g store.Got) error { return g.Err }

// writes implements [operation] for PutMany and DeleteMany.
type writes struct {
	write   writeFunc
	options []store.Option
}

// request returns a write whose tries have the same ID. With WithIdempotencyKey all items have its ID. That is enough,
// because nodes compare the IDs only within a key. An ID for each position would change if the caller repeated only
// the items that have failed.
func (w writes) request(i store.Item) task[store.Wrote] {
	value := bytes.Clone(i.Value) // the sequence may reuse its memory for the next item
	var id version.WriteID
	_, _ = rand.Read(id[:]) // never returns an error
	possiblyStored, attempts := false, uint8(0)
	options := append(slices.Clip(w.options), func(o *Request) {
		if o.Repeat == clientop.RepeatNamed {
			return
		}
		o.WriteID, o.Attempts = id, &attempts
		if possiblyStored {
			o.Repeat = clientop.RepeatNamed // the coordinator of a named write looks for an earlier try
		}
	})
	return func(ctx context.Context) store.Wrote {
		seen, err := w.write(ctx, i.Key, value, i.Context, options...)
		if e, ok := errors.AsType[*store.Error](err); ok && (possiblyStored || e.Outcome == store.Unknown) {
			possiblyStored, e.Outcome = true, store.Unknown
			if q, ok := errors.AsType[*store.QuorumError](err); ok {
				q.Outcome = store.Unknown
			}
		}
		return store.Wrote{Key: i.Key, Context: seen, Err: err}
	}
}

func (writes) load(i store.Item) load { return load{bytes: len(i.Value)} }

func (writes) answer(store.Wrote) (size int, known bool) { return 0, false }

func (writes) failure(w store.Wrote) error { return w.Err }
