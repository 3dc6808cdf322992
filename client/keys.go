package client

import (
	"context"
	"iter"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// Keys lists the keys of the cluster that begin with prefix, in no order. It lists each key once if the
// owners of the keys do not change meanwhile, and at least once otherwise. Keys that are written or
// deleted meanwhile may be missing. Each iteration lists all keys again.
//
// The nodes send the keys in pages. The time limit applies to each page, and is at least 30 seconds
// unless [WithTimeout] sets it. After an error the sequence ends. [WithCursor] continues a list that has
// ended early. WithR, Strict, Sloppy and WithRequestID are allowed too.
//
//	for key, err := range c.Keys(ctx, "cart/") {
//		if err != nil {
//			return err
//		}
//		fmt.Println(key)
//	}
func (c *Client) Keys(ctx context.Context, prefix string, options ...Option) iter.Seq2[string, error] {
	return c.keys(ctx, opList, prefix, options)
}

func (c *Client) keys(ctx context.Context, o op, prefix string, options []Option) iter.Seq2[string, error] {
	return contract.Keys(new(request).apply(options).Cursor, func(cursor string) ([][]byte, string, error) {
		return c.page(ctx, o, prefix, cursor, options)
	})
}

// page returns a page of keys, and the cursor of the next one.
func (c *Client) page(ctx context.Context, o op, prefix, cursor string, options []Option) ([][]byte, string, error) {
	r := c.newRequest(o, prefix, nil, options)
	r.page = cursor
	defer c.recycle(r)
	reply, err := c.do(ctx, r)
	if err != nil {
		return nil, "", err
	}
	return reply.GetKeys().GetKeys(), string(reply.GetKeys().GetCursor()), nil
}
