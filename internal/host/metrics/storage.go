package metrics

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

func storageFamilies(r *Reading) []family {
	return []family{
		gauge("keys", r.Counters.Keys, "Keys that this node stores, without deleted ones, as estimated from a sample; usually within 5 %."),
		counter("ended_values_dropped_total", r.Counters.Dropped, "Copies of expired values whose data this node has dropped."),
		gauge("partition_keys_max", r.Counters.LargestPartition, "Keys in this node's largest partition, with rows and tombstones. A large collection raises it."),
		counter("range_skipped_rows_total", r.Counters.SkippedRows, "Deleted and expired rows that ranges had to read."),
		gauge("storage_keys", r.Storage.Keys, "Keys in the storage engine, including the node's own records; -1 means that the engine does not count them."),
		gauge("storage_disk_bytes", r.Storage.DiskBytes, "Bytes of the engine's files, including unused data that is not yet removed."),
		gauge("storage_log_bytes", r.Storage.LogBytes, "Bytes in the engine's log that are not yet in a table."),
		gauge("storage_free_bytes", r.Status.Space.Left, "Free space on the file system, or with the memory engine the unused part of --max-memory-bytes; 0 means that it is not measured."),
		gauge("storage_total_bytes", r.Status.Space.Total, "Total space for data; 0 means that it is not measured."),
		gaugesBy("storage_room_mark_bytes", "Free space below which the state becomes low or full.",
			"state", map[string]uint64{core.SpaceLow.String(): r.Status.Space.Low, core.SpaceFull.String(): r.Status.Space.Full}),
		gauges("storage_room_state", "1 for the current state of the free space, otherwise 0.",
			[]string{"state"}, func(emit emitValue) {
				for _, s := range []core.SpaceState{core.SpacePlenty, core.SpaceLow, core.SpaceFull} {
					emit(boolValue(r.Status.Space.State == s), s.String())
				}
			}),
		gauge("storage_disk_hangs", boolValue(r.Status.DiskHangs), "1 while this node is not serving because a read, write or sync has hung for 15 s, otherwise 0."),
		counter("storage_refused_writes_total", r.Counters.Limits[telemetry.LimitStorage], "Writes, hints and peer messages that were refused because the node was full."),
		gauge("storage_memory_bytes", r.Storage.MemoryBytes, "Memory that the engine uses for data and caches."),
		counter("storage_commits_total", r.Storage.Commits, "Batches that the storage engine has written."),
		counter("storage_fsyncs_total", r.Storage.Fsyncs, "Fsyncs of files and directories by the storage engine."),
		duration("storage_fsync_duration_seconds", &r.Storage.FsyncTimes, "Duration of an fsync by the storage engine."),
		countersBy("storage_cache_requests_total", "Blocks that the storage engine has read, by whether they were in its cache.",
			"result", map[string]uint64{"hit": r.Storage.CacheHits, "miss": r.Storage.CacheMisses}),
		countersBy("record_cache_requests_total", "Records that were read, by whether they were in the record cache.",
			"result", map[string]uint64{"hit": r.Counters.Records.Hits, "miss": r.Counters.Records.Misses}),
		gauge("record_cache_bytes", r.Counters.Records.Bytes, "Bytes of the records in the record cache, --record-cache-bytes."),
		counter("storage_flushes_total", r.Storage.Flushes, "Tables that the storage engine has written from memory."),
		counter("storage_compactions_total", r.Storage.Compactions, "Compactions by the storage engine."),
		gauge("storage_compaction_debt_bytes", r.Storage.CompactionDebt, "Estimated bytes that the storage engine still has to compact."),
		gauge("storage_read_amplification", r.Storage.Levels, "Maximum number of tables that one read may need."),
		gauge("storage_level0_tables", r.Storage.Level0, "Tables in level 0 (pebble engine)."),
		counters("storage_stalls_total", "Number of times commits had to wait for the storage engine. The reason memory means that the disk is slower than the writes, and the reason tables means that compaction is slower than the writes.",
			[]string{"reason"}, func(emit emitValue) {
				stalls(r, func(reason string, s storage.Stalls) { emit(float64(s.Count), reason) })
			}),
		counters("storage_stalled_seconds_total", "Time that commits spent waiting for the storage engine.",
			[]string{"reason"}, func(emit emitValue) {
				stalls(r, func(reason string, s storage.Stalls) { emit(s.Spent.Seconds(), reason) })
			}),
	}
}

// damageFamilies returns the metrics about damaged data.
func damageFamilies(r *Reading) []family {
	return []family{
		counter("storage_damaged_records_total", r.Storage.Damaged, "Damaged records that the lss engine has found since it was opened. The other owners replace them."),
		counter("storage_scrubbed_bytes_total", r.Storage.Scrub.Bytes, "Bytes that scrubbing has checked (pebble and lss engines, --scrub-interval)."),
		counter("storage_scrub_passes_total", r.Storage.Scrub.Passes, "Number of times scrubbing has read the whole store."),
		counter("storage_scrub_damage_total", r.Storage.Scrub.Found, "Damaged locations that scrubbing or a start of pebble has found. Lost records also count in dynamo_storage_damaged_records_total."),
		gauge("storage_scrub_progress_ratio", r.Storage.Scrub.Done, "Progress of the current scrub, 0 to 1."),
	}
}

// stalls calls emit with the stalls of commits for each reason. The reason "other" has those
// for which the engine reports no reason.
func stalls(r *Reading, emit func(reason string, s storage.Stalls)) {
	other := storage.Stalls{Count: r.Storage.Stalls, Spent: r.Storage.Stalled}
	for i, s := range r.Storage.StallsBy {
		emit(storage.StallReason(i).String(), s)
		other.Count -= s.Count
		other.Spent -= s.Spent
	}
	emit("other", other)
}
