package dynamo

import (
	"cmp"
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/host/wholenode"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// sendPage executes a request for a page of a list, range or watch.
func (s sender) sendPage(ctx context.Context, q *calls.Request) (calls.Result, *Error) {
	watches, err := s.service.Watches()
	if err != nil {
		return calls.Result{}, s.unavailable(q.Op.String(), err)
	}
	var page calls.Result
	var result core.Result
	switch {
	case q.Op.IsList():
		page, result, err = s.listPage(ctx, q)
	case q.Op == core.OpWatch:
		page, result, err = s.watchPage(ctx, q, watches)
	default:
		page, result, err = s.rangePage(ctx, q)
	}
	if err != nil {
		return page, refused(q.Op, err)
	}
	return page, failed(ctx, q.Op.Base(), result)
}

func (s sender) listPage(ctx context.Context, q *calls.Request) (out calls.Result, result core.Result, err error) {
	if err := s.service.Limits().Check(&core.Request{Op: q.Op.Base(), Options: q.Options}); err != nil {
		return out, result, err
	}
	page, result, err := s.list(ctx, backend{s.service}, rules.KeysQuery{
		Database: q.DatabaseOrNone(), Collections: q.Op == core.OpListCollections, Prefix: []byte(q.Key), Cursor: q.At, Values: q.ListsValues(),
		Options: q.Options, Timeout: within(ctx, cmp.Or(q.Timeout, rules.KeysTimeout)),
	})
	if !q.ListsValues() {
		return calls.Result{Keys: contract.Strings(page.Keys), Next: page.Cursor}, result, err
	}
	out = calls.Result{Entries: make([]Entry, len(page.Keys)), Next: page.Cursor}
	for i, key := range page.Keys {
		out.Entries[i] = entryOf(key, ring.Hash(key), &page.Contents[i])
	}
	return out, result, err
}

// rangePage reads or counts the rows of a page.
func (s sender) rangePage(ctx context.Context, q *calls.Request) (calls.Result, core.Result, error) {
	limits := s.service.Limits()
	query := rules.RangeQuery{
		Collection: *q.Collection, From: []byte(q.From), To: []byte(q.To), Prefix: []byte(q.Key), Reverse: q.Reverse,
		Limit: q.Limit, Cursor: q.At, Options: q.Options, Timeout: within(ctx, cmp.Or(q.Timeout, limits.Timeout)),
	}
	if q.Op == core.OpCount {
		counted, result, err := rules.CountRows(ctx, backend{s.service}, limits, query)
		return calls.Result{Rows: counted.Rows, Next: counted.Cursor}, result, err
	}
	page, result, err := rules.ReadRange(ctx, backend{s.service}, limits, query)
	return calls.Result{Entries: entriesOfRows(page.Rows), Next: page.Cursor}, result, err
}

func (s sender) watchPage(ctx context.Context, q *calls.Request, watches *rules.Watches) (out calls.Result, result core.Result, err error) {
	waiter, err := watches.Admit(rules.WaitingClient{Watches: true})
	if err != nil {
		return out, result, err
	}
	defer waiter.Close()
	b, result, err := waiter.Next(ctx, s.service.Limits(), rules.WatchQuery{
		Collection: *q.Collection, Prefix: []byte(q.Key), Cursor: q.At, Wait: q.Await, R: q.R, Quorum: q.Quorum,
	})
	if b == nil {
		return out, result, err
	}
	return calls.Result{Entries: entriesOfRows(b.Rows), Watch: b.WatchState, Next: b.Cursor}, core.Result{Code: core.CodeOK}, nil
}

func entriesOfRows(rows []rules.Row) []Entry {
	out := make([]Entry, len(rows))
	for i := range rows {
		out[i] = entryOf(rows[i].Key.SortKey(), rows[i].Key.Position(), &rows[i].Content)
	}
	return out
}

// entryOf returns the key or the row at a position with its content.
func entryOf(key []byte, at ring.Position, c *rules.Content) Entry {
	e := calls.NewEntry(key, c.Type, c.Fields, c.Expires)
	if e.Version, e.Omitted = c.Version, c.Omitted; len(c.Values) > 0 {
		e.Values = versionsOf(c.Values)
	}
	if !c.Context.IsEmpty() {
		e.Context = calls.WrapContext(version.ContextAt(uint64(at), c.Context))
	}
	return e
}

// backend is the node as a backend of package rules.
type backend struct{ *wholenode.Service }

// Do implements rules.Backend.
func (b backend) Do(ctx context.Context, q *core.Request, timeout time.Duration) core.Result {
	r, err := b.Service.Do(ctx, q, timeout)
	if err != nil {
		r.Code = contract.CodeOf(err)
	}
	return r
}

// Refuses implements rules.Backend. Do refuses requests.
func (backend) Refuses(core.Op, core.Key, time.Duration) core.Code { return core.CodeOK }

// Status implements rules.Backend.
func (b backend) Status() core.ClusterStatus {
	st, _ := b.Service.Status() // empty if the node does not run
	return st
}
