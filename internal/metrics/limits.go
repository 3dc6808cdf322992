package metrics

import "github.com/dynamo-kv/dynamo/internal/core"

func limitFamilies(r *Reading) []family {
	return []family{
		counters("limits_hit_total", "Times that a limit was reached, by its name.",
			[]string{"limit"}, func(emit emitValue) {
				for l, n := range r.Counters.Limits {
					emit(float64(n), core.LimitName(l).String())
				}
				emit(float64(r.Status.Hints.Refused), "hint_bytes")
				emit(float64(r.Transport.Refused), "outbox")
			}),
		duration("drain_duration_seconds", &r.Counters.Drains, "Duration of one turn of a shard's event loop: up to 256 requests and messages, including disk reads."),
		gaugesBy("queue_depth", "Requests that wait for an event loop, summed over all loops, by their origin.",
			"queue", map[string]int{"client": r.Queued.Clients, "peer": r.Queued.Peers}),
		gaugesBy("queue_depth_max", "Requests in the longest queue of an event loop.",
			"queue", map[string]int{"client": r.Queued.MostClients, "peer": r.Queued.MostPeers}),
		gaugesBy("queue_limit", "Limit for the queue of one event loop.",
			"queue", map[string]int{"client": r.Queued.ClientsLimit, "peer": r.Queued.PeersLimit}),
	}
}
