package guarded

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/recency"
	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// A sample has about sampleKeys entries, from at most samplePages partitions with up to pageEntries each. Entries are in the order of
	// their keys' hashes, so neighbours are as good as random keys, and need only one disk read.
	sampleKeys  = 128
	samplePages = 32
	pageEntries = 32

	// samplesPerVictim is the number of sampled keys for each one that is evicted.
	samplesPerVictim = 8

	// A node remembers the use of one key for every bytesPerUse of a limit, in at most maxSketchBytes for all caches.
	bytesPerUse    = 128
	maxSketchBytes = 32 << 20

	// minIdle is the lowest idle time after a sample, because 0 tells Control that there was none.
	minIdle = time.Millisecond
)

// sampler finds keys of one cache that have not been used for long. Each owner hears of each read, also if it is not asked.
type sampler struct {
	m         *Machine
	database  kvstore.Database
	uses      *recency.Sketch // on core.VoteClock.Run; writes are in the cache index instead
	pages     []samplePage    // of the next sample; nil until it is planned
	victims   []victim        // of the latest sample, the least recently used first
	idle      time.Duration   // as in core.ShardCache
	unindexed position        // where sampleUnindexed goes on
}

// victim is a sampled key.
type victim struct {
	key  kvstore.GuardedKey
	used time.Duration // its latest read or write; negative if it has expired, or must go whatever its use
	read time.Duration // what the sketch had for it
}

// idle returns for how long the key has not been used. It is at least minIdle.
func (v *victim) idle(run time.Duration) time.Duration { return max(minIdle, run-v.used) }

func newSampler(m *Machine, database kvstore.Database, caches int) sampler {
	keys := min(m.config.CacheLimits[database]/bytesPerUse, uint64(maxSketchBytes/recency.SlotBytes/caches))
	return sampler{m: m, database: database, uses: recency.New(int(keys) / m.config.Shards)}
}

func (s *sampler) noteUse(now core.Now, key kvstore.GuardedKey) {
	s.uses.Use(uint64(key.Position()), s.m.clockAt(now).Run)
}

// noteWrite spares a victim that has got another value since the sample.
func (s *sampler) noteWrite(key kvstore.GuardedKey) {
	s.victims = slices.DeleteFunc(s.victims, func(v victim) bool { return v.key.Compare(key) == 0 })
}

// isUsedSinceSample reports whether a victim was read since the sample, or is in use now.
func (s *sampler) isUsedSinceSample(v victim) bool {
	return s.uses.LastUse(uint64(v.key.Position())) > v.read || s.hasRound(v.key)
}

func (s *sampler) hasRound(key kvstore.GuardedKey) bool { return s.m.rounds[string(key.Data())] != nil }

// sample chooses the next victims, and returns about the bytes that it has read.
func (s *sampler) sample(now core.Now, out *core.Out) (cost int) {
	sampled := make([]victim, 0, sampleKeys+pageEntries)
	if s.pages == nil {
		s.planSample()
	}
	run := s.m.clockAt(now).Run
	for _, page := range s.pages {
		err := page.read(s.m.records.base, func(storeKey, value []byte) {
			cost += len(storeKey) + len(value)
			_, key, _ := kvstore.ParseCacheIndexKey(storeKey)
			isValid := key.Database() == s.database && s.m.partitionOf(key) == page.partition
			if isValid && !s.hasRound(key) {
				sampled = append(sampled, s.victimOf(key, value, run))
			}
		})
		fail(err, out)
	}
	s.pages = nil
	slices.SortStableFunc(sampled, func(a, b victim) int { return cmp.Compare(a.used, b.used) })
	s.victims = sampled[:min(len(sampled), max(1, len(sampled)/samplesPerVictim))]
	if n := len(s.victims); n > 0 {
		s.reportIdle(s.victims[n-1].idle(run))
	} else {
		s.reportIdle(minIdle)
	}

	// The store does not have the entries of this batch yet.
	for _, w := range out.Writes {
		if _, key, _ := kvstore.ParseCacheIndexKey(w.Key); !key.IsZero() {
			s.noteWrite(key)
		}
	}
	return cost
}

