package metrics

import "github.com/dynamo-kv/dynamo/internal/model/telemetry"

// limitFamilies returns the metrics of limits and queues. make docs copies this list of the values of
// the label limit:
//
//   - client_queue: 16384 client requests wait for one shard, or so many that a new one would miss its deadline.
//     The client gets the error overloaded.
//   - requests: 16384 client requests run in one shard. The client gets the error overloaded.
//   - under_way: The same as client_queue, if the shard itself notices it. A write that could not
//     begin within the time that its client allows gets the error timeout.
//   - peer_queue: 16384 requests of peers wait for one event loop. The peer asks another node.
//   - outbox: 8192 requests and answers, or 64 MiB, wait to be sent to one peer. Further ones are
//     dropped, and another node is asked.
//   - stragglers: 4096 writes of a shard have been answered and still wait for replicas. The oldest stop
//     waiting; hints and anti-entropy complete them.
//   - forwards: A shard remembers 131072 forwarded writes. It refuses the next, which goes to another
//     owner.
//   - repairs: Read repairs use 32 MiB, or 1024 reads of a shard wait for them. Anti-entropy repairs the
//     keys.
//   - siblings: A put would leave more than 100 siblings, and is refused.
//   - set_bytes: A put would leave siblings of more than 32 MiB together, and is refused.
//   - clock_entries: A put that leaves siblings is refused, because it would add an entry to a clock
//     that has 1000 entries. An addition to a counter, set or map is refused at 1000 unused entries.
//     Removals, and writes that replace all siblings, still work.
//   - hint_bytes: Hints use --max-hint-bytes. Another node is asked to store the hint.
//   - storage: The node is full. It refuses writes and hints, but not deletes.
//   - members: A new member would exceed the limit of 1024, and is not added.
func limitFamilies(r *Reading) []family {
	return []family{
		counters("limits_hit_total", "Number of times a limit was reached, by name.",
			[]string{"limit"}, func(emit emitValue) {
				for l, n := range r.Counters.Limits {
					emit(float64(n), telemetry.LimitName(l).String())
				}
				emit(float64(r.Status.Hints.Refused), "hint_bytes")
				emit(float64(r.Transport.Refused), "outbox")
			}),
		duration("drain_duration_seconds", &r.Counters.Drains, "Duration of one turn of a shard's event loop: up to 256 requests and messages, including disk reads. All other requests of the shard wait for it."),
		gaugesBy("queue_depth", "Requests waiting for an event loop, summed over all loops, by origin.",
			"queue", map[string]int{"client": r.Queued.Clients, "peer": r.Queued.Peers}),
		gaugesBy("queue_depth_max", "Requests in the longest queue of an event loop.",
			"queue", map[string]int{"client": r.Queued.MostClients, "peer": r.Queued.MostPeers}),
		gaugesBy("queue_limit", "Limit on the queue of one event loop.",
			"queue", map[string]int{"client": r.Queued.ClientsLimit, "peer": r.Queued.PeersLimit}),
	}
}
