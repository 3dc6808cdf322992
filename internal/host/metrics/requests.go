package metrics

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

func requestFamilies(r *Reading) []family {
	ops := clientop.AsRequest.Ops()
	return []family{
		durations("request_duration_seconds", "Time from the arrival of a client's request to its answer. The op update changes a counter, set or map, and guarded_write puts or deletes a guarded key. One page of rows can count as several requests with the op range, if deleted rows had to be skipped.",
			[]string{"op"}, func(emit emitHistogram) {
				for _, op := range ops {
					emit(&r.Counters.Durations[op], op.String())
				}
			}),
		counters("requests_total", "Client requests that this node has answered, except malformed ones. The status is ok, or the code of the error.",
			[]string{"op", "status"}, statusesOf(r, ops)),
		counters("request_steps_total", "Steps of long requests that this node has answered: reads for watches, key listings and backups, and writes for restores. The status is as for dynamo_requests_total.",
			[]string{"op", "status"}, statusesOf(r, clientop.AsStep.Ops())),
		counters("quorum_total", "Quorums that this node coordinated. The type repair is the second quorum of a blocking read. A quorum is lost if too many replicas fail, and expired if the deadline comes first.",
			[]string{"type", "result"}, func(emit emitValue) {
				for _, kind := range []telemetry.QuorumKind{telemetry.QuorumRead, telemetry.QuorumWrite, telemetry.QuorumRepair} {
					for _, result := range []telemetry.QuorumResult{telemetry.QuorumMet, telemetry.QuorumLost, telemetry.QuorumExpired} {
						emit(float64(r.Counters.Quorums[kind][result]), kind.String(), result.String())
					}
				}
			}),
		counters("quorum_fallbacks_total", "Fallbacks that voted in place of owners in quorums that were met.",
			[]string{"type"}, func(emit emitValue) {
				for _, kind := range []telemetry.QuorumKind{telemetry.QuorumRead, telemetry.QuorumWrite} {
					emit(float64(r.Counters.Fallbacks[kind]), kind.String())
				}
			}),
		counters("reduced_quorums_total", "Requests that succeeded with fewer replicas than R or W, because no more could be reached.",
			[]string{"op"}, func(emit emitValue) {
				for _, kind := range []telemetry.QuorumKind{telemetry.QuorumRead, telemetry.QuorumWrite} {
					emit(float64(r.Counters.Reduced[kind]), kind.String())
				}
			}),
		counter("divergent_versions_total", r.Counters.Divergent, "Reads that returned siblings."),
		counter("hedged_reads_total", r.Counters.Hedges, "Additional owners that were asked because the first ones were slower than usual."),
		counter("forwards_sent_total", r.Counters.Forwarded, "Writes that this node forwarded to an owner; each attempt counts."),
		counter("forwards_executed_total", r.Counters.Executed, "Forwarded writes from other nodes that this node has executed."),
	}
}

// statusesOf returns the series that count the answers to some operations.
func statusesOf(r *Reading, ops []clientop.Op) func(emitValue) {
	return func(emit emitValue) {
		for _, op := range ops {
			for code := contract.CodeOK; code < contract.Codes; code++ {
				if code != contract.CodeRefused { // only OpJoin has it
					emit(float64(r.Counters.Requests[op][code]), op.String(), code.String())
				}
			}
		}
	}
}
