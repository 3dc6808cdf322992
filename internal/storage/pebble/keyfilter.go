package pebble

import (
	"context"
	"iter"
	"math"
	"math/bits"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

const (
	// The filter takes 1/keyFilterShare of the size of the cache, and at most maxKeyFilterBytes.
	keyFilterShare    = 16
	maxKeyFilterBytes = 64 << 20
	// keysPerWord is the most keys that a scan adds for each word of the filter. About 3 % of the missing keys then need a lookup.
	keysPerWord = 8
	// minMisses is the number of lookups of missing keys before the first scan. An engine that gets few new keys needs no filter.
	minMisses = 4096
	// bytesPerMiss is how many bytes of tables a scan reads in about the time of one such lookup.
	bytesPerMiss = 2 << 10
	// scanStepBytes is how much a scan reads between two requests for admission.
	scanStepBytes = 1 << 20
	// overflowBackoff multiplies the lookups between two scans, each time that the keys do not fit.
	overflowBackoff = 16
)

// keyFilter is a Bloom filter of all data keys and guarded keys that pebble has, so that the write of a new key needs no lookup in the
// memtables and tables.
//
// A scan builds the filter when lookups of missing keys have cost as much as that scan will. The same rule replaces a filter
// that has filled up with removed keys.
type keyFilter struct {
	db         *pebble.DB
	background storage.Background
	words      int                    // of each keySet
	current    atomic.Pointer[keySet] // nil before the first scan, and while the keys do not fit

	misses   atomic.Uint64 // lookups of missing keys since the latest scan
	required uint64        // the fewest misses before the next scan; only build uses it
	due      chan struct{} // says when to call build
}

// keySet has the bits of a keyFilter. All bits of a key are in one word, so a key costs one access to memory.
type keySet struct {
	words    []atomic.Uint64
	complete atomic.Bool // the scan has ended
}

func newKeyFilter(db *pebble.DB, o Options) *keyFilter {
	bytes := min(o.CacheBytes/keyFilterShare, maxKeyFilterBytes)
	return &keyFilter{db: db, background: o.Background, words: max(1, int(bytes/8)), required: minMisses, due: make(chan struct{}, 1)}
}

// isFiltered reports whether a key is in one of the filteredRanges.
func isFiltered(key []byte) bool { return kvstore.IsDataKey(key) || kvstore.IsGuardedKey(key) }

// filteredRanges returns the ranges of the keys that a filter has.
func filteredRanges() []kvstore.KeyRange {
	var data, guarded kvstore.KeyRange
	data.From, data.To = kvstore.AllData()
	guarded.From, guarded.To = kvstore.GuardedRange(0, math.MaxUint64)
	return []kvstore.KeyRange{data, guarded}
}

// bitsOf returns the word of a key, and its four bits there.
func (s *keySet) bitsOf(key []byte) (word *atomic.Uint64, mask uint64) {
	hash := xxhash.Sum64(key)
	index, _ := bits.Mul64(hash, uint64(len(s.words)))
	return &s.words[index], 1<<(hash&63) | 1<<(hash>>6&63) | 1<<(hash>>12&63) | 1<<(hash>>18&63)
}

func (s *keySet) add(key []byte) {
	word, mask := s.bitsOf(key)
	word.Or(mask)
}

// addBatch adds the keys that a batch stores. s may be nil.
func (s *keySet) addBatch(batch iter.Seq[kvstore.Write]) {
	if s == nil {
		return
	}
	for w := range batch {
		if !w.Delete && isFiltered(w.Key) {
			s.add(w.Key)
		}
	}
}

// addDuring adds the keys of a batch, and calls write, which makes the batch visible. A scan that begins meanwhile may miss the
// batch, so the set of that scan gets the keys too.
func (f *keyFilter) addDuring(batch iter.Seq[kvstore.Write], write func()) {
	before := f.current.Load()
	before.addBatch(batch)
	write()
	if after := f.current.Load(); after != before {
		after.addBatch(batch)
	}
}

// excludes reports whether the store certainly lacks a key.
func (f *keyFilter) excludes(key []byte) bool {
	s := f.current.Load()
	if s == nil || !s.complete.Load() || !isFiltered(key) {
		return false
	}
	word, mask := s.bitsOf(key)
	return word.Load()&mask != mask
}

// countMiss counts a lookup that has not found its key.
func (f *keyFilter) countMiss(key []byte) {
	if isFiltered(key) && f.misses.Add(1)%minMisses == 0 {
		select {
		case f.due <- struct{}{}:
		default:
		}
	}
}

// build replaces the filter if that is worth a scan. After an error there is no filter.
func (f *keyFilter) build(ctx context.Context) {
	var used uint64
	for _, r := range filteredRanges() {
		bytes, err := f.db.EstimateDiskUsage(r.From, r.To)
		if err != nil {
			return
		}
		used += bytes
	}
	required := max(f.required, used/bytesPerMiss)
	if f.misses.Load() < required {
		return
	}
	s := &keySet{words: make([]atomic.Uint64, f.words)}
	f.current.Store(s)
	if f.scan(ctx, s) {
		s.complete.Store(true)
		f.required = minMisses
	} else {
		f.current.Store(nil)
		f.required = required * overflowBackoff
	}
	f.misses.Store(0)
}

// scan adds the stored keys to a set, and reports whether it has added all of them.
func (f *keyFilter) scan(ctx context.Context, s *keySet) bool {
	defer f.background.Done()
	free := keysPerWord * f.words
	add := func(key, _ []byte) bool {
		s.add(key)
		free--
		return true
	}
	for _, r := range filteredRanges() {
		for from := r.From; from != nil; {
			if !f.background.Step(scanStepBytes, ctx.Done()) {
				return false
			}
			stored, err := f.db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: r.To})
			if err != nil {
				return false
			}
			if from, err = scanWithin(kvstore.Limit{Keys: math.MaxInt, Bytes: scanStepBytes}, stored, nil, add); err != nil || free < 0 {
				return false
			}
		}
	}
	return true
}
