package dynamo

import (
	"cmp"
	"context"
	"iter"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/public/opaque"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// Collections lists the names of the collections that begin with prefix and have at least one row, in no order. It takes the
// same options as [Node.Keys], and pages in the same way. It usually reads one row of each collection.
func (n *Node) Collections(ctx context.Context, prefix string, options ...Option) iter.Seq2[string, error] {
	l := n.list(prefix, opaque.List, options)
	l.query.Collections = true
	return pages(ctx, l, keysOfPage)
}

// CountPage counts some rows of a range from a cursor on.
func (s rowSource) CountPage(ctx context.Context, of Range, cursor string, options []Option) (int, string, error) {
	r, _, err := s.request(core.OpRange, options)
	if err != nil {
		return 0, "", err
	}
	counted, result, err := rules.CountRows(ctx, backend{s.service}, r.limits, rules.RangeQuery{
		Collection: *r.collection, From: []byte(of.From), To: []byte(of.To), Prefix: []byte(of.Prefix),
		Limit: of.Limit, Cursor: cursor, Options: r.Options, Timeout: within(ctx, cmp.Or(r.timeout, r.limits.Timeout)),
	})
	return counted.Rows, counted.Cursor, r.errorOf(ctx, result, err)
}
