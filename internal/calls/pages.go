package calls

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/box"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/request"
	"github.com/dynamo-kv/dynamo/store"
)

// Names yields the keys or collections of a list without values.
func (s *Store) Names(ctx context.Context, op clientop.Op, prefix string, options []store.Option) iter.Seq2[string, error] {
	options = slices.Clone(options)
	return contract.Pages(applied(options).Cursor, func(cursor string) ([]string, string, error) {
		r, err := s.page(ctx, op, prefix, request.Page{At: cursor}, options)
		return r.Keys, r.Next, err
	})
}

// Entries yields the keys of a list with values.
func (s *Store) Entries(ctx context.Context, op clientop.Op, prefix string, options []store.Option) iter.Seq2[store.Entry, error] {
	options = slices.Clone(options)
	return contract.Pages(applied(options).Cursor, func(cursor string) ([]store.Entry, string, error) {
		r, err := s.page(ctx, op, prefix, request.Page{At: cursor}, options)
		return r.Entries, r.Next, err
	})
}

// Collection returns the collection with a name.
func (s *Store) Collection(name string, options ...store.Option) *store.Collection {
	out := new(store.Collection)
	content := box.Open(out)
	content.Source, content.Values, content.Name, content.Options = s, s, name, slices.Clone(options)
	return out
}

// RangePage returns the page of a range at a cursor.
func (s *Store) RangePage(ctx context.Context, of store.Range, cursor string, options []store.Option) ([]store.Entry, string, error) {
	r, err := s.page(ctx, clientop.OpRange, of.Prefix, request.Page{At: cursor, From: of.From, To: of.To, Reverse: of.Reverse, Limit: of.Limit}, options)
	return r.Entries, r.Next, err
}

// CountPage counts some rows of a range from a cursor on. The direction does not matter for that.
func (s *Store) CountPage(ctx context.Context, of store.Range, cursor string, options []store.Option) (int, string, error) {
	r, err := s.page(ctx, clientop.OpCount, of.Prefix, request.Page{At: cursor, From: of.From, To: of.To, Limit: of.Limit}, options)
	return r.Rows, r.Next, err
}

// NextEvents returns the events of a watch after a cursor.
func (s *Store) NextEvents(ctx context.Context, prefix, cursor string, wait bool, options []store.Option) (events []store.Event, interim, next string, err error) {
	r, err := s.page(ctx, clientop.OpWatch, prefix, request.Page{At: cursor, Await: wait}, options)
	return eventsOf(r.Watch, r.Entries), r.Watch.Interim, r.Next, err
}

// page reads one page of a list, range or watch.
func (s *Store) page(ctx context.Context, op clientop.Op, prefix string, page request.Page, options []store.Option) (Result, error) {
	q := s.newRequest(op, prefix, options)
	defer s.recycle(q)
	q.Page = page
	if page.Limit < 0 {
		q.Reject(fmt.Errorf("limit is %d; it must be at least 1", page.Limit))
	}
	return s.send(ctx, q)
}
