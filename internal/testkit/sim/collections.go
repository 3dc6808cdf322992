package sim

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// A list of collections has the last row of each. The checkers take it for a get of that row, and for gets that find none of
// the rows behind it. A count is a range, and a delete is a range followed by a delete of each row that it has found.

const (
	collectionListShare = 0.2  // of the reads of many rows
	rangeDeleteShare    = 0.05 // of the ranges
)

// collectionList returns a request for the collections in the partition of one.
func collectionList(of kvstore.Collection, prefix string, limit int) *clientop.Request {
	low := ^ring.Position(0) >> partitionBits(of.Partitions())
	return &clientop.Request{
		Op: clientop.OpList, Range: &clientop.Range{First: of.Position() &^ low, Last: of.Position() | low},
		List: &clientop.ListOptions{Collections: true, Prefix: []byte(prefix), Data: true, Limit: kvstore.Limit{Keys: limit}},
	}
}

// startCollectionList sends a list that covers a collection, and checks the last rows of that.
func (w *workload) startCollectionList(c *client) {
	of := w.plan.collection(c.ranges.IntN(2))
	keys, prefix := w.rowsOf(kvstore.RowRange{Collection: of}), of.Name()[:c.ranges.IntN(len(of.Name())+1)]
	w.readRows(c, keys[max(0, len(keys)-rangeKeys):], collectionList(of, prefix, c.ranges.IntN(2)))
}

// answerCollectionList gives the attempt of each key what the page says about it.
func (w *workload) answerCollectionList(p *process, all []*attempt, reply *clientop.Reply) {
	rows := &kvstore.RowRange{Collection: all[0].operation.key.row.Collection(), Reverse: true}
	result := reply.Result
	if page := result.Page; page != nil {
		w.report.Stats.Rows.CollectionLists++
		i := slices.IndexFunc(page.Items, func(it clientop.Item) bool { return rows.Has(it.Key) })
		switch {
		case i >= 0:
			result.Page = &clientop.Page{Items: page.Items[i : i+1], Through: page.Items[i].Key}
		case page.Done || slices.Compare(page.Through.Bytes(), rows.Collection.Bytes()) > 0:
			result.Page = &clientop.Page{Done: true}
		default: // another page would have it
			result.Page, result.Code = nil, contract.CodeTimeout
		}
	}
	w.answerRows(p, all, rows, &result)
}

// deleteListed deletes a row that a range has found. A node overwrites it, and DeleteRange in Go uses the context of a value.
func (w *workload) deleteListed(read *operation, r *clientop.Result) {
	c, k := read.client, read.key
	found := r.Code == contract.CodeOK && len(r.Set.Live()) > 0
	mustWait := k.mixed != nil && k.mixed.inTurn && k.mixed.running > 0
	if !found || mustWait || w.healing || w.isKeyIdle(k.index) {
		w.wakeClient(c, c.drawPause())
		return
	}
	w.report.Stats.Rows.DeletedRows++
	switch {
	case k.mixed != nil:
		w.startOperation((&drawing{w: w.world, c: c, k: k, rng: c.commands}).removeAll(false))
	case k.isTyped() || c.ranges.IntN(2) == 0:
		w.startOperation(c.overwrite(w.world, k, true))
	default:
		w.startOperation(c.put(w.world, k, c.contexts[k.index], true))
	}
}
