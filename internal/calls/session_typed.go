package calls

import (
	"context"
	"errors"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/box"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/store"
)

func (s *session) Counter(key string, options ...store.Option) *store.Counter {
	return s.store.Counter(key, s.covering(key, options)...)
}

func (s *session) Set(key string, options ...store.Option) *store.Set {
	return s.store.Set(key, s.covering(key, options)...)
}

func (s *session) Map(key string, options ...store.Option) *store.Map {
	return s.store.Map(key, s.covering(key, options)...)
}

// covering returns the options of a counter, set or map of the session. Each of its requests applies them anew, and so covers
// what the session has seen by then.
func (s *session) covering(key string, options []store.Option) []store.Option {
	n := nameOf(key, options)
	return append(slices.Clip(options), func(o *Request) {
		seen := s.seen.of(n)
		alsoSeen(seen)(o)
		o.Overwrite = false // a change ignores it, but it would contradict the context
		o.Remember = func(got *store.Context) { s.seen.replace(n, seen, got) }
	})
}

// getFields returns a row that is a set or a map. The error wraps ErrKeyNotFound if it is gone, and ErrWrongType if it has become
// a value.
func (s sessionRows) getFields(ctx context.Context, row string, options []store.Option) (store.Entry, error) {
	options = s.covering(row, append(slices.Clip(options), func(o *Request) { o.KeepFor(clientop.OpGetFields) }))
	rows := s.store.Collection(s.collection)
	typ, fields, err := (*box.Open(rows.Map(row, options...))).Fields(ctx, types.None)
	switch {
	case err != nil:
		return store.Entry{}, err
	case typ == types.None:
		return store.Entry{}, store.ErrKeyNotFound
	case typ == types.Value:
		return store.Entry{}, store.ErrWrongType
	}
	e := NewEntry([]byte(row), typ, fields, 0)
	e.Expires, err = rows.Expiry(row, options...).Time(ctx)
	return e, err
}

// getRow returns a row of any type, as a range has it. Its errors are those of getFields.
func (s sessionRows) getRow(ctx context.Context, row string, options []store.Option) (store.Entry, error) {
	got, err := s.Get(ctx, row, options...)
	if errors.Is(err, store.ErrWrongType) {
		return s.getFields(ctx, row, options)
	}
	if err != nil {
		return store.Entry{}, err
	}
	newest := slices.MaxFunc(got.Values, func(a, b store.Version) int { return a.Timestamp.Compare(b.Timestamp) })
	return store.Entry{Key: row, Type: store.TypeValue, Values: got.Values, Context: got.Context, Expires: newest.Expires}, nil
}
