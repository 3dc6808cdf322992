package client

import (
	"context"
	"fmt"
	"iter"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
)

// Collections lists the names of the collections that begin with prefix and have at least one row, in no order. It takes the
// same options as [Client.Keys], and pages in the same way. It usually reads one row of each collection.
func (c *Client) Collections(ctx context.Context, prefix string, options ...Option) iter.Seq2[string, error] {
	return c.keys(ctx, opCollections, prefix, options)
}

// CountPage counts some rows of a range from a cursor on. It is a range whose rows the node does not send.
func (s rowSource) CountPage(ctx context.Context, of Range, cursor string, options []Option) (int, string, error) {
	r := s.newRequest(opRange, "", nil, options)
	defer s.recycle(r)
	if of.Limit < 0 {
		r.Reject(fmt.Errorf("limit is %d; it must be at least 1", of.Limit))
	}
	r.rows = &dynamov1.Request{Op: &dynamov1.Request_Count{Count: &dynamov1.CollectionRequest{
		Collection: []byte(*r.Collection), From: []byte(of.From), To: []byte(of.To), Prefix: []byte(of.Prefix),
		Limit: uint32(min(of.Limit, 1<<30)), Cursor: []byte(cursor), R: r.R, Quorum: r.quorum(),
	}}}
	reply, err := s.do(ctx, r)
	return int(reply.GetCounted().GetRows()), string(reply.GetCounted().GetCursor()), err
}
