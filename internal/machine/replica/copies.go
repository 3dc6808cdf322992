package replica

import (
	"bytes"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// One call of StoreCopies reads at most so many of the node's own records, and merges copies into them.
const maxOwnKeys, maxOwnBytes = 512, 512 << 10

// Prepare encodes an item for StoreCopies, so that a step can store many thousands of them.
func (*Replica) Prepare(item clientop.Item) core.Copy {
	set, err := version.Merge(version.Siblings{}, item.Set)
	if err != nil || set.IsEmpty() {
		return core.Copy{Item: item}
	}
	value, rec := record{set: set}.encode()
	return core.Copy{Key: item.Key, Set: rec.set, Record: value}
}

// StoreCopies is Apply for the first of some sorted copies of one partition. It returns how many it has stored: at least
// one, unless it has refused that one. One scan finds the keys that the replica lacks, which is much cheaper than a read of each.
//
// If the records of these keys have ingestBytes or more, they go to out.Ingest. The step must then be the last one of its
// batch, and they are durable when Ingested is called. So an ingest only adds keys, and hides no write.
//
// The copies of a refill may use the reserve of a full node.
func (r *Replica) StoreCopies(copies []core.Copy, ingestBytes int, refill bool, out *core.Out) (stored int, batch uint64, refused bool) {
	r.trees.BuildBefore(len(copies), copies[len(copies)-1].Key, out)
	r.rows.holding = true
	r.space.refilling = refill
	defer func() {
		r.space.refilling = false
		r.rows.holding = false
		r.rows.writePages(out)
	}()
	end := append(slices.Clip(copies[len(copies)-1].Key.Data()), 0)
	own, next, _, ok := r.scan(copies[0].Key.Data(), end, kvstore.Limit{Keys: maxOwnKeys, Bytes: maxOwnBytes}, out)
	if !ok {
		return 0, 0, true
	}
	added, size := make([]*core.Copy, 0, len(copies)), 0
	for ; stored < len(copies) && (next == nil || bytes.Compare(copies[stored].Key.Data(), next) < 0); stored++ {
		c := &copies[stored]
		invariant.Check(stored == 0 || copies[stored-1].Key.Compare(c.Key) < 0, "copies are sorted")
		if !r.isNew(c, own) {
			pending, why := r.Apply(c.Key, c.Set, out)
			batch, refused = max(batch, pending), why != 0
		} else if refused = !r.space.reserve(c.Key, version.Siblings{}, c.Set); !refused {
			added, size = append(added, c), size+len(c.Record)
		}
		if refused {
			break
		}
	}
	if size >= ingestBytes {
		r.ingest(added, out)
		return stored, batch, refused
	}
	for _, c := range added {
		r.putEncoded(c.Key.Data(), record{}, record{set: c.Set}, c.Record, out)
		batch = max(batch, r.pendingBatch())
	}
	return stored, batch, refused
}

// isNew reports whether the record of a copy can be stored as it is. own are the records around it. The cache also knows the
// keys whose removal is pending, and those that the disk has lost.
func (r *Replica) isNew(c *core.Copy, own []keyedRecord) bool {
	_, found := slices.BinarySearchFunc(own, c.Key.Data(), func(e keyedRecord, k []byte) int { return bytes.Compare(e.key, k) })
	found = found || r.store.cache.find(c.Key.Data()) != nil || r.store.large.find(c.Key.Data()) != nil
	if found {
		// An ingest replaces a record without a merge. It would undo a write or delete that this node has acknowledged.
		return false
	}
	return c.Record != nil && r.dropped(c.Key).IsEmpty()
}

// ingest adds records to out.Ingest. The batch removes the saved tree, and has their entries of the due index and of the
// index of rows. Such an entry does no harm if a crash loses its record.
func (r *Replica) ingest(copies []*core.Copy, out *core.Out) {
	invariant.Require(len(out.Ingest) == 0, "a batch has one ingest")
	r.ingested = r.trees.PartitionAt(copies[0].Key.Position())
	r.trees.BeginIngest(r.ingested)
	for _, c := range copies {
		dataKey := c.Key.Data()
		out.Ingest = append(out.Ingest, kvstore.Write{Key: dataKey, Value: c.Record})

		// An earlier read may have noted the key as missing. Later reads would go on answering without it.
		r.store.missing.remove(dataKey)
		r.updateTree(dataKey, record{}, record{set: c.Set}, out)
		r.updateDue(dataKey, &record{}, &record{set: c.Set}, out)
		r.updateRows(dataKey, record{}, record{set: c.Set}, out)
		if r.config.Watch != nil {
			r.config.Watch.Changed(c.Key.Position(), c.Set)
		}
	}
	r.store.sealed = true
}

// Ingested must be called when the latest ingest is durable. It saves the tree of its partition again.
func (r *Replica) Ingested(out *core.Out) { r.trees.EndIngest(r.ingested, out) }
