package metrics

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

func repairFamilies(r *Reading) []family {
	return []family{
		counter("antientropy_syncs_total", r.Status.Trees.Exchanges, "Anti-entropy exchanges that this node has started with another owner."),
		counter("antientropy_syncs_failed_total", r.Counters.AntiEntropy.Failed, "Anti-entropy exchanges that ended early, because the other owner gave no valid answer."),
		duration("antientropy_duration_seconds", &r.Counters.AntiEntropy.Durations, "Duration of an anti-entropy exchange, including its repairs."),
		counter("antientropy_partitions_differing_total", r.Status.Trees.Differing, "Partitions that differed between two owners."),
		counter("antientropy_keys_synced_total", r.Status.Trees.Repaired, "Keys that anti-entropy has repaired, on this node or on the other owner."),
		gauge("antientropy_pairs", r.Status.Trees.Pairs, "Pairs of a partition and another owner that this node compares; 0 means that anti-entropy is off. Only the owner that starts the comparison counts a pair."),
		gauge("antientropy_pairs_compared", r.Status.Trees.Compared, "Pairs that were compared since startup or the latest layout change."),
		gauge("hash_trees_building", r.Status.Trees.Building, "Hash trees that are being built."),
		countersBy("hash_trees_total", "Hash trees since startup: built from the data, loaded from the disk, or found to be wrong.",
			"source", map[string]uint64{
				"built":  r.Status.Trees.Built,
				"loaded": r.Status.Trees.Loaded,
				"wrong":  r.Status.Trees.Wrong,
			}),
		counter("read_repairs_total", r.Status.Repairs.Sent+r.Status.Repairs.Own, "Read repairs of owners that had older data, including this node."),
		counter("read_repairs_failed_total", r.Status.Repairs.Failed, "Owners that did not acknowledge a read repair in time or could not store it."),
		counter("read_repairs_dropped_total", r.Status.Repairs.Dropped, "Owners that were left to anti-entropy because too many read repairs were running."),
		counter("blocking_reads_waited_total", r.Status.Repairs.Waited, "Reads with repair=blocking that had to repair an owner before they could answer."),
	}
}

func removalFamilies(r *Reading) []family {
	f := &r.Status.Removal
	var overdue time.Duration
	if f.OverdueSince != 0 {
		overdue = max(0, r.Now.Sub(time.Unix(0, int64(f.OverdueSince))))
	}
	return []family{
		counter("tombstones_reaped_total", r.Status.Removal.Keys, "Tombstones of deleted or expired keys that this node has removed (garbage collection)."),
		counter("clock_entries_pruned_total", r.Status.Removal.ClockEntries, "Clock entries that this node has removed."),
		gauge("forgetting_keys_waiting", r.Status.Removal.Waiting, "Tombstones in the last 7 minutes before their removal. All nodes that may store them have confirmed them, so they are removed if nothing changes."),
		counter("forgetting_rounds_cancelled_total", r.Status.Removal.Cancelled, "Rounds of tombstone garbage collection that were cancelled because a member restarted, joined or did not answer."),
		gauge("forgetting_blocked", boolValue(r.Status.Removal.Blocker != ""), "1 if a member blocks the removal of tombstones, otherwise 0. The dynamo status command names the member."),
		gauges("forgetting_overdue_seconds", "Time since the oldest deleted or expired key of this node should have been removed; 0 if none is overdue. The label names the member that delays the removal, or is empty.",
			[]string{"peer"}, func(emit emitValue) { emit(overdue.Seconds(), string(f.OverdueFor)) }),
		gauges("forgetting_paused", "1 while a layout change pauses the removal of deleted and expired keys, otherwise 0.",
			[]string{"reason"}, func(emit emitValue) {
				emit(boolValue(f.Pause == core.PausedForLayout), nodestatus.PausedForLayout)
			}),
		counter("lost_data_total", r.Status.Alarms.LostData, "Number of times a peer or a client knew of a write by this node that the node no longer has, which means that its disk has lost data."),
		counter("conflicts_total", r.Status.Alarms.Conflicts, "Sibling sets that were refused because one dot had two different values."),
	}
}
