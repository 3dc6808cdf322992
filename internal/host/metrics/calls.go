package metrics

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// forEachPeer calls f for each peer that has not left.
func forEachPeer(r *Reading, f func(m *telemetry.MemberStatus)) {
	for i := range r.Status.Members {
		if m := &r.Status.Members[i]; m.ID != r.Status.Self && m.State != core.Left {
			f(m)
		}
	}
}

func callFamilies(r *Reading) []family {
	return []family{
		gauges("circuit_breaker_state", "1 for the current state of the breaker for this peer, otherwise 0.",
			[]string{"peer", "state"}, func(emit emitValue) {
				forEachPeer(r, func(m *telemetry.MemberStatus) {
					for _, s := range []core.CircuitState{core.CircuitClosed, core.CircuitOpen, core.CircuitHalfOpen} {
						emit(boolValue(m.Circuit.State == s), string(m.ID), s.String())
					}
				})
			}),
		counters("circuit_breaker_transitions_total", "Circuit breaker state changes.",
			[]string{"peer", "to"}, func(emit emitValue) {
				forEachPeer(r, func(m *telemetry.MemberStatus) {
					emit(float64(m.Changes.Closed), string(m.ID), core.CircuitClosed.String())
					emit(float64(m.Changes.Opened), string(m.ID), core.CircuitOpen.String())
					emit(float64(m.Changes.HalfOpened), string(m.ID), core.CircuitHalfOpen.String())
				})
			}),
		gauges("peer_latency_percentile_seconds", "Latency of the latest calls to this peer; 0 means unknown. Reads and forwards go to the fastest owners by this value.",
			[]string{"peer", "percentile"}, func(emit emitValue) {
				forEachPeer(r, func(m *telemetry.MemberStatus) {
					emit(m.P95.Seconds(), string(m.ID), "95")
					emit(m.P99.Seconds(), string(m.ID), "99")
				})
			}),
		// This metric is kept for existing users. Its label quantile is reserved for
		// summaries.
		gauges("peer_latency_seconds", "Deprecated: the same as dynamo_peer_latency_percentile_seconds.",
			[]string{"peer", "quantile"}, func(emit emitValue) {
				forEachPeer(r, func(m *telemetry.MemberStatus) {
					emit(m.P95.Seconds(), string(m.ID), "0.95")
					emit(m.P99.Seconds(), string(m.ID), "0.99")
				})
			}),
		counter("call_retries_total", r.Counters.Calls.Retries, "Calls that were retried after a failure."),
		counter("latency_probes_total", r.Counters.Calls.Probes, "Reads that only measured the latency of an owner."),
	}
}
