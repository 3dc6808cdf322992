package metrics

import "github.com/dynamo-kv/dynamo/internal/model/core"

func refillFamilies(r *Reading) []family {
	var f core.Fill
	if self := r.Status.Member(r.Status.Self); self != nil {
		f = self.Fill
	}
	left, _ := f.TimeLeft()
	return []family{
		gauge("refill_partitions_pending", int(f.Left), "Partitions that this node owns and must still copy to its empty disk."),
		gauge("refill_pending_bytes", f.BytesLeft, "Estimated bytes that the refill must still copy; 0 if there is none."),
		gauge("refill_remaining_seconds", left.Seconds(), "Estimated time until the refill completes; 0 if there is none."),
		counter("refill_bytes_total", f.Bytes, "Bytes of keys and values that the refill has copied."),
		gauges("refill_waiting", "1 while the refill waits for a member that does not answer, otherwise 0. The label names the member, or is empty.",
			[]string{"peer"}, func(emit emitValue) { emit(boolValue(f.WaitsFor != ""), string(f.WaitsFor)) }),
		gauge("voters_lost", boolValue(r.Status.VotersLost), "1 while all voters that this node knows have lost their disks, otherwise 0."),
		gauge("salvage_needed", boolValue(f.Kept == core.KeptNeeded), "1 while this node keeps damaged tables with data that it could not copy again, otherwise 0."),
		counter("incomplete_partitions_total", uint64(f.Incomplete), "Partitions that this node has copied from too few filled owners. They may lack acknowledged writes."),
	}
}
