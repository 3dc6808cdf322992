package top

import (
	"fmt"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// reading has counters of a node, which count since its start.
type reading struct {
	at       time.Time
	syncs    uint64
	syncTime time.Duration // of all these syncs
	reads    uint64
	readTime time.Duration // of all these reads

	compactions, scrubbed, hints, repairs uint64
}

func readingOf(st *telemetry.ClusterStatus, disk *storage.Stats) reading {
	return reading{
		at: time.Now(), syncs: disk.FsyncTimes.Count(), syncTime: disk.FsyncTimes.Sum(), reads: disk.Reads, readTime: disk.ReadTime,
		compactions: disk.Compactions, scrubbed: disk.Scrub.Bytes, hints: st.Hints.Delivered, repairs: st.Trees.Repaired,
	}
}

// describeNode returns this node's row.
func (r *Recorder) describeNode(minute *period) Node {
	// A disk that has become slow completes few syncs. In the mean of a whole minute, the many fast ones before would hide them.
	recent := r.sum(1)
	st := r.source.Status()
	before := recent.began
	now := readingOf(&st, new(r.source.StorageStats()))
	node := Node{
		ID: string(r.node), Requests: minute.total.Requests, Bytes: minute.total.Bytes, Slow: minute.slow, DiskHangs: st.DiskHangs,
		Background: slices.Concat(transfersIn(recent.clients), backgroundOf(&st, before, now)),
	}
	disk := diskBetween(before, now)
	node.Read, node.Sync = disk.Read, disk.Sync
	return node
}

// Disk returns the latencies of the latest complete interval. It does not ask the engine, whose disk may hang.
func (r *Recorder) Disk() nodestatus.Disk {
	if r == nil {
		return nodestatus.Disk{}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.past) == 0 {
		return nodestatus.Disk{}
	}
	return diskBetween(r.past[len(r.past)-1].began, r.began)
}

func diskBetween(before, now reading) (disk nodestatus.Disk) {
	if now.reads > before.reads {
		disk.Read = milliseconds((now.readTime - before.readTime) / time.Duration(now.reads-before.reads))
	}
	if now.syncs > before.syncs {
		disk.Sync = milliseconds((now.syncTime - before.syncTime) / time.Duration(now.syncs-before.syncs))
	}
	return disk
}

// transfersIn says whether there are backups and restores among some clients.
func transfersIn(clients loads) (work []string) {
	for n := range clients {
		if kind := clientOf(n).Interface; kind == Backup || kind == Restore {
			work = append(work, kind)
		}
	}
	slices.Sort(work)
	return slices.Compact(work)
}

// backgroundOf describes the node's own work between two readings. The kinds that usually cost more come first.
func backgroundOf(st *telemetry.ClusterStatus, before, now reading) (work []string) {
	if refill := nodestatus.RefillOf(st.Member(st.Self)); refill != nil {
		work = append(work, fmt.Sprintf("refill (%d of %d partitions left)", refill.Left, refill.Partitions))
	}
	for _, kind := range []struct {
		runs bool
		text string
	}{
		{st.PullsLeft > 0, fmt.Sprintf("layout change (%d of %d partitions left)", st.PullsLeft, st.Pulls)},
		{st.UnownedPartitions > 0, "handing over old partitions"},
		{st.Trees.Building > 0, "building hash trees"},
		{now.hints > before.hints, "delivering hints"},
		{now.repairs > before.repairs, "anti-entropy repair"},
		{now.compactions > before.compactions, "compaction"},
		{now.scrubbed > before.scrubbed, "scrub"},
	} {
		if kind.runs {
			work = append(work, kind.text)
		}
	}
	return work
}

// seconds and milliseconds keep three decimals, so that the JSON is short.
func seconds(d time.Duration) float64      { return float64(d.Milliseconds()) / 1000 }
func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
