package lss

import "github.com/dynamo-kv/dynamo/internal/storage"

// Stats implements storage.Engine.
func (e *Engine) Stats() storage.Stats {
	if err := e.calls.Begin(); err != nil {
		return storage.Stats{}
	}
	defer e.calls.End()
	stats := storage.Stats{
		Commits:     e.commits.Load(),
		Fsyncs:      e.disk.Syncs(),
		FsyncTimes:  e.disk.SyncTimes(),
		Compactions: e.merges.Load(),
	}
	e.mu.RLock()
	defer e.mu.RUnlock()
	stats.Keys = int64(e.index.Len())
	stats.MemoryBytes = e.keyBytes + stats.Keys*indexEntryBytes
	for _, g := range e.flusher.Groups() {
		stats.MemoryBytes += int64(cap(g.Content.Frames))
	}
	for _, b := range e.spareBuffers {
		stats.MemoryBytes += int64(cap(b))
	}
	for _, s := range e.segments.byID {
		stats.DiskBytes += s.fileBytes.Load()
		stats.MemoryBytes += int64(len(s.filter))*8 + int64(len(s.records))*recordMemory
		if !s.sealed {
			stats.LogBytes += int64(s.size)
		}
		if e.mergeable(s) {
			stats.CompactionDebt += s.liveBytes
		}
	}
	if e.next != nil {
		stats.DiskBytes += e.next.fileBytes.Load()
	}
	stats.Stalls, stats.Stalled = e.flusher.Stalls().Count, e.flusher.Stalls().Spent
	stats.Damaged, stats.Scrub = e.damaged, e.scrubStats
	return stats
}

// recordMemory is the size of the record struct in bytes.
const recordMemory = 48
