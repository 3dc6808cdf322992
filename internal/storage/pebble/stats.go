package pebble

import (
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dynamo-kv/dynamo/internal/storage"
)

// stallCounter counts how often and how long pebble made commits wait, by the first
// reason of each stall. Stalls do not overlap.
type stallCounter struct {
	mu     sync.Mutex // guards the fields below
	counts [storage.StallReasons]storage.Stalls
	reason storage.StallReason
	since  time.Time // start of the current stall; zero if there is none

	countedLogStalls storage.Stalls      // the part of the log's stalls that counts includes
	logStallReason   storage.StallReason // the reason under which the rest will be counted
}

func (s *stallCounter) begin(i pebble.WriteStallBeginInfo) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reason = stallReason(i.Reason)
	s.counts[s.reason].Count++
	s.since = time.Now()
}

// stallReason converts pebble's reason, which is one of two texts.
func stallReason(words string) storage.StallReason {
	if strings.HasPrefix(words, "memtable") {
		return storage.StallMemory
	}
	return storage.StallTables
}

func (s *stallCounter) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts[s.reason].Spent += time.Since(s.since)
	s.since = time.Time{}
}

// addLog adds the new stalls of the log to the counts. The caller holds s.mu.
func (s *stallCounter) addLog(all storage.Stalls) {
	s.counts[s.logStallReason].Count += all.Count - s.countedLogStalls.Count
	s.counts[s.logStallReason].Spent += all.Spent - s.countedLogStalls.Spent
	s.countedLogStalls = all
}

// countLogStalls sets the reason for the next stalls of the log.
func (e *Engine) countLogStalls(reason storage.StallReason) {
	e.stalls.mu.Lock()
	defer e.stalls.mu.Unlock()
	e.stalls.addLog(e.log.Stalls())
	e.stalls.logStallReason = reason
}

// addTo adds the counts to stats, including the current stall. It calls logStalls under the lock, so that no count shrinks.
func (s *stallCounter) addTo(stats *storage.Stats, logStalls func() storage.Stalls) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addLog(logStalls())
	stats.StallsBy = s.counts
	if !s.since.IsZero() {
		stats.StallsBy[s.reason].Spent += time.Since(s.since)
	}
	for _, r := range stats.StallsBy {
		stats.Stalls += r.Count
		stats.Stalled += r.Spent
	}
}

// Stats implements storage.Engine.
func (e *Engine) Stats() storage.Stats {
	if err := e.calls.Begin(); err != nil {
		return storage.Stats{}
	}
	defer e.calls.End()
	m := e.db.Metrics()
	stats := storage.Stats{
		Keys:           -1,
		DiskBytes:      int64(m.DiskSpaceUsage()) + uncountedLogBytes(m),
		LogBytes:       int64(m.WAL.Size),
		MemoryBytes:    int64(m.MemTable.Size+m.MemTable.ZombieSize) + m.BlockCache.Size,
		Commits:        e.commits.Load(),
		Fsyncs:         e.disk.Syncs(),
		FsyncTimes:     e.disk.SyncTimes(),
		CacheHits:      uint64(m.BlockCache.Hits),
		CacheMisses:    uint64(m.BlockCache.Misses),
		Flushes:        uint64(m.Flush.Count),
		Compactions:    uint64(m.Compact.Count),
		CompactionDebt: int64(m.Compact.EstimatedDebt),
		Levels:         int64(m.ReadAmp()),
		Level0:         m.Levels[0].TablesCount,
		Scrub:          e.scrubber.progress(),
	}
	e.log.AddStats(&stats)
	e.stalls.addTo(&stats, e.log.Stalls)
	return stats
}

// uncountedLogBytes returns the size of logs that pebble's disk usage does not include.
// For the current log, pebble counts the size that the file had when it was opened,
// which is 0 for a new file.
func uncountedLogBytes(m *pebble.Metrics) int64 {
	return max(0, int64(m.WAL.Size)-int64(m.WAL.PhysicalSize))
}
