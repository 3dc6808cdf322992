package coordinator

import (
	"bytes"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// quorumPage is what a strict range has of the next rows in a watcher's list. The source merges it before it lists these rows.
// If the watcher got the page itself, it would have states that its source does not know, and could later get older ones.
type quorumPage struct {
	behind []byte          // the sort key after which the page begins; empty: at the first row
	result clientop.Result // has no Page until the range is read
}

// isStrict reports whether each page of a list needs a quorum.
func (t *following) isStrict() bool {
	// The source alone may have missed acknowledged writes. Its list would lack rows, or show rows that were deleted.
	return !t.r.rule.Sloppy
}

// lacksQuorumPage reports whether the source begins a list whose first rows must still be read from a quorum.
func (t *following) lacksQuorumPage() bool {
	q := t.r.quorumPage
	return t.isStrict() && t.answer.Reset && (q == nil || len(q.behind) > 0)
}

// readQuorumPage lets a watch read a range before it asks its source.
func (r *request) readQuorumPage(behind []byte) outcome {
	r.quorumPage = &quorumPage{behind: behind}
	return then(restart)
}

// watchTask returns the next task of a watch.
func (r *request) watchTask() task {
	q := r.quorumPage
	if q == nil || q.result.Page != nil {
		return &following{r: r}
	}
	rows := kvstore.RowRange{Collection: r.Watch.Collection}.WithPrefix(r.Watch.Prefix)
	if len(q.behind) > 0 {
		rows = rows.Behind(q.behind)
	}
	return &listing{r: r, options: clientop.ListOptions{Rows: &rows, Data: true}.Bounded()}
}

// limit returns a part of a list without the rows behind the page.
func (q *quorumPage) limit(m *core.Followed) *core.Followed {
	page := q.result.Page
	if page.Done || len(m.Listed) > 0 && bytes.Compare(m.Listed, page.Through.SortKey()) <= 0 {
		return m
	}
	short := *m
	short.Listed, short.Current = page.Through.SortKey(), false
	short.Items = slices.DeleteFunc(slices.Clone(m.Items), func(it clientop.Item) bool { return bytes.Compare(it.Key.SortKey(), short.Listed) > 0 })
	return &short
}
