package metrics

import "github.com/dynamo-kv/dynamo/internal/model/core"

func clusterFamilies(r *Reading) []family {
	return []family{
		gauges("cluster_members", "Members that have not left, including this node, by their health as this node sees it.",
			[]string{"status"}, func(emit emitValue) {
				count := make(map[core.Status]int)
				for _, m := range r.Status.Members {
					if m.State != core.Left {
						count[m.Status]++
					}
				}
				for _, s := range []core.Status{core.Alive, core.Suspected, core.Dead} {
					emit(float64(count[s]), s.String())
				}
			}),
		gauge("serving", boolValue(r.Status.Serving), "1 if this node answers clients, otherwise 0. The dynamo status command says what it waits for."),
		gauge("members_reachable", r.Status.Reachable, "Other members that have answered this node recently."),
		gauge("isolated", boolValue(r.Status.Isolated), "1 if there are other members and none answers this node, otherwise 0."),
		gauge("under_replicated", boolValue(r.Status.UnderReplicated), "1 if the layout has fewer than N nodes, otherwise 0."),
		gauge("layout_version", r.Status.Layouts.Stamp().Layout.Number, "Number of the newest layout; 0 means that there is none."),
		gauges("datacentre_info", "Always 1. The label is the datacentre of this node. It is empty unless each datacentre has its own replicas.",
			[]string{"datacentre"}, func(emit emitValue) { emit(1, r.Status.Decisions.Home) }),
		gauge("layouts_live", len(r.Status.Layouts.Live), "Live layouts: 2 during a layout change, otherwise 1."),
		gauge("transfer_partitions_pending", r.Status.PullsLeft, "Partitions that this node must still copy for the new layout."),
		counter("transfer_bytes_total", r.Status.Moved, "Bytes of keys and values that this node has fetched or sent because of layout changes."),
		gauge("leftover_partitions", r.Status.UnownedPartitions, "Partitions that this node does not own, but for which it still has keys to hand over."),
		gauge("clock_offset_seconds", r.Status.ClockOffset.Seconds(), "This node's wall clock minus the median of the cluster; 0 if they were not compared."),
		gauges("clock_state", "1 for the current state of this node's wall clock, otherwise 0. It is wrong if it is off by more than 10 s, and unknown if it was not compared since startup or since it was set.",
			[]string{"state"}, func(emit emitValue) {
				for _, s := range []core.ClockState{core.ClockUnknown, core.ClockRight, core.ClockWrong} {
					emit(boolValue(r.Status.Clock == s), s.String())
				}
			}),
		counter("gossip_rounds_total", r.Counters.Gossip.Rounds, "Gossip rounds that this node has started."),
		duration("gossip_duration_seconds", &r.Counters.Gossip.Durations, "Time from a gossip request to its answer."),
		countersBy("gossip_dropped_total", "Gossip messages and records that were dropped. The reason foreign means another cluster, and taken a second process with the ID of a live node.",
			"reason", map[string]uint64{
				"foreign": r.Counters.Gossip.Foreign,
				"invalid": r.Counters.Gossip.Invalid,
				"expired": r.Counters.Gossip.Expired,
				"taken":   r.Counters.Gossip.Taken,
			}),
		countersBy("layout_plans_total", "Layouts that this node has planned.",
			"result", map[string]uint64{"made": r.Counters.Gossip.Plans, "failed": r.Counters.Gossip.Failed}),
		counter("stalls_total", r.Counters.Gossip.Stalls, "Number of times this process did not run for longer than a gossip interval. The failure detector does not count these pauses as silence of the peers."),
	}
}

// boolValue returns the value of a gauge for a condition: 1 or 0.
func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
