package dynamo

import (
	"cmp"
	"context"
	"iter"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/wholenode"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/public/opaque"
	"github.com/dynamo-kv/dynamo/internal/public/wrap"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// Keys lists the keys of the cluster that begin with prefix, in no order. It lists each key once if the
// layout does not change meanwhile, and at least once otherwise. Keys that are written or deleted
// meanwhile may be missing. Each iteration lists all keys again.
//
// The nodes send the keys in pages. The timeout applies to each page, and is 30 seconds unless
// [WithTimeout] sets it. After an error the sequence ends. [WithCursor] continues a list that has
// ended early. WithR and the kinds of quorum are allowed too.
//
//	for key, err := range node.Keys(ctx, "cart/") {
//		if err != nil {
//			return err
//		}
//		fmt.Println(key)
//	}
func (n *Node) Keys(ctx context.Context, prefix string, options ...Option) iter.Seq2[string, error] {
	return pages(ctx, n.list(prefix, opaque.List, options), keysOfPage)
}

// Entries is [Node.Keys] with the content of each key. It also takes [Latest].
func (n *Node) Entries(ctx context.Context, prefix string, options ...Option) iter.Seq2[Entry, error] {
	return pages(ctx, n.list(prefix, opaque.ListValues, options), entriesOfPage)
}

// list is a list of ordinary or guarded keys.
type list struct {
	node   *Node
	read   rules.Lister
	query  rules.KeysQuery // without a cursor; its timeout may be 0
	cursor *string         // of WithCursor; may be nil
	name   string          // of WithRequestID
	err    error           // of the options
}

func (n *Node) list(prefix string, kind opaque.Op, options []Option) *list {
	r := &request{limits: n.service.Limits(), kind: kind}
	r.Op = core.OpList
	n.apply(r, options)
	q := rules.KeysQuery{Prefix: []byte(prefix), Values: kind == opaque.ListValues, Options: r.Options, Timeout: r.timeout}
	return &list{node: n, read: rules.ListKeys, query: q, cursor: r.cursor, name: r.name, err: r.check()}
}

// pages returns the elements of all pages of a list.
func pages[T any](ctx context.Context, l *list, elementsOf func(rules.KeysPage) []T) iter.Seq2[T, error] {
	return contract.Pages(l.cursor, func(cursor string) ([]T, string, error) {
		page, e := l.page(ctx, cursor)
		return elementsOf(page), page.Cursor, named(e, l.name)
	})
}

// page returns the page at a cursor.
func (l *list) page(ctx context.Context, cursor string) (rules.KeysPage, *Error) {
	q := l.query
	if l.err != nil {
		return rules.KeysPage{}, refused(q.Op(), l.err)
	}
	if _, err := l.node.service.Status(); err != nil {
		return rules.KeysPage{}, l.node.unavailable(q.Op().String(), err)
	}
	q.Cursor, q.Timeout = cursor, within(ctx, cmp.Or(q.Timeout, rules.KeysTimeout))
	page, result, err := l.read(ctx, backend{l.node.service}, q)
	if err != nil {
		return page, refused(q.Op(), err)
	}
	return page, failed(ctx, q.Op(), result)
}

func keysOfPage(page rules.KeysPage) []string { return contract.Strings(page.Keys) }

func entriesOfPage(page rules.KeysPage) []Entry {
	out := make([]Entry, len(page.Keys))
	for i, key := range page.Keys {
		out[i] = entryOf(key, ring.Hash(key), &page.Contents[i])
	}
	return out
}

// entryOf returns the key or the row at a position with its content.
func entryOf(key []byte, at ring.Position, c *rules.Content) Entry {
	e := wrap.Entry(key, c.Type, c.Fields, c.Expires)
	if e.Version, e.Omitted = c.Version, c.Omitted; len(c.Values) > 0 {
		e.Values = versionsOf(c.Values)
	}
	if !c.Context.IsEmpty() {
		e.Context = wrap.Context(version.ContextAt(uint64(at), c.Context))
	}
	return e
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
