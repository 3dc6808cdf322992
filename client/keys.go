package client

import (
	"context"
	"iter"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/public/wrap"
)

// Keys lists the keys of the cluster that begin with prefix, in no order. It lists each key once if the
// owners of the keys do not change meanwhile, and at least once otherwise. Keys that are written or
// deleted meanwhile may be missing. Each iteration lists all keys again.
//
// The nodes send the keys in pages. The time limit applies to each page, and is at least 30 seconds
// unless [WithTimeout] sets it. After an error the sequence ends. [WithCursor] continues a list that has
// ended early. WithR, WithRequestID and the kinds of quorum are allowed too.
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

// Entries is [Client.Keys] with the content of each key. It also takes [Latest].
func (c *Client) Entries(ctx context.Context, prefix string, options ...Option) iter.Seq2[Entry, error] {
	return c.entries(ctx, opList, prefix, options)
}

func (c *Client) keys(ctx context.Context, o op, prefix string, options []Option) iter.Seq2[string, error] {
	return contract.Pages(wrap.Apply(options).Cursor, func(cursor string) ([]string, string, error) {
		r := c.newRequest(o, prefix, nil, options)
		defer c.recycle(r)
		r.page = cursor
		reply, err := c.do(ctx, r)
		return contract.Strings(reply.GetKeys().GetKeys()), string(reply.GetKeys().GetCursor()), err
	})
}

func (c *Client) entries(ctx context.Context, o op, prefix string, options []Option) iter.Seq2[Entry, error] {
	return contract.Pages(wrap.Apply(options).Cursor, func(cursor string) ([]Entry, string, error) {
		r := c.newRequest(o, prefix, nil, options)
		defer c.recycle(r)
		r.page, r.values = cursor, true
		reply, err := c.do(ctx, r)
		if err != nil {
			return nil, "", err
		}
		page := reply.GetKeys()
		if len(page.GetContents()) != len(page.GetKeys()) {
			return nil, "", refused(r, &Error{Kind: ErrUnsupported, Detail: "the node's release lists no values; upgrade all nodes"})
		}
		entries := make([]Entry, len(page.GetKeys()))
		for i, key := range page.GetKeys() {
			if entries[i], err = entryOf(key, page.GetContents()[i]); err != nil {
				return nil, "", malformed(r, err)
			}
		}
		return entries, string(page.GetCursor()), nil
	})
}

// entryOf returns a key with the content that a node has sent.
func entryOf(key []byte, m *dynamov1.Content) (e Entry, err error) {
	e = wrap.Entry(key, types.Type(m.GetType()), fieldsOf(m.GetFields()), m.GetExpires())
	e.Version, e.Omitted = m.GetVersion(), m.GetOmitted()
	if len(m.GetContext()) > 0 {
		seen, err := version.DecodeContext(m.GetContext())
		if err != nil {
			return e, err
		}
		e.Context = wrap.Context(seen)
	}
	if len(m.GetValues()) > 0 {
		e.Values, err = versionsOf(m.GetValues())
	}
	return e, err
}
