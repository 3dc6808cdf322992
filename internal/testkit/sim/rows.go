package sim

import (
	"bytes"
	"runtime"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// In a plan with rows, three of four keys of each kind are rows of two collections. Clients use them like all keys, and also
// read ranges of them. The checkers take a range for a get of each row that its page covers. watch.go has the watchers.

// withRows leaves rows out of the laboratory, which has none and must be small.
const withRows = runtime.GOOS != "js"

// RowsInScenarios turns the keys of each new Cluster into rows.
var RowsInScenarios bool //nolint:gochecknoglobals // a flag of the tests sets it

const (
	rangeShare = 0.04 // of the operations of clients
	rangeKeys  = 6    // the most keys in a range
)

// RowStats counts ranges and the steps of watchers.
type RowStats struct {
	Ranges, ShortRanges, SloppyRanges uint64 // with a page; that ends before the range; from fallbacks
	CollectionLists, DeletedRows      uint64 // with a page; that a client has begun to delete after a range

	Events    uint64 // rows that watchers got outside of lists
	Notices   uint64 // that have woken a watcher
	Resets    uint64 // of watchers that had a cursor
	Moves     uint64 // to another source, without a reset
	Broken    uint64 // connections that have failed within the rows of a step
	Resent    uint64 // moves to a standby with differences
	Lagging   uint64 // standbys that were made to lag
	Lists     uint64 // first pages of strict watches, which count as ranges
	Restarted uint64 // sources that have continued after a restart
	Checked   uint64 // times that a watcher was compared with its source
}

// WithRows turns most keys of a plan into rows, and adds ranges and watchers.
func (p *Plan) WithRows() *Plan {
	p.Rows = true
	return p
}

func (p *Plan) collection(i int) kvstore.Collection {
	return kvstore.NewCollection(p.Partitions, keyName(p.Seed, maxKeys+i))
}

// rowsOf returns the keys in a range, in the order of their sort keys.
func (w *workload) rowsOf(rows kvstore.RowRange) []*keyHistory {
	keys := slices.DeleteFunc(slices.Clone(w.history.keys), func(k *keyHistory) bool { return !rows.Has(k.row) })
	slices.SortFunc(keys, func(a, b *keyHistory) int { return bytes.Compare(a.key, b.key) })
	return keys
}

// drawRows draws a range with some keys.
func (w *workload) drawRows(c *client) (kvstore.RowRange, []*keyHistory) {
	rows := kvstore.RowRange{Collection: w.plan.collection(c.ranges.IntN(2)), Reverse: c.ranges.IntN(2) == 0}
	keys := w.rowsOf(rows)
	first := c.ranges.IntN(len(keys))
	end := min(len(keys), first+1+c.ranges.IntN(rangeKeys))
	if first > 0 {
		rows.From = keys[first].row.SortKey()
	}
	if end < len(keys) {
		rows.To = keys[end].row.SortKey()
	}
	return rows, keys[first:end]
}

// startRange sends a request for a range, which may be the first step of a delete, or for a list of collections.
func (w *workload) startRange(c *client) {
	if c.ranges.Float64() < collectionListShare {
		w.startCollectionList(c)
		return
	}
	rows, keys := w.drawRows(c)
	list := &clientop.ListOptions{Rows: &rows, Data: true, Limit: kvstore.Limit{Keys: pick(c.ranges, 0, 0, 1, 2, 3)}}
	all := w.readRows(c, keys, &clientop.Request{Op: clientop.OpRange, List: list})
	if c.ranges.Float64() < rangeDeleteShare {
		for _, a := range all {
			a.operation.done = func(r *clientop.Result) { w.deleteListed(a.operation, r) }
		}
	}
}

// readRows completes and sends a request that reads some keys. Each of them has an operation.
func (w *workload) readRows(c *client, keys []*keyHistory, r *clientop.Request) []*attempt {
	p, arrives := w.chooseNode(c), w.now+drawTime(c.ranges, 2*w.plan.Latency)
	like := (&drawing{w: w.world, c: c, k: keys[0]}).list()
	var all []*attempt
	for _, k := range keys {
		o := new(*like)
		o.key, o.options.Typed = k, k.isTyped() || k.mixed != nil
		w.noteBegin(o)
		a := w.newAttempt(o, p, arrives)
		w.queue.push(a.deadline+answerGrace, func() { w.expireAttempt(a) })
		o.home = w.readDatacentre(p)
		w.noteEarlier(o)
		all = append(all, a)
	}
	all[0].slice = all
	watches := r.Op == clientop.OpRange && !r.ListsCollections() && like.strict && c.ranges.IntN(3) == 0 && !like.options.ForWrite
	w.arriveAt(p, arrives, func() {
		for _, a := range all {
			a.operation.watches = watches
			if a.gen, a.sent = p.gen, p.up; !p.up { // the connection is refused
				w.finishAttempt(a, &clientop.Result{Code: contract.CodeStopped})
			}
		}
		if p.up {
			r.Req, r.Options = clientop.ID(all[0].number), like.options
			r.Arrived, r.Deadline = w.mono(p), w.mono(p)+like.timeout
			if watches {
				r.Op, r.List, r.Watch = clientop.OpWatch, nil, &clientop.Watch{Collection: r.Collection()}
			}
			w.input(p, w.shardOf(p, r.Position()), r)
		}
	})
	return all
}

// pageOf returns the page of a range, or nil. The list of a strict watch must have the same rows as a range.
func (w *workload) pageOf(reply *clientop.Reply) (*kvstore.RowRange, *clientop.Page) {
	if reply.Request.Op == clientop.OpRange {
		return reply.Request.List.Rows, reply.Result.Page
	}
	rows, e := &kvstore.RowRange{Collection: reply.Request.Watch.Collection}, reply.Result.Events
	if e == nil {
		return rows, nil
	}
	w.report.Stats.Rows.Lists++
	page := &clientop.Page{Items: e.Items, Done: len(e.Cursor.Listed) == 0}
	if !page.Done {
		page.Through = rows.Collection.Row(e.Cursor.Listed)
	}
	return rows, page
}

// answerRange gives the attempt of each key what the page has of it.
func (w *workload) answerRange(p *process, all []*attempt, reply *clientop.Reply) {
	rows, page := w.pageOf(reply)
	if s := &w.report.Stats.Rows; page != nil {
		s.Ranges, s.SloppyRanges = s.Ranges+1, s.SloppyRanges+uint64(min(1, reply.Result.Fallbacks))
		if !page.Done {
			s.ShortRanges++
		}
		if !page.Begins(rows) {
			w.fail("range", "%v answers a range with rows that are outside of it, or not in order", p.id)
		}
	}
	result := reply.Result
	result.Page = page
	w.answerRows(p, all, rows, &result)
}

// answerRows answers the attempts of some keys with the result of a range.
func (w *workload) answerRows(p *process, all []*attempt, rows *kvstore.RowRange, result *clientop.Result) {
	for _, a := range all {
		k, r, page := a.operation.key, *result, result.Page
		if r.Page = nil; page != nil {
			w.takeRow(p, k, rows, page, &r)
		}
		a.answered = true
		w.answerAttempt(p, a, &r)
	}
}

// takeRow turns the result of a range into that of a get of one row.
func (w *workload) takeRow(p *process, k *keyHistory, rows *kvstore.RowRange, page *clientop.Page, r *clientop.Result) {
	if !page.Done && new(rows.Behind(page.Through.SortKey())).Has(k.row) { // another page would have it
		r.Code = contract.CodeTimeout
		return
	}
	if i := slices.IndexFunc(page.Items, func(it clientop.Item) bool { return it.Key.Equal(k.row) }); i >= 0 {
		takeItem(r, page.Items[i])
	}
	if k.isTyped() || k.mixed != nil {
		return
	}
	if r.Set, _ = types.AsValues(r.Set, int64(w.wall(p))); len(r.Set.Live()) == 0 {
		r.Code = contract.CodeNotFound
	}
}
