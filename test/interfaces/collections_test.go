//go:build long

package interfaces

import (
	"context"

	pb "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/store"
)

// This file has the parts of the drivers for whole collections.

// listsNames reports whether the key of a request is the prefix of a list in no order.
func (q *request) listsNames() bool {
	return q.op == "keys" || q.op == "entries" || q.op == "collections"
}

func (c *goCall) sweep(ctx context.Context) error {
	rows, selected := c.store.Collection(c.key), store.Range{From: c.options["from"], To: c.options["to"], Prefix: c.options["prefix"]}
	var n int
	var err error
	switch {
	case c.op != "delete-rows":
		n, err = rows.Count(ctx, selected, c.with...)
	case selected == store.Range{}:
		n, err = rows.DeleteAll(ctx, c.with...)
	default:
		n, err = rows.DeleteRange(ctx, selected, c.with...)
	}
	if err == nil {
		c.answer.addNumber(int64(n))
	}
	return err
}

func (d grpcDriver) sweep(ctx context.Context, q *request) (a answer, err error) {
	run := pb.NewCollectionsClient(d.conn).Count
	if q.op == "delete-rows" {
		run = pb.NewCollectionsClient(d.conn).Delete
	}
	reply, err := call(ctx, run, &pb.CollectionRequest{Collection: []byte(q.key)}, q)
	if err == nil {
		a.addNumber(int64(reply.GetRows()))
	}
	return a, err
}

func (d grpcDriver) collections(ctx context.Context, q *request) (all []answer, err error) {
	in := &pb.CollectionsRequest{Prefix: []byte(q.key)}
	for options := q; ; options = new(request) { // the message keeps the options of the first page
		page, err := call(ctx, pb.NewCollectionsClient(d.conn).List, in, options)
		for _, name := range page.GetKeys() {
			all = append(all, answer{key: string(name)})
		}
		if in.Cursor = page.GetCursor(); len(in.Cursor) == 0 {
			return all, err
		}
	}
}
