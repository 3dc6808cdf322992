package replica

import (
	"container/list"

	"github.com/dynamo-kv/dynamo/internal/calc/share"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

const (
	// indexedVersionBytes is the memory of an indexed version, without its data.
	indexedVersionBytes = 200
	// A history may have a quarter of its record's size, and at least minHistoryBytes, which is enough for 1,200 short writes that
	// are under way at once. It needs historyOverhead times its size in memory.
	historyShare, minHistoryBytes, historyOverhead = 4, 128 << 10, 5
	// If the memory is full, a coordinator builds an index for only one in admitEach requests. That costs more than a request without
	// an index, so keys that are used rarely must not evict each other all the time.
	admitEach = 16
)

// largeKey is a large set or map that is in use (README.md, "Large sets and maps").
type largeKey struct {
	dataKey string
	// history outlasts the index. Otherwise each merge of a whole set would cause the refusal of summaries that are under way.
	history version.History
	// sent is the clock of the latest summary that this node has sent to all owners, with the writes up to it.
	sent     version.Clock
	*indexed // nil after a change of the whole record

	cost int // what it adds to largeKeys.size
	use  *list.Element
}

// indexed is the present record of a largeKey.
type indexed struct {
	index *types.Index
	head  record // without its set; its hash is zero until the first change
	// stored is the encoded record, with spare capacity for changes. It is nil until the first change.
	stored []byte
	whole  *core.LazySet
}

// largeKeys has the large keys that were used last.
type largeKeys struct {
	part, size int // in bytes; see fits
	shards     int
	total      share.Counter        // the sizes of all these shards
	byKey      map[string]*largeKey // never iterated
	byUse      list.List            // the latest first
	refused    int                  // see admitEach
}

func newLargeKeys(c Config) *largeKeys {
	l := &largeKeys{part: c.IndexBytes, shards: c.Shards, total: c.IndexTotal, byKey: make(map[string]*largeKey)}
	if l.total == nil {
		l.shards, l.total = 1, share.NewSerialCounter()
	}
	return l
}

// meanSize returns the size of an average shard of the node.
func (l *largeKeys) meanSize() int { return int(l.total.Add(0)) / l.shards }

// fits reports whether there is memory for more bytes. Large keys are few, so they are never spread evenly. A shard may therefore
// exceed its part while the node has memory left.
func (l *largeKeys) fits(more int) bool {
	return l.size+more <= l.part || l.meanSize()+more/l.shards <= l.part
}

func (l *largeKeys) grow(bytes int) {
	l.size += bytes
	l.total.Add(int64(bytes))
}

// admits reports whether a coordinator should index a set.
func (l *largeKeys) admits(set version.Siblings) bool {
	if l.size == 0 || l.fits(indexCost(len(set.Versions), set.Size())) {
		return true
	}
	l.refused++
	return l.refused%admitEach == 0
}

// indexCost returns the memory of an index. The data is in the record that was read, and in the one to which changes are appended.
func indexCost(versions, recordBytes int) int { return versions*indexedVersionBytes + 2*recordBytes }

func (l *largeKeys) add(dataKey []byte) *largeKey {
	k := &largeKey{dataKey: string(dataKey)}
	l.byKey[k.dataKey], k.use = k, l.byUse.PushFront(k)
	return k
}

// used notes a use of a key, and evicts others if it has grown.
func (l *largeKeys) used(k *largeKey) {
	before := k.cost
	history := minHistoryBytes
	k.cost = entryOverhead
	if k.indexed != nil {
		history = max(history, k.whole.Size/historyShare)
		k.cost += indexCost(k.index.Set().Len(), k.whole.Size)
	}
	k.history.Shrink(history)
	k.cost += historyOverhead * k.history.Bytes()
	l.grow(k.cost - before)
	l.byUse.MoveToFront(k.use)
	l.trim()
}

// trim evicts the keys that do not fit, for example because other shards need their parts now. The latest key always stays.
func (l *largeKeys) trim() {
	for !l.fits(0) && l.byUse.Len() > 1 {
		l.evict(l.byUse.Back().Value.(*largeKey))
	}
}

func (l *largeKeys) evict(k *largeKey) {
	l.grow(-k.cost)
	l.byUse.Remove(k.use)
	delete(l.byKey, k.dataKey)
}

// find returns the indexed record of a key, or nil.
func (l *largeKeys) find(dataKey []byte) *indexed {
	if k := l.byKey[string(dataKey)]; k != nil {
		return k.indexed
	}
	return nil
}

// keys returns the data keys.
func (l *largeKeys) keys() (keys [][]byte) {
	for use := l.byUse.Front(); use != nil; use = use.Next() {
		keys = append(keys, []byte(use.Value.(*largeKey).dataKey))
	}
	return keys
}

// dropIndex must be called when the record of a key is replaced or removed.
func (l *largeKeys) dropIndex(dataKey []byte) {
	if k := l.byKey[string(dataKey)]; k != nil {
		k.indexed = nil
		l.used(k)
	}
}

// Open is Read for a request that needs only some fields. For a large set or map it returns the index instead of the set. That is
// valid until the next call.
func (r *Replica) Open(key kvstore.Key, out *core.Out) (index *types.Index, set version.Siblings, batch uint64) {
	return indexOrSet(r.open(key, indexAlways, out))
}

// OpenIfRoom is Open, but may return the set if a new index would evict another one.
func (r *Replica) OpenIfRoom(key kvstore.Key, out *core.Out) (index *types.Index, set version.Siblings, batch uint64) {
	return indexOrSet(r.open(key, indexIfRoom, out))
}

func indexOrSet(k *largeKey, set version.Siblings, batch uint64) (*types.Index, version.Siblings, uint64) {
	if k == nil {
		return nil, set, batch
	}
	return k.index, version.Siblings{}, batch
}

// indexing says when a large key without an index gets one.
type indexing uint8

const (
	indexAlways indexing = iota
	indexIfRoom
)

func (r *Replica) open(key kvstore.Key, when indexing, out *core.Out) (_ *largeKey, set version.Siblings, batch uint64) {
	large := r.store.large
	k := large.byKey[string(key.Data())]
	if k != nil && k.indexed != nil {
		large.used(k)
		return k, set, r.store.cache.batchOf(key.Data())
	}
	rec, batch := r.readRecord(key, out)
	if r.config.LargeVersions == 0 || len(rec.set.Versions) < r.config.LargeVersions {
		return nil, rec.set, batch
	}
	var x *indexed
	if when == indexAlways || k != nil || large.admits(rec.set) {
		x = newIndexed(rec)
	}
	if x == nil {
		return nil, rec.set, batch
	}
	if k == nil {
		k = large.add(key.Data())
	}
	k.indexed = x
	large.used(k)
	return k, set, batch
}

// fitPacked takes the memory of the indexes from the packed caches of all shards.
func (r *Replica) fitPacked() {
	r.store.cache.packedLimit = max(0, r.config.PackedBytes-r.store.large.meanSize())
	r.store.cache.fitPacked()
}

// newIndexed returns nil if the set cannot have an index.
func newIndexed(rec record) *indexed {
	index := types.NewIndex(rec.set)
	if index == nil {
		return nil
	}
	return &indexed{index: index, head: record{epoch: rec.epoch, arrival: rec.arrival}, whole: decodedSet(rec.set)}
}

// record returns the whole record.
func (x *indexed) record() record {
	rec := x.head
	rec.set = x.whole.Get()
	return rec
}

// excerpt returns the record with an excerpt for some fields as its set.
func (x *indexed) excerpt(names types.Names) record {
	rec := x.head
	rec.set, rec.isExcerpt, rec.hasUnused = x.index.Excerpt(names), true, x.index.Set().Unused() > 0
	return rec
}
