package replica

import (
	"bytes"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// List returns the next replicas at the positions first to last, or the next hints, up to the limit of m.
// The batch makes them durable. They include rows, and are only those if m has a range of them.
func (r *Replica) List(first, last ring.Position, m *core.List, out *core.Out) (page clientop.Page, batch uint64) {
	if m.Rows != nil {
		return r.listRows(m.Rows, m.Hints, m.Limit, out)
	}
	if m.Collections {
		return r.listCollections(r.hints.partitionAt(first), m, out)
	}
	from, to := kvstore.DataRange(first, last)
	storeKey := kvstore.Key.Data
	if m.Hints {
		if _, found := r.hints.find(r.hints.partitionAt(first)); !found {
			return clientop.Page{Done: true}, 0
		}
		from, to = kvstore.HintRange(first, last)
		storeKey = kvstore.Key.Hint
	}
	if !m.After.IsZero() {
		from = append(slices.Clip(storeKey(m.After)), 0)
	}
	found, done, batch := r.scanSome(from, to, m.ScanLimit(), out)
	if len(found) > 0 {
		page.Items, page.Through = listed(found, &m.ListOptions), kvstore.KeyAt(found[len(found)-1].key)
	}
	page.Done = done
	return page, batch
}

// listed returns the records that a list asks for.
func listed(found []keyedRecord, o *clientop.ListOptions) []clientop.Item {
	items := make([]clientop.Item, 0, len(found))
	for i := range found {
		set := found[i].record.set
		if set.IsEmpty() || !bytes.HasPrefix(kvstore.ClientKey(found[i].key), o.Prefix) {
			continue // a marker has no siblings
		}
		if !o.Data {
			set = set.Shape()
		}
		items = append(items, clientop.Item{Key: kvstore.KeyAt(found[i].key), Set: set})
	}
	return items
}

// Content identifies the replicas of a partition. Nodes with equal roots store the same ones, except that the
// disk may have lost some: then the hash tree is built again as soon as a read finds the loss. So the replicas
// that were read are complete if both results are still the same later. The root is zero if there is no tree,
// if it is being built, or if it has keys that no batch makes durable.
func (r *Replica) Content(p ring.Partition) (root core.TreeHash, built uint64) {
	if tree := r.trees.SettledTree(p); tree != nil {
		root = core.TreeHash(tree.Root())
	}
	return root, r.trees.Report().Built
}

// NextBatch returns the batch that makes everything durable that was written so far.
func (r *Replica) NextBatch() uint64 { return r.store.batch }
