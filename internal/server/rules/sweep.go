package rules

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// Swept says how far a count or a delete of rows has come.
type Swept struct {
	Rows   int    // that this call has counted or deleted
	Cursor string // for the next call; empty: no rows are left
}

// Sweeper is CountRows or DeleteRows. It works for about a second, on at most q.Limit rows unless that is 0. Swept is only valid
// if the code of the result is CodeOK. A query that is not valid returns a *Refused.
type Sweeper func(ctx context.Context, b Backend, l Limits, q RangeQuery) (Swept, clientop.Result, error)

// CountRows is the Sweeper that counts the rows of a range.
func CountRows(ctx context.Context, b Backend, l Limits, q RangeQuery) (Swept, clientop.Result, error) {
	return sweep(ctx, b, l, q, func([]Row) clientop.Result { return clientop.Result{Code: contract.CodeOK} })
}

// CheckSelector returns a *Refused if a selector of a delete is given but empty, as from a variable that is not set. nil means
// that it is not given.
func CheckSelector(name string, value []byte) error {
	if value != nil && len(value) == 0 {
		return Invalidf("%s is empty; give it a value, or leave it out to delete without this limit", name)
	}
	return nil
}

// DeleteRows is the Sweeper that deletes the rows of a range. Rows that are written meanwhile may stay.
func DeleteRows(ctx context.Context, b Backend, l Limits, q RangeQuery) (Swept, clientop.Result, error) {
	options, outcome := q.Options, clientop.NotWritten
	q.Options.ForWrite = true
	options.Overwrite = true // that works for rows of all types and sizes
	swept, result, err := sweep(ctx, b, l, q, func(rows []Row) clientop.Result {
		deletes := make([]*clientop.Request, len(rows))
		for i := range rows {
			outcome = clientop.Unknown
			deletes[i] = &clientop.Request{Op: clientop.OpDelete, Key: rows[i].Key, Options: options}
		}
		return writeAll(ctx, b, deletes, cmp.Or(q.Timeout, l.Timeout))
	})
	if result.Outcome = outcome; result.Code == contract.CodeOK {
		result.Outcome = clientop.Written
	}
	return swept, result, err
}

// sweep calls take with the pages of a range. If a read fails after others have succeeded, it ends early, and the next call
// shows whether the reason lasts.
func sweep(ctx context.Context, b Backend, l Limits, q RangeQuery, take func([]Row) clientop.Result) (s Swept, result clientop.Result, err error) {
	began, timeout, most := time.Now(), cmp.Or(q.Timeout, l.Timeout), cmp.Or(q.Limit, math.MaxInt)
	for {
		q.Limit = min(most-s.Rows, clientop.MaxRangeRows)
		page, read, err := ReadRange(ctx, b, l, q)
		if err != nil || read.Code != contract.CodeOK && s.Cursor == "" {
			return s, read, err
		}
		if read.Code != contract.CodeOK {
			return s, result, nil
		}
		if result = take(page.Rows); result.Code != contract.CodeOK {
			return s, result, nil
		}
		s = Swept{Rows: s.Rows + len(page.Rows), Cursor: page.Cursor}
		used := time.Since(began)
		if s.Cursor == "" || s.Rows == most || used >= min(pageTime, timeout/4) {
			return s, result, nil
		}
		q.Cursor, q.Timeout = s.Cursor, timeout-used
	}
}
