package guarded

import (
	"bytes"
	"maps"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/forest"
	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// An owner derives two indexes from its records, and updates them in the batch of each change:
//
//   - A hash tree of each partition lets catch-up find the keys that differ (differences.go). It covers the key and the version of each
//     value, because the rest of a record differs between owners.
//   - The due index lets the sweeper find expired and deleted keys (due.go).
//
// Both only say where to look: each repair and each removal reads the record, and takes a round. One scan builds both indexes, so a
// partition's due index is complete if it has a tree.

const (
	// buildKeys and buildBytes limit one step of building the indexes.
	buildKeys  = 256
	buildBytes = 256 << 10
)

func (m *Machine) newForest(store kvstore.Store) *forest.Forest {
	c := &m.config
	return forest.New(forest.Config{
		Kind: kvstore.GuardedTrees, Start: c.Start, Shard: c.Shard, Shards: c.Shards, JournalBytes: c.JournalBytes, SmallTreeKeys: c.SmallTreeKeys,
		MinDepth: 1, Scan: m.indexRecords, OnWrong: func(p ring.Partition, _ *core.Out) { delete(m.counts, p) },
	}, store)
}

// planTrees asks for a tree of each partition that the guard gives to this disk.
func (m *Machine) planTrees() {
	if g := m.view.Guard; g != nil {
		self := decision.Disk{Node: m.config.Self, Instance: m.view.Acceptor}
		m.trees.SetPartitions(g.Partitions(), func(p ring.Partition) bool { return g.Owns(self, p) })
		maps.DeleteFunc(m.counts, func(p ring.Partition, _ *partitionCount) bool { return int(p) >= g.Partitions() || !g.Owns(self, p) })
	}
}

// putRecord stores a record that was loaded with the state old, and returns the batch that makes this durable.
func (m *Machine) putRecord(key kvstore.GuardedKey, old []byte, r *keystate.Record, out *core.Out) uint64 {
	after := r.Index()
	m.updateIndexes(key, r.Indexed, after, out)
	m.counts.update(m.partitionOf(key), key, r.Since, old, r.State)
	r.Indexed = after
	m.dropTenurePromise(key, r.Promised, out)
	batch := m.records.replace(key, old, r.Encode(), out)
	out.Writes[len(out.Writes)-1].Headroom = m.headroom(key, r)
	return batch
}

// removeRecord removes a record that was loaded.
func (m *Machine) removeRecord(key kvstore.GuardedKey, r *keystate.Record, out *core.Out) {
	m.updateIndexes(key, r.Indexed, keystate.Indexed{}, out)
	m.counts.update(m.partitionOf(key), key, r.Since, r.State, nil)
	m.records.replace(key, r.State, nil, out)
	delete(m.repeatedHolds, string(key.Data()))
}

func (m *Machine) updateIndexes(key kvstore.GuardedKey, before, after keystate.Indexed, out *core.Out) {
	if before.Version != after.Version {
		m.trees.Update(key.Data(), out, func() (_, _ merkle.Hash) { return before.Hash(key), after.Hash(key) })
	}
	if before.Due != after.Due {
		m.moveEntry(key, before.Due, after.Due, out)
	}
}

// moveEntry replaces the entry of a key in the due index.
func (m *Machine) moveEntry(key kvstore.GuardedKey, from, to keystate.DueTime, out *core.Out) {
	p := m.partitionOf(key)
	if entry := from.Entry(p, key); entry != nil {
		out.Writes = append(out.Writes, kvstore.Write{Key: entry, Delete: true})
	}
	if entry := to.Entry(p, key); entry != nil {
		out.Writes = append(out.Writes, kvstore.Write{Key: entry})
	}
}

// indexRecords is the forest.Scan of guarded keys. It also adds the records to the due index, and counts them.
func (m *Machine) indexRecords(from, to []byte, limit kvstore.Limit, out *core.Out) (found []forest.Record, next []byte) {
	p := m.trees.PartitionAt(kvstore.DataPosition(from))
	hasEntries := m.trees.TrustedTree(p) != nil
	first, _ := kvstore.GuardedRange(m.trees.Span(p))
	count := m.counts.continueScan(p, from, bytes.Equal(from, first))
	next = m.records.scanLatest(from, to, limit, out, func(key kvstore.GuardedKey, r keystate.Record) {
		x := r.Index()
		found = append(found, forest.Record{Key: key.Data(), Hash: x.Hash(key), Bytes: len(r.State)})
		m.indexer.bytes += len(key.Data()) + len(r.State)
		if !hasEntries {
			m.moveEntry(key, keystate.DueTime{}, x.Due, out)
		}
		if count != nil {
			count.replace(key, r.Since, nil, r.State)
		}
	})
	if count != nil {
		count.cursor = next
	}
	return found, next
}

// repairIndexes handles records that the disk has lost.
func (o *ownerRole) repairIndexes(d core.Damage, out *core.Out) {
	if d.More {
		o.trees.DistrustAll(out)
		clear(o.counts)
	}
	for _, key := range d.Keys {
		switch p, _, isEntry := kvstore.ParseGuardedDueKey(key); {
		case isEntry && o.trees.InShard(p): // if its record has changed, the sweeper removes it again
			out.Writes = append(out.Writes, kvstore.Write{Key: key})
		case kvstore.IsGuardedKey(key):
			damaged := o.trees.PartitionAt(kvstore.DataPosition(key))
			o.trees.Distrust(damaged, out)
			delete(o.counts, damaged)
		default:
			o.trees.HandleLostJournal(key, out)
		}
	}
}

// SaveTrees is forest.Forest.Save.
func (m *Machine) SaveTrees(out *core.Out) (more bool) { return m.trees.Save(out) }

// Scrub is forest.Forest.Scrub.
func (m *Machine) Scrub(p ring.Partition) { m.trees.Scrub(p) }

// Tree is forest.Forest.TrustedTree.
func (m *Machine) Tree(p ring.Partition) *merkle.Tree { return m.trees.TrustedTree(p) }

// awaitsTree reports whether the tree of an owned partition is being loaded or built. Comparisons wait for it, because without it all
// owners would have to read all their records.
func (o *ownerRole) awaitsTree(p ring.Partition) bool {
	return !o.indexer.isIdle() && o.trees.TrustedTree(p) == nil
}

// indexer loads or builds the indexes in the background.
type indexer struct {
	m     *Machine
	slot  admission.Slot
	gate  core.PrefetchGate
	bytes int // that the present step has read
}

// isIdle reports whether there is nothing to build, or no space for it.
func (x *indexer) isIdle() bool { return x.m.trees.Report().Building == 0 || !x.m.space.HasSpace() }

// nextStep returns when tick is due.
func (x *indexer) nextStep() time.Duration {
	if x.isIdle() {
		return core.Never
	}
	return max(x.m.pool.RetryAt(&x.slot), x.gate.RetryAt())
}

func (x *indexer) tick(now core.Now, out *core.Out) {
	m := x.m
	if x.isIdle() {
		m.pool.Release(now.Mono, &x.slot)
		return
	}
	limit := kvstore.Limit{Keys: buildKeys, Bytes: buildBytes}
	if !x.gate.Ready(out, func() core.Prefetch { return m.trees.Prefetch(limit) }) || !m.pool.MayStep(now.Mono, &x.slot) {
		return
	}
	x.gate.Reset()
	x.bytes = admission.MessageCost
	m.trees.Build(limit, out)
	m.pool.Charge(now.Mono, &x.slot, x.bytes)
	m.pool.Release(now.Mono, &x.slot)
}
