package dynamo

import (
	"cmp"
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/public/opaque"
	"github.com/dynamo-kv/dynamo/internal/public/wrap"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/store"
)

// The types for collections.
type (
	// RowStore is a Store with collections. See [store.RowStore].
	RowStore = store.RowStore
	// Collection has rows, which are read in order and can be watched. See [store.Collection].
	Collection = store.Collection
	// Range says which rows are read. See [store.Range].
	Range = store.Range
	// Event is one step of a watch. See [store.Event].
	Event = store.Event
	// EventKind says what an Event means. See [store.EventKind].
	EventKind = store.EventKind
)

// The kinds of events.
const (
	EventReset       = store.EventReset       // drop all rows; a list of the present ones follows
	EventRow         = store.EventRow         // the state of a row
	EventDeleted     = store.EventDeleted     // a row was deleted or has expired
	EventListed      = store.EventListed      // the list after a reset is complete; needs WithProgress
	EventProgress    = store.EventProgress    // the cursor has advanced; needs WithProgress
	EventCurrent     = store.EventCurrent     // the watch has caught up
	EventUnavailable = store.EventUnavailable // no owner has answered, and the watch tries again
)

var _ RowStore = (*Node)(nil)

// WithProgress makes a watch mark the end of its list, and each new cursor. See [store.WithProgress].
func WithProgress() Option { return store.WithProgress() }

// WaitWhile makes Get wait while the key has the values of an earlier result. See [store.WaitWhile].
func WaitWhile(last *GetResult, most time.Duration) Option { return store.WaitWhile(last, most) }

// Collection returns the collection with a name. It sends no request. The options apply to each of its requests.
func (n *Node) Collection(name string, options ...Option) *Collection {
	out := new(Collection)
	content := opaque.Open(out)
	content.Source, content.Values, content.Name, content.Options = rowSource{n}, rowSource{n}, name, options
	return out
}

// rowSource executes the requests of a store.Collection.
type rowSource struct{ *Node }

// request returns the options of a range or a watch, and the node's watches.
func (s rowSource) request(op core.Op, options []Option) (*request, *rules.Watches, error) {
	r := &request{limits: s.service.Limits(), kind: opaque.ListValues}
	r.Op = op
	s.apply(r, options)
	if r.err != nil {
		return nil, nil, named(refused(op, r.err), r.name)
	}
	watches, err := s.service.Watches()
	if err != nil {
		return nil, nil, named(s.unavailable(op.String(), err), r.name)
	}
	return r, watches, nil
}

// errorOf returns the error of a range or a watch, or nil.
func (r *request) errorOf(ctx context.Context, result core.Result, err error) error {
	if err != nil {
		return named(refused(r.Op, err), r.name)
	}
	return named(failed(ctx, r.Op, result), r.name)
}

// RangePage returns the page of a range at a cursor.
func (s rowSource) RangePage(ctx context.Context, of Range, cursor string, options []Option) ([]Entry, string, error) {
	r, _, err := s.request(core.OpRange, options)
	if err != nil {
		return nil, "", err
	}
	page, result, err := rules.ReadRange(ctx, backend{s.service}, r.limits, rules.RangeQuery{
		Collection: *r.collection, From: []byte(of.From), To: []byte(of.To), Prefix: []byte(of.Prefix), Reverse: of.Reverse,
		Limit: of.Limit, Cursor: cursor, Options: r.Options, Timeout: within(ctx, cmp.Or(r.timeout, r.limits.Timeout)),
	})
	return entriesOfRows(page.Rows), page.Cursor, r.errorOf(ctx, result, err)
}

// NextEvents returns the events after a cursor.
func (s rowSource) NextEvents(ctx context.Context, prefix, cursor string, wait bool, options []Option) ([]Event, string, error) {
	r, watches, err := s.request(core.OpWatch, options)
	if err != nil {
		return nil, "", err
	}
	waiter, err := watches.Admit(rules.WaitingClient{Watches: true})
	if err != nil {
		return nil, "", r.errorOf(ctx, core.Result{}, err)
	}
	defer waiter.Close()
	b, result, err := waiter.Next(ctx, r.limits, rules.WatchQuery{
		Collection: *r.collection, Prefix: []byte(prefix), Cursor: cursor, Wait: wait, R: r.Options.R, Quorum: r.Options.Quorum,
	})
	if b == nil {
		return nil, "", r.errorOf(ctx, result, err)
	}
	return wrap.Events(b.WatchState, entriesOfRows(b.Rows)), b.Cursor, nil
}

func entriesOfRows(rows []rules.Row) []Entry {
	out := make([]Entry, len(rows))
	for i := range rows {
		out[i] = entryOf(rows[i].Key.SortKey(), rows[i].Key.Position(), &rows[i].Content)
	}
	return out
}
