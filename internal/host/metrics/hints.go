package metrics

import (
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

func hintFamilies(r *Reading) []family {
	return []family{
		gauges("hints_pending", "Keys for which this node has a hint or a marker for the target, which is a node or another datacentre.",
			[]string{"target"}, func(emit emitValue) {
				for target, keys := range pending(r) {
					emit(float64(keys), r.Status.HintTarget(target))
				}
			}),
		gauge("hints_bytes", r.Status.Hints.Bytes, "Bytes of all hints on this node."),
		gauge("hints_limit_bytes", r.Status.Hints.Limit, "Limit on the bytes of hints, --max-hint-bytes."),
		counter("hints_stored_total", r.Status.Hints.Stored, "Hints and markers that were stored."),
		counter("hints_delivered_total", r.Status.Hints.Delivered, "Hints and markers whose target has durably stored the key."),
		counter("hints_refused_total", r.Status.Hints.Refused, "Hints that were refused because the limit was reached."),
		counter("hints_expired_total", r.Status.Hints.Expired, "Markers that expired. Anti-entropy repairs their keys."),
		counter("hints_lost_total", r.Status.Hints.Lost, "Hints that the disk has lost (lss engine). Their owners get the writes from each other."),
	}
}

// pending returns the number of hints for each peer that has not left, and for all other nodes
// and datacentres that have hints.
func pending(r *Reading) map[id.Node]uint64 {
	keys := make(map[id.Node]uint64)
	forEachPeer(r, func(m *telemetry.MemberStatus) { keys[m.ID] = 0 })
	for _, p := range r.Status.Hints.Pending {
		keys[p.Target] = p.Keys
	}
	return keys
}
