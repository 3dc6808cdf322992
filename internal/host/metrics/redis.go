package metrics

import "github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"

func redisFamilies(r *Reading) []family {
	c := &r.Channels
	return []family{
		counters("redis_refused_total", "Redis commands that were refused as unsupported, including within scripts. A series begins with its first refusal. "+
			"The label helps is database, setting or nothing. The dynamo status command names a client.",
			[]string{"command", "reason", "helps"}, func(emit emitValue) {
				if len(r.RedisRefusals) == 0 { // so that every node has the metric
					emit(0, refusal.Other, refusal.NoCommand.Info().Name, refusal.NoCommand.Info().Helps)
				}
				for _, one := range r.RedisRefusals {
					emit(float64(one.Count), one.Command, one.Reason, one.Helps)
				}
			}),
		counter("redis_sentinel_switches_total", r.SentinelSwitches, "Moves of a master name to another node that this node has announced. It counts once a client has used Sentinel."),
		gauge("redis_blocked_clients", r.Blocked.Clients, "Connections that wait in a blocking command at this node."),
		countersBy("redis_abandoned_pops_total", "Pops whose clients had gone before the reply, by whether their elements are back in the list (pushed_back), or may be lost (lost).",
			"result", map[string]uint64{"pushed_back": r.Blocked.PushedBack, "lost": r.Blocked.Lost}),
		gauge("redis_subscribers", c.Subscribers, "Connections that have subscribed to channels or patterns at this node."),
		counter("redis_published_total", c.Published, "Messages that Redis clients have published at this node."),
		countersBy("redis_subscribers_closed_total", "Subscribers that were closed because they had too many unread messages (slow), or because messages of another node were lost (lost).",
			"reason", map[string]uint64{"slow": c.DroppedSlow, "lost": c.DroppedLost}),
	}
}
