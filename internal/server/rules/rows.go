package rules

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

const (
	// MaxPageRows limits the rows of a page, and MaxPageBytes their size.
	MaxPageRows = 1000
	// maxExamined limits the rows that are read for a page, with the deleted ones.
	maxExamined = 10_000
)

// CollectionOf returns the collection of a client's request, or a *Refused. A name may have any bytes.
func (l Limits) CollectionOf(name string) (kvstore.Collection, error) {
	if err := checkLength(contract.CollectionName, len(name), 1); err != nil {
		return kvstore.Collection{}, err
	}
	partitions := l.Partitions()
	if partitions == 0 {
		return kvstore.Collection{}, &Refused{Code: contract.CodeNotReady, Message: contract.CodeNotReady.Info().Message}
	}
	return kvstore.NewCollection(partitions, name), nil
}

// RowOf returns the row of a client's request, or a *Refused.
func (l Limits) RowOf(collection string, sortKey []byte) (kvstore.Key, error) {
	c, err := l.CollectionOf(collection)
	if err = cmp.Or(checkLength(contract.SortKey, len(sortKey), 1), err); err != nil {
		return kvstore.Key{}, err
	}
	return c.Row(sortKey), nil
}

// checkLength returns a *Refused if contract.CheckRowPart fails.
func checkLength(what string, n, least int) error {
	switch err := contract.CheckRowPart(what, n, least); {
	case err == nil:
		return nil
	case n == 0:
		return Invalidf("%v", err)
	default:
		return &Refused{Code: contract.CodeTooLarge, Message: err.Error()}
	}
}

// RangeQuery asks for a page of a collection's rows. The caller has checked its Timeout.
type RangeQuery struct {
	Collection       string
	From, To, Prefix []byte // of the sort keys, as in kvstore.RowRange
	Reverse          bool
	Limit            int    // most rows of the page; 0: MaxPageRows, which also applies to higher ones
	Cursor           string // of the previous page; empty: the first page
	Options          clientop.Options
	Timeout          time.Duration // 0: that of other requests
}

// Row is a row with its content. In a watch, its type is None if it was deleted or has expired.
type Row struct {
	Key kvstore.Key
	Content
}

// RowsPage is a page of rows, in order. It may be empty although there are more.
type RowsPage struct {
	Rows    []Row
	Cursor  string // for the next page; empty: this is the last one
	Skipped int    // deleted and expired rows
	Bytes   int    // approximate
}

// rows checks a query, and returns the rows that are left to read.
func (q *RangeQuery) rows(l Limits) (kvstore.RowRange, error) {
	c, err := l.CollectionOf(q.Collection)
	err = cmp.Or(err, l.Check(&clientop.Request{Op: clientop.OpRange, Options: q.Options}),
		checkLength("from", len(q.From), 0), checkLength("to", len(q.To), 0),
		checkLength("the prefix", len(q.Prefix), 0))
	rows := kvstore.RowRange{Collection: c, From: q.From, To: q.To, Reverse: q.Reverse}.WithPrefix(q.Prefix)
	switch {
	case err != nil:
		return rows, err
	case q.Limit < 0:
		return rows, Invalidf("limit is %d; it must be at least 1", q.Limit)
	case q.Options.Quorum == clientop.QuorumEach && !q.Options.ForWrite: // then it is that of the deletes
		return rows, Invalidf("a range cannot have a quorum in each datacentre; use strict")
	case len(q.To) > 0 && string(q.From) > string(q.To):
		return rows, Invalidf("from is %.40q, which is above to; from is the lowest sort key, even in reverse order", q.From)
	case q.Cursor == "":
		return rows, nil
	}
	last, ok := contract.DecodeCursor(q.Cursor, contract.RangeScope(q.Collection, q.Reverse))
	if !ok || len(last) < 1 || len(last) > id.MaxSortKeyBytes {
		return rows, Invalidf("the cursor is damaged, or belongs to another collection or direction; use it as it was returned")
	}
	if !rows.Has(c.Row(last)) {
		return rows, Invalidf("the cursor belongs to another range; use it with the same from, to and prefix")
	}
	return rows.Behind(last), nil
}

// ReadRange returns a page of rows. If the code of the result is not CodeOK, there is none. If a request fails after others
// have succeeded, the page is short. A query that is not valid returns a *Refused.
func ReadRange(ctx context.Context, b Backend, l Limits, q RangeQuery) (page RowsPage, result clientop.Result, err error) {
	rows, err := q.rows(l)
	if err != nil {
		return page, result, err
	}
	b = confirmingDeletes(b, q.Options)
	timeout, limit := cmp.Or(q.Timeout, l.Timeout), min(cmp.Or(q.Limit, MaxPageRows), MaxPageRows)
	for began, examined := time.Now(), 0; examined < maxExamined && (examined == 0 || time.Since(began) < timeout/2); {
		// Each deleted row so far makes it likely that another one follows.
		list := &clientop.ListOptions{Rows: new(rows), Data: true, Limit: kvstore.Limit{Keys: min(limit-len(page.Rows)+page.Skipped, clientop.MaxRangeRows)}}
		request := &clientop.Request{Op: clientop.OpRange, List: list, Options: q.Options}
		r := b.Do(ctx, request, timeout-time.Since(began))
		if r.Code != contract.CodeOK && examined > 0 {
			break
		}
		if result = r; r.Code != contract.CodeOK {
			return page, r, nil
		}
		last, full := page.add(r.Page, limit, q.Options.Latest, request.WithCounts)
		if page.Cursor = ""; last.IsZero() {
			break
		}
		if page.Cursor = contract.EncodeCursor(last.SortKey(), contract.RangeScope(q.Collection, q.Reverse)); full {
			break
		}
		rows, examined = rows.Behind(last.SortKey()), examined+list.Limit.Keys
	}
	return page, result, nil
}

// add adds the rows that exist, as far as they fit. It returns the last key that it has covered, or none at the end of the
// range.
func (p *RowsPage) add(read *clientop.Page, limit int, latest, withCounts bool) (last kvstore.Key, full bool) {
	now := time.Now().UnixNano()
	p.Rows = slices.Grow(p.Rows, len(read.Items))
	for i := range read.Items {
		it := &read.Items[i]
		c := contentOf(it.Set, latest, withCounts, now)
		switch size := it.Key.Len() + c.Size(); {
		case c.Type == types.None:
			p.Skipped++
		case len(p.Rows) == limit, len(p.Rows) > 0 && p.Bytes+size > MaxPageBytes:
			return p.Rows[len(p.Rows)-1].Key, true
		default:
			p.Rows, p.Bytes = append(p.Rows, Row{it.Key, c}), p.Bytes+size
		}
	}
	if read.Done {
		return kvstore.Key{}, false
	}
	return read.Through, len(p.Rows) == limit
}
