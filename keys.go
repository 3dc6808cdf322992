package dynamo

import (
	"cmp"
	"context"
	"iter"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/wholenode"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// Keys lists the keys of the cluster that begin with prefix, in no order. It lists each key once if the
// layout does not change meanwhile, and at least once otherwise. Keys that are written or deleted
// meanwhile may be missing. Each iteration lists all keys again.
//
// The nodes send the keys in pages. The timeout applies to each page, and is 30 seconds unless
// [WithTimeout] sets it. After an error the sequence ends. [WithCursor] continues a list that has
// ended early. WithR, Strict and Sloppy are allowed too.
//
//	for key, err := range node.Keys(ctx, "cart/") {
//		if err != nil {
//			return err
//		}
//		fmt.Println(key)
//	}
func (n *Node) Keys(ctx context.Context, prefix string, options ...Option) iter.Seq2[string, error] {
	return n.keys(ctx, rules.ListKeys, prefix, options)
}

func (n *Node) keys(ctx context.Context, list rules.Lister, prefix string, options []Option) iter.Seq2[string, error] {
	r := &request{limits: n.service.Limits()}
	r.Op = core.OpList
	n.apply(r, options)
	r.setErr(r.check())
	return n.pages(ctx, list, rules.KeysQuery{Prefix: []byte(prefix), Options: r.Options, Timeout: r.timeout}, r)
}

// pages returns the keys of all pages of a query, whose timeout may be 0. r has the cursor, the name and the error
// of its options.
func (n *Node) pages(ctx context.Context, list rules.Lister, q rules.KeysQuery, r *request) iter.Seq2[string, error] {
	return contract.Keys(r.cursor, func(cursor string) ([][]byte, string, error) {
		if r.err != nil {
			return nil, "", named(refused(q.Op(), r.err), r.name)
		}
		next := q
		next.Cursor, next.Timeout = cursor, within(ctx, cmp.Or(q.Timeout, rules.KeysTimeout))
		keys, cursor, e := n.page(ctx, list, next)
		return keys, cursor, named(e, r.name)
	})
}

// page returns a page of keys, and the cursor of the next one.
func (n *Node) page(ctx context.Context, list rules.Lister, q rules.KeysQuery) ([][]byte, string, *Error) {
	if _, err := n.service.Status(); err != nil {
		return nil, "", n.unavailable(q.Op().String(), err)
	}
	page, result, err := list(ctx, backend{n.service}, q)
	if err != nil {
		return nil, "", refused(q.Op(), err)
	}
	if e := failed(ctx, q.Op(), result); e != nil {
		return nil, "", e
	}
	return page.Keys, page.Cursor, nil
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
func (backend) Refuses(core.Op, core.Key) core.Code { return core.CodeOK }

// Status implements rules.Backend.
func (b backend) Status() core.ClusterStatus {
	st, _ := b.Service.Status() // empty if the node does not run
	return st
}
