package replica

import (
	"errors"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Damaged handles records that the store has found to be lost. Records that were
// written again since then need nothing. A record that is still in memory is written
// again: it may be the only copy, and without this the node would acknowledge a set
// that is not on its disk.
func (r *Replica) Damaged(d core.Damage, out *core.Out) {
	if d.More {
		r.checkEverything(out)
	}
	for _, key := range d.Keys {
		if r.rewriteCached(key, out) || r.trees.HandleLostJournal(key, out) {
			continue
		}
		switch {
		case kvstore.IsDataKey(key) && r.trees.InShard(r.trees.PartitionAt(kvstore.DataPosition(key))),
			kvstore.IsHintKey(key) && r.hints.inShard(r.hints.partitionAt(kvstore.DataPosition(key)), r.config):
			r.load(key, out)
		case kvstore.IsDueKey(key):
			r.restoreDue(key, out)
		case kvstore.IsTallyKey(key) && r.hints.inShard(kvstore.TallyPartition(key), r.config):
			r.restoreTally(kvstore.TallyPartition(key), out)
		default:
			r.rowIndexDamaged(key, out)
		}
	}
}

// rewriteCached writes a lost record again if it is in the cache. It reports whether it
// is there.
func (r *Replica) rewriteCached(key []byte, out *core.Out) bool {
	rec, batch, found := r.store.inMemory(key)
	if !found {
		return false
	}
	if kvstore.IsDataKey(key) {
		r.trees.Rebuild(r.trees.PartitionAt(kvstore.DataPosition(key))) // a scan for the tree may have skipped the record
	}
	if batch != 0 {
		return true
	}
	if _, err := r.store.base.Get(key); !errors.Is(err, kvstore.ErrDamaged) {
		return true // written again since then; other errors appear when it is read
	}
	r.store.put(key, rec, out)
	return true
}

// checkEverything handles the loss of unknown records. It checks the cached records,
// rebuilds all hash trees and indexes, and counts all hints.
func (r *Replica) checkEverything(out *core.Out) {
	r.store.cache.dropPacked() // checking millions of records would take minutes
	for _, key := range r.store.keysInMemory() {
		r.rewriteCached(key, out)
	}
	r.trees.DistrustAll(out)
	r.rebuildDue(out)
	for p := r.config.Shard; p < r.hints.partitions() && out.Failed == nil; p += r.config.Shards {
		if r.hasRows(ring.Partition(p)) {
			r.reindex(ring.Partition(p), out)
		}
		if _, hinted := r.hints.find(ring.Partition(p)); hinted {
			r.recount(ring.Partition(p), out)
		}
	}
}

// hasRows reports whether a partition may have rows. A damaged record counts.
func (r *Replica) hasRows(p ring.Partition) bool {
	_, rootErr := r.store.base.Get(kvstore.RowIndexKey(p, kvstore.RowPage, rootPage))
	_, countErr := r.store.base.Get(kvstore.RowIndexKey(p, kvstore.RowCount))
	return r.rows.arrivals[p] != nil || !errors.Is(rootErr, kvstore.ErrNotFound) || !errors.Is(countErr, kvstore.ErrNotFound)
}

// load returns a data or hint record, as overlay.get does. If the store fails, it sets out.Failed,
// and all results are zero. If the disk has lost the record, the key has none, as after the loss of
// the whole disk.
func (r *Replica) load(storeKey []byte, out *core.Out) (rec record, found bool, batch uint64, ok bool) {
	rec, found, batch, err := r.store.get(storeKey)
	switch {
	case err == nil:
	case !errors.Is(err, kvstore.ErrDamaged):
		r.fail(kvstore.ClientKey(storeKey), err, out)
		return record{}, false, 0, false
	case kvstore.IsHintKey(storeKey):
		r.removeLostHint(storeKey, out)
		batch = r.store.batch
	default:
		r.noteLost(storeKey, out)
	}
	return rec, found, batch, true
}

// maxLost limits the keys that are remembered as lost. A key is remembered so that
// reading it again does not rebuild its tree again. At the limit all keys are
// forgotten, and some trees may be rebuilt again.
const maxLost = 4096

// noteLost remembers a lost data record. The next write takes a new epoch, and the other owners
// still have the data. The hash tree still counts the lost record, so it is rebuilt. Otherwise
// anti-entropy would find no difference.
func (r *Replica) noteLost(dataKey []byte, out *core.Out) {
	if r.lostKeys[string(dataKey)] {
		return
	}
	if r.lostKeys == nil || len(r.lostKeys) >= maxLost {
		r.lostKeys = make(map[string]bool)
	}
	r.lostKeys[string(dataKey)] = true
	r.trees.Rebuild(r.trees.PartitionAt(kvstore.DataPosition(dataKey)))
	if kvstore.IsRowRecord(dataKey) {
		r.resetWatchers(r.hints.partitionAt(kvstore.DataPosition(dataKey)), out)
	}
}

// removeLostHint removes a lost hint record, so that it does not come back if the disk can read it
// again, and counts the hints of its partition. The owners that it was for get the write from each
// other, or from other fallbacks.
func (r *Replica) removeLostHint(hintKey []byte, out *core.Out) {
	r.hints.report.Lost++
	r.store.remove(hintKey, out)
	p := r.hints.partitionAt(kvstore.DataPosition(hintKey))
	r.recount(p, out)
	r.hints.markDirty(p) // the record may have been a marker, whose owner lacks a write
}

// inShard reports whether a partition belongs to this shard. It is false for all before
// OpenHints.
func (h *hints) inShard(p ring.Partition, c Config) bool {
	return h.shift != 0 && int(p)%c.Shards == c.Shard
}

// partitions returns the number of partitions of the cluster, or 0 before OpenHints.
func (h *hints) partitions() int {
	if h.shift == 0 {
		return 0
	}
	return 1 << (64 - h.shift)
}

// restoreTally writes a partition's tally again from memory.
func (r *Replica) restoreTally(p ring.Partition, out *core.Out) {
	if i, found := r.hints.find(p); found {
		r.hints.writeTally(i, out)
		return
	}
	out.Writes = append(out.Writes, kvstore.Write{Key: kvstore.HintTallyKey(p), Delete: true})
}
