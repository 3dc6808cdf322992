package replica

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Scrub begins to compare the hash tree and the index of rows of a partition with its records. BuildTrees does the work. A
// tree that counts lost records would hide the loss from anti-entropy, and no checksum shows it.
func (r *Replica) Scrub(p ring.Partition) { r.trees.Scrub(p) }

// verifyIndexed builds the index of a partition's rows again if it lacks the row of a record.
func (r *Replica) verifyIndexed(p ring.Partition, e *keyedRecord, out *core.Out) {
	if !kvstore.IsRowRecord(e.key) || e.record.set.IsEmpty() || !r.HasRowIndex(p) {
		return
	}
	_, found, err := r.rows.trees.find(pageName{p, rootPage}, entryOf(e.key))
	if r.checkIndex(p, err, out) && !found {
		r.trees.CountWrong()
		r.reindex(p, out)
	}
}

// repairLoss handles a partition whose records have changed without a write. Cached records are written again: they may be
// the only copies, and would make the node ignore a repair. Anti-entropy gets the others from the other owners.
func (r *Replica) repairLoss(p ring.Partition, out *core.Out) {
	r.store.cache.dropPacked()
	for _, key := range r.store.keysInMemory() {
		if !kvstore.IsDataKey(key) || r.trees.PartitionAt(kvstore.DataPosition(key)) != p {
			continue
		}
		rec, batch, found := r.store.inMemory(key)
		if !found || batch != 0 {
			continue
		}
		stored, _ := recordIn(r.store.base, key) // a failure appears at the next read
		if stored.epoch != rec.epoch || stored.arrival != rec.arrival || !stored.set.Equal(rec.set) {
			r.store.put(key, rec, out)
			r.trees.Distrust(p, out)
		}
	}
	if r.hasRows(p) {
		r.resetWatchers(p, out)
	}
	r.hints.markDirty(p)
}
