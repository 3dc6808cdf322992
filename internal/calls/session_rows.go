package calls

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/box"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/store"
)

// sessionRows reads and writes the values of a session's collection.
type sessionRows struct {
	*session
	collection string
}

func (s *session) Collection(name string, options ...store.Option) *store.Collection {
	c := s.store.Collection(name, options...)
	box.Open(c).Values = sessionRows{s, name}
	return c
}

func (s *session) ForgetRows(collection string) {
	for _, row := range s.seen.rowsOf(collection) {
		s.seen.forget(row.name)
	}
}

func (s sessionRows) PutMany(ctx context.Context, items iter.Seq[store.Item], options ...store.Option) iter.Seq[store.Wrote] {
	return s.store.writeMany(ctx, s.Put, items, options)
}

func (s sessionRows) DeleteMany(ctx context.Context, items iter.Seq[store.Item], options ...store.Option) iter.Seq[store.Wrote] {
	return s.store.deleteMany(ctx, s.Delete, items, options)
}

// RangePage reads a page, and then gets each row that the session has seen in a newer state.
func (s sessionRows) RangePage(ctx context.Context, r store.Range, cursor string, options []store.Option) (rows []store.Entry, next string, err error) {
	known := s.seen.rowsOf(s.collection)
	if rows, next, err = s.store.RangePage(ctx, r, cursor, options); err != nil {
		return nil, "", err
	}
	scope := contract.RangeScope(s.collection, r.Reverse)
	after, _ := contract.DecodeCursor(cursor, scope)
	through, _ := contract.DecodeCursor(next, scope)
	forGet := append(slices.Clip(options), func(o *Request) { o.Cursor = nil })
	for _, k := range known {
		if !isInRange(k.key, r) || cursor != "" && order(r, k.key, string(after)) <= 0 || next != "" && order(r, k.key, string(through)) > 0 {
			continue
		}
		if rows, err = s.refresh(ctx, r, rows, k, forGet); err != nil {
			return nil, "", err
		}
	}
	if r.Limit > 0 && len(rows) > r.Limit {
		return rows[:r.Limit], contract.EncodeCursor([]byte(rows[r.Limit-1].Key), scope), nil
	}
	return rows, next, nil
}

func isInRange(row string, r store.Range) bool {
	return strings.HasPrefix(row, r.Prefix) && row >= r.From && (r.To == "" || row < r.To)
}

// order compares two sort keys as a range reads them.
func order(r store.Range, a, b string) int {
	if r.Reverse {
		a, b = b, a
	}
	return strings.Compare(a, b)
}

// refresh returns a page with at least what the session has seen of one row.
func (s sessionRows) refresh(ctx context.Context, r store.Range, rows []store.Entry, k keyContext, options []store.Option) ([]store.Entry, error) {
	i, listed := slices.BinarySearchFunc(rows, k.key, func(e store.Entry, key string) int { return order(r, e.Key, key) })
	if listed && rows[i].Context != nil && UnwrapContext(rows[i].Context).Clock.Dominates(UnwrapContext(k.context).Clock) {
		s.seen.replace(k.name, k.context, rows[i].Context)
		return rows, nil
	}
	if !listed && k.absent || listed && rows[i].Omitted {
		return rows, nil
	}
	if listed {
		rows = slices.Delete(rows, i, i+1)
	}
	row, err := s.getRow(ctx, k.key, options)
	if errors.Is(err, store.ErrWrongType) { // its type has changed between two reads
		row, err = s.getRow(ctx, k.key, options)
	}
	if errors.Is(err, store.ErrKeyNotFound) {
		return rows, nil
	}
	return slices.Insert(rows, i, row), err
}

// CountPage counts the rows of a page, because the count of a node may lack what the session has seen.
func (s sessionRows) CountPage(ctx context.Context, r store.Range, cursor string, options []store.Option) (int, string, error) {
	rows, next, err := s.RangePage(ctx, r, cursor, options)
	return len(rows), next, err
}
