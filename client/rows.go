package client

import (
	"cmp"
	"context"
	"fmt"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/public/opaque"
	"github.com/dynamo-kv/dynamo/internal/public/wrap"
	"github.com/dynamo-kv/dynamo/store"
)

// watchWait is for how long a node may delay the reply to a watch: 5 s without a change, and the time to give up one owner. If
// it needs longer, another node may be closer to the owners that answer.
const watchWait = 8 * time.Second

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

var _ RowStore = (*Client)(nil)

// WithProgress makes a watch mark the end of its list, and each new cursor. See [store.WithProgress].
func WithProgress() Option { return store.WithProgress() }

// WaitWhile makes Get wait while the key has the values of an earlier result. See [store.WaitWhile].
func WaitWhile(last *GetResult, most time.Duration) Option { return store.WaitWhile(last, most) }

// Collection returns the collection with a name. It sends no request. The options apply to each of its requests.
func (c *Client) Collection(name string, options ...Option) *Collection {
	out := new(Collection)
	content := opaque.Open(out)
	content.Source, content.Values, content.Name, content.Options = rowSource{c}, rowSource{c}, name, options
	return out
}

// rowSource executes the requests of a store.Collection.
type rowSource struct{ *Client }

// RangePage returns the page of a range at a cursor.
func (s rowSource) RangePage(ctx context.Context, of Range, cursor string, options []Option) ([]Entry, string, error) {
	r := s.newRequest(opRange, "", nil, options)
	defer s.recycle(r)
	if of.Limit < 0 {
		r.Reject(fmt.Errorf("limit is %d; it must be at least 1", of.Limit))
	}
	r.rows = &dynamov1.Request{Op: &dynamov1.Request_Range{Range: &dynamov1.RangeRequest{
		Collection: []byte(*r.Collection), From: []byte(of.From), To: []byte(of.To), Prefix: []byte(of.Prefix), Reverse: of.Reverse,
		Limit: uint32(min(of.Limit, 1<<30)), Cursor: []byte(cursor), R: r.R, Quorum: r.quorum(), Latest: r.Latest,
	}}}
	reply, err := s.do(ctx, r)
	if err != nil {
		return nil, "", err
	}
	rows, err := entriesOfRows(r, reply.GetRange().GetRows())
	return rows, string(reply.GetRange().GetCursor()), err
}

// NextEvents returns the events after a cursor.
func (s rowSource) NextEvents(ctx context.Context, prefix, cursor string, wait bool, options []Option) ([]Event, string, error) {
	r := s.newRequest(opWatch, "", nil, options)
	defer s.recycle(r)
	r.rows = &dynamov1.Request{Op: &dynamov1.Request_Watch{Watch: &dynamov1.WatchRequest{
		Collection: []byte(*r.Collection), Prefix: []byte(prefix), Cursor: []byte(cursor), Wait: wait, R: r.R, Quorum: r.quorum(),
	}}}
	r.via = s.detours.nodeFor(*r.Collection)
	reply, err := s.do(ctx, r)
	if reply.GetWatch().GetCutOff() || reply.GetFailure().GetReason() == dynamov1.Reason_REASON_QUORUM {
		s.seekDetour(r) //nolint:contextcheck // the search outlives this request
	}
	if err != nil {
		return nil, "", err
	}
	m := reply.GetWatch()
	rows, err := entriesOfRows(r, m.GetRows())
	if err != nil {
		return nil, "", err
	}
	state := contract.WatchState{
		Reset: m.GetAnew(), Listed: m.GetListed(), Progress: m.GetProgress(), Current: m.GetCurrent(), Owners: int(m.GetOwners()), CutOff: m.GetCutOff(),
	}
	return wrap.Events(state, rows), string(m.GetCursor()), nil
}

func entriesOfRows(r *request, rows []*dynamov1.Row) (out []Entry, err error) {
	out = make([]Entry, len(rows))
	for i, row := range rows {
		if out[i], err = entryOf(row.GetSortKey(), row.GetContent()); err != nil {
			return nil, malformed(r, err)
		}
	}
	return out, nil
}

// checkRow returns an error if no node would accept the collection or the sort key.
func (r *request) checkRow() *Error {
	switch err := checkRowPart(contract.CollectionName, *r.Collection); {
	case err != nil:
		return err
	case r.rows == nil:
		return cmp.Or(checkRowPart(contract.SortKey, r.key), r.checkSizes())
	case r.rows.SizeVT() > maxRowsRequest:
		return &Error{Kind: ErrTooLarge, Detail: fmt.Sprintf("a bound, the prefix or the cursor is too long; sort keys have at most %d bytes", id.MaxSortKeyBytes)}
	}
	return nil
}

func checkRowPart[T string | []byte](what string, part T) *Error {
	switch err := contract.CheckRowPart(what, len(part), 1); {
	case err == nil:
		return nil
	case len(part) == 0:
		return invalid("%v", err)
	default:
		return &Error{Kind: ErrTooLarge, Detail: err.Error()}
	}
}

// maxRowsRequest is more bytes than any valid request for a range or a watch has.
const maxRowsRequest = 16 << 10

// asRow turns the operation of a message into that for a row. A node of an older release refuses it.
func asRow(m *dynamov1.Request, collection string) {
	row := &dynamov1.RowRequest{Collection: []byte(collection)}
	switch op := m.Op.(type) {
	case *dynamov1.Request_Get:
		row.Op = &dynamov1.RowRequest_Get{Get: op.Get}
	case *dynamov1.Request_Put, *dynamov1.Request_EndingPut:
		row.Op = &dynamov1.RowRequest_Put{Put: cmp.Or(m.GetPut(), m.GetEndingPut())}
	case *dynamov1.Request_Delete:
		row.Op = &dynamov1.RowRequest_Delete{Delete: op.Delete}
	case *dynamov1.Request_Fields:
		row.Op = &dynamov1.RowRequest_Fields{Fields: op.Fields}
	case *dynamov1.Request_Update, *dynamov1.Request_EndingUpdate:
		row.Op = &dynamov1.RowRequest_Update{Update: cmp.Or(m.GetUpdate(), m.GetEndingUpdate())}
	case *dynamov1.Request_GetExpiry:
		row.Op = &dynamov1.RowRequest_GetExpiry{GetExpiry: op.GetExpiry}
	case *dynamov1.Request_SetExpiry:
		row.Op = &dynamov1.RowRequest_SetExpiry{SetExpiry: op.SetExpiry}
	default: // a range or a watch
		return
	}
	m.Op = &dynamov1.Request_Row{Row: row}
}

// waits returns for how long a node may delay the reply to a request on purpose.
func (r *request) waits() time.Duration {
	switch {
	case r.op == opWatch:
		return watchWait
	case r.Wait != nil:
		return r.Wait.For
	}
	return 0
}

// waitMessage returns the wait of a get as the messages have it, or nil.
func (r *request) waitMessage() *dynamov1.Wait {
	if r.Wait == nil {
		return nil
	}
	return &dynamov1.Wait{Time: uint64(r.Wait.For), Tag: r.Wait.Tag}
}
