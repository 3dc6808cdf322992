package guarded

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// cachePageKeys and cachePageBytes limit one step of the cacheIndexer. Client requests of the same shard wait until it ends.
	cachePageKeys  = 128
	cachePageBytes = 256 << 10

	// noSpacePause is how long the cacheIndexer waits if the disk has no space for entries.
	noSpacePause = time.Second
)

// cacheIndexer builds and removes the cache index in the background, one partition at a time. That is necessary when the set of limited
// databases changes, when the node gains or loses a partition, and after damage. It first removes the partition's entries, and then
// reads its records. A restart repeats only the partition that was in progress.
type cacheIndexer struct {
	m    *Machine
	slot admission.Slot
	gate core.PrefetchGate
	next time.Duration    // Mono, before which there is no step
	left []ring.Partition // the first one is in progress

	// from and to are the store keys that are still to be read. from is nil before the first step for a partition.
	from, to []byte
	partial  *tally // of the records before from; nil while entries are removed
}

// plan finds the partitions whose index does not match the view and the limits.
func (b *cacheIndexer) plan(now core.Now, out *core.Out) {
	m, x := b.m, &b.m.cacheIndex
	m.pool.Release(now.Mono, &b.slot)
	b.left, b.from, b.partial = nil, nil, nil
	if m.view.Guard == nil { // the node may have joined another cluster
		for len(x.indexed) > 0 {
			x.replace(x.indexed[0], new(tally), out)
		}
		return
	}
	if x.tallies == nil {
		x.load(out)
	}
	if m.disk().Instance == 0 || x.limited == 0 && len(x.tallies) == 0 {
		return
	}
	for p := ring.Partition(m.config.Shard); int(p) < m.view.Guard.Partitions(); p += ring.Partition(m.config.Shards) {
		stored, wanted := x.tallies[p], b.wantedTally(p, out)
		isValid := stored != nil && wanted != nil && stored.since == wanted.since && stored.databases != 0
		x.setCounted(p, isValid) // the other caches keep their limits while a further database is indexed
		if isCurrent := isValid && stored.databases == wanted.databases; !isCurrent && (stored != nil || wanted != nil) {
			b.left = append(b.left, p)
		}
	}
}

// wantedTally returns an empty tally for a partition, or nil if the partition should have no index.
func (b *cacheIndexer) wantedTally(p ring.Partition, out *core.Out) *tally {
	m := b.m
	if m.cacheIndex.limited == 0 {
		return nil
	}
	t, votes := m.tenure(p, out)
	if !votes {
		return nil
	}
	return &tally{since: t.Since, databases: m.cacheIndex.limited}
}

// damaged indexes the partitions again that have lost a tally or an entry.
func (b *cacheIndexer) damaged(now core.Now, d core.Damage, out *core.Out) {
	m, x := b.m, &b.m.cacheIndex
	if x.tallies == nil {
		return
	}
	for _, key := range d.Keys {
		p, _, ok := kvstore.ParseCacheIndexKey(key)
		if !ok || int(p)%m.config.Shards != m.config.Shard {
			continue
		}
		if _, err := m.records.base.Get(key); errors.Is(err, kvstore.ErrDamaged) { // otherwise it was written again
			putCacheIndex(key, nil, out) // scans skip it, so the engine would report it again and again
			x.replace(p, new(tally), out)
			b.plan(now, out)
		}
	}
}

// tallyFor returns the tally that is being built, if it has counted a key already. Otherwise it returns nil.
func (b *cacheIndexer) tallyFor(p ring.Partition, key kvstore.GuardedKey) *tally {
	if b.partial == nil || p != b.left[0] || bytes.Compare(key.Data(), b.from) >= 0 {
		return nil
	}
	return b.partial
}

// lacksSpace reports whether the indexer waits because the node is full.
func (b *cacheIndexer) lacksSpace() bool { return b.partial != nil && b.m.space.IsFull() }

