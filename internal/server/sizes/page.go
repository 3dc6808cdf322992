package sizes

import (
	"context"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const (
	// pageTime is the time after which a page ends with its current slice.
	pageTime = time.Second

	// The ring is divided into slices of equal width. A slice is smaller than any partition, and wide enough for rules.InventKey.
	ringSlices               = 1 << 18
	sliceWidth ring.Position = 1 << 64 / ringSlices

	endCursor Cursor = 2 * ringSlices
)

// Cursor is the number of slices that earlier pages have read. Each partition counts twice: first for its ordinary keys and
// rows, and then for its guarded keys. A cursor has no key, because the client may not be allowed to see the last one.
type Cursor int

// ParseCursor parses Report.Cursor. Its error is a *rules.Refused.
func ParseCursor(text string) (Cursor, error) {
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 || Cursor(n) >= endCursor {
		return 0, rules.Invalidf("the cursor is damaged; use it as it was returned")
	}
	return Cursor(n), nil
}

// Share returns the share of the ring before the cursor.
func (c Cursor) Share() float64 { return float64(c) / float64(endCursor) }

// Page counts every key from a cursor on, for about a second and with one request at a time. The timeout is for each request.
func Page(ctx context.Context, backend rules.Backend, q Query, at Cursor) (Report, clientop.Result) {
	s := newSurvey(backend, q)
	if s.layout == nil {
		return Report{}, clientop.Result{Code: contract.CodeNotReady}
	}
	sum := NewSum(q.Limit)
	for at < endCursor {
		read, result := s.countSlices(ctx, at, sum)
		if result.Code != contract.CodeOK {
			return Report{}, result
		}
		at += Cursor(read)
		if time.Since(s.began) >= pageTime {
			break
		}
	}
	report := sum.Report()
	if at < endCursor {
		report.Cursor = strconv.Itoa(int(at))
	}
	return report, clientop.Result{Code: contract.CodeOK}
}

// countSlices adds the records from a cursor on to sum, until their partition or the time of the page ends. It returns the
// number of slices that it has read, which is at least one.
func (s *survey) countSlices(ctx context.Context, at Cursor, sum *Sum) (int, clientop.Result) {
	r, from := s.readerAt(at)
	through := r.last
	for !r.done {
		records, result := r.next(ctx, kvstore.Limit{}, s.Timeout)
		if result.Code != contract.CodeOK {
			return 0, result
		}
		if result.Incomplete {
			sum.warn(incompleteWarning)
		}
		for i := range records {
			if one := &records[i]; from <= one.position && one.position <= through {
				sum.count(one, s.Prefix)
				sum.rank(one, s.Prefix)
			}
		}
		if r.done || r.after.Position() > through {
			break
		}
		if time.Since(s.began) >= pageTime {
			through = max(from, r.after.Position()) | (sliceWidth - 1) // the end of the current slice
		}
	}
	return int((through-from)/sliceWidth) + 1, clientop.Result{Code: contract.CodeOK}
}

// readerAt returns the position of a cursor, and a reader that begins there or earlier.
func (s *survey) readerAt(at Cursor) (r *reader, from ring.Position) {
	perPartition := Cursor(ringSlices / s.layout.Partitions())
	pass := at / perPartition
	r = s.newReader(ring.Partition(pass/2), pass%2 == 1)
	r.done = r.guarded && !s.hasGuarded
	from = r.first + ring.Position(at%perPartition)*sliceWidth

	// A list can only continue behind a key. Without one, it begins with the partition, which only takes longer.
	if from-r.first >= 2*sliceWidth {
		if key := rules.InventKey(from-2*sliceWidth, from); key != nil {
			r.after = kvstore.NewKey(key)
		}
	}
	return r, from
}