// sampleUnindexed makes victims of the next keys in the partitions that have no index yet, and returns the bytes that it has read.
func (s *sampler) sampleUnindexed(_ core.Now, out *core.Out) (cost int) {
	at := s.unindexedPosition()
	first, last := s.m.view.Guard.Range(at.partition)
	s.victims = nil
	at.after = s.m.records.scan(first, last, at.after, s.unindexedLimit(), out, func(key kvstore.GuardedKey, r keystate.Record) {
		cost += len(key.Data()) + len(r.State)
		if sizeOf(key, r.State).Keys > 0 {
			s.victims = append(s.victims, victim{key: key, used: -1, read: s.uses.LastUse(uint64(key.Position()))})
		}
	})
	if at.after.IsZero() {
		at.partition++
	}
	s.unindexed = at
	s.reportIdle(minIdle)
	return cost
}

func (s *sampler) reportIdle(idle time.Duration) {
	s.idle = idle
	s.m.cacheIndex.changed = true
}

// unindexedPosition returns where sampleUnindexed reads next. After the last partition without an index, it returns to the first one.
func (s *sampler) unindexedPosition() position {
	left := s.m.cacheIndexer.left
	i, found := slices.BinarySearch(left, s.unindexed.partition)
	if found {
		return s.unindexed
	}
	return position{partition: left[i%len(left)]}
}

func (s *sampler) unindexedLimit() kvstore.Limit {
	limit := kvstore.Limit{Keys: cachePageKeys, Bytes: cachePageBytes}
	limit.Only.Database = s.database
	return limit
}

// prefetchUnindexed returns what sampleUnindexed will read.
func (s *sampler) prefetchUnindexed() core.Prefetch {
	at := s.unindexedPosition()
	return s.m.prefetchScan(at.partition, at.after, s.unindexedLimit())
}

// planSample chooses the pages of the next sample, from random partitions in which this node can evict keys.
func (s *sampler) planSample() {
	m, all := s.m, s.m.cacheIndex.indexed
	s.pages = nil
	entries := uint64(0)
	for i := 0; i < len(all) && entries < sampleKeys && len(s.pages) < samplePages; i++ {
		j := i + m.rng.IntN(len(all)-i)
		all[i], all[j] = all[j], all[i]
		p := all[i]
		keys := m.cacheIndex.tallies[p].sizes[s.database].Keys
		if keys == 0 || m.obstacleIn(p) != core.NoObstacle {
			continue
		}
		page := samplePage{partition: p}
		page.first, page.end = kvstore.CacheEntryRange(p, s.database, s.database)
		page.start = page.first
		if keys > pageEntries {
			first, last := m.view.Guard.Range(p)
			random, _ := kvstore.GuardedRange(first+ring.Position(m.rng.Uint64N(uint64(last-first))), last)
			page.start = slices.Concat(page.first, random)
		}
		s.pages = append(s.pages, page)
		entries += min(keys, pageEntries)
	}
}

// samplePage has up to pageEntries entries of a partition from the store key start on. At end it continues with first. It is immutable.
type samplePage struct {
	partition         ring.Partition
	first, start, end []byte
}

func (p *samplePage) read(store kvstore.Store, f func(storeKey, value []byte)) error {
	left := pageEntries
	each := func(storeKey, value []byte) bool {
		left--
		f(storeKey, value)
		return true
	}
	_, err := store.Scan(p.start, p.end, kvstore.Limit{Keys: left, Bytes: cachePageBytes}, each)
	if err == nil && left > 0 && !bytes.Equal(p.first, p.start) {
		_, err = store.Scan(p.first, p.start, kvstore.Limit{Keys: left, Bytes: cachePageBytes}, each)
	}
	return err
}

// prefetchSample returns what sample will read.
func (s *sampler) prefetchSample() core.Prefetch {
	s.planSample()
	pages := s.pages
	return func(r core.Reader) {
		for _, page := range pages {
			_ = page.read(r, func(_, _ []byte) {})
		}
	}
}

// prefetchVictims returns the records of the victims.
func (s *sampler) prefetchVictims() core.Prefetch {
	var keys [][]byte
	for _, v := range s.victims {
		keys = append(keys, v.key.Data())
	}
	return core.PrefetchKeys(keys...)
}

func (s *sampler) victimOf(key kvstore.GuardedKey, encodedEntry []byte, run time.Duration) victim {
	entry, _ := decodeCacheEntry(encodedEntry) // a malformed entry only makes its key look old
	v := victim{key: key, read: s.uses.LastUse(uint64(key.Position()))}
	v.used = max(v.read, entry.written)
	if hasExpired := entry.expires != 0 && entry.expires <= run; hasExpired && v.read < entry.expires {
		v.used = -1
	}
	return v
}