// nextStep returns when tick is due.
func (b *cacheIndexer) nextStep() time.Duration {
	if len(b.left) == 0 {
		return core.Never
	}
	return max(b.next, b.m.pool.RetryAt(&b.slot), b.gate.RetryAt())
}

// tick handles the next page of entries or records.
func (b *cacheIndexer) tick(now core.Now, out *core.Out) {
	m := b.m
	if len(b.left) == 0 || now.Mono < b.next || !b.gate.Ready(out, b.prefetch) || !m.pool.MayStep(now.Mono, &b.slot) {
		return
	}
	b.gate.Reset()
	defer m.pool.Release(now.Mono, &b.slot)
	if b.partial != nil && !m.space.HasSpace() {
		// The tombstones need the reserve of a full disk. The evictor makes space meanwhile; see evictor.evictsUnindexed.
		b.next = now.Mono + noSpacePause
		return
	}
	p := b.left[0]
	if b.from == nil {
		m.cacheIndex.replace(p, new(tally), out) // tells the next start that the partition may have entries
		b.from, b.to = kvstore.CacheEntryRange(p, 0, kvstore.MaxDatabase)
	}
	page, cost := b.readPage(out), admission.ItemCost
	for _, key := range slices.Sorted(maps.Keys(page)) {
		cost += len(key) + len(page[key])
		if b.partial == nil {
			putCacheIndex([]byte(key), nil, out)
		} else {
			b.add(kvstore.GuardedKeyAt([]byte(key)), page[key], out)
		}
	}
	m.pool.Charge(now.Mono, &b.slot, cost)
	if b.from == nil {
		b.endPhase(out)
	}
}

// prefetch returns what the next step will read.
func (b *cacheIndexer) prefetch() core.Prefetch {
	from, to := b.from, b.to
	if from == nil {
		from, to = kvstore.CacheEntryRange(b.left[0], 0, kvstore.MaxDatabase)
	}
	return core.PrefetchScan(from, to, kvstore.Limit{Keys: cachePageKeys, Bytes: cachePageBytes})
}

// readPage returns the next values by their store keys, and advances b.from.
func (b *cacheIndexer) readPage(out *core.Out) map[string][]byte {
	page := map[string][]byte{}
	next, err := b.m.records.base.Scan(b.from, b.to, kvstore.Limit{Keys: cachePageKeys, Bytes: cachePageBytes}, func(key, value []byte) bool {
		page[string(key)] = value
		return true
	})
	fail(err, out)
	end := next
	if end == nil {
		end = b.to
	}

	// The store does not have the writes of this batch yet, and cacheIndex.update has left them to this step.
	for _, w := range out.Writes {
		switch {
		case bytes.Compare(w.Key, b.from) < 0 || bytes.Compare(w.Key, end) >= 0:
		case w.Delete:
			delete(page, string(w.Key))
		default:
			page[string(w.Key)] = w.Value
		}
	}
	b.from = next
	return page
}

// add indexes a record.
func (b *cacheIndexer) add(key kvstore.GuardedKey, encoded []byte, out *core.Out) {
	t := b.partial
	r, err := keystate.DecodeRecord(encoded)
	if fail(err, out) || r.Since != t.since || !t.databases.Has(key.Database()) {
		return
	}
	size := sizeOf(key, r.State)
	t.sizes[key.Database()] = t.sizes[key.Database()].Plus(size)
	if size.Keys > 0 {
		b.m.reserve(key, 0, func() bool { return true }) // only counts the entry; tick has checked the space
		putCacheEntry(b.left[0], key, &r, 0, out)
	}
}

// endPhase goes on from the entries of a partition to its records, or to the next partition.
func (b *cacheIndexer) endPhase(out *core.Out) {
	m, p := b.m, b.left[0]
	if b.partial == nil {
		if b.partial = b.wantedTally(p, out); b.partial != nil {
			b.from, b.to = kvstore.GuardedRange(m.view.Guard.Range(p))
			return
		}
	}
	m.cacheIndex.replace(p, b.partial, out)
	m.cacheIndex.setCounted(p, true)
	b.partial = nil
	b.left = b.left[1:]
}
