package metrics

import (
	"cmp"
	"math"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

func replicationFamilies(r *Reading) []family {
	return []family{
		gauges("replication_lag_seconds", "Upper bound on the age of acknowledged writes that have not reached the other datacentre, not counting dead nodes. It is +Inf until it has been measured since this node started.",
			[]string{"from", "to"}, func(emit emitValue) {
				for _, l := range nodestatus.ReplicationOf(&r.Status) {
					emit(cmp.Or(l.Lag, math.Inf(1)), l.From, l.To)
				}
			}),
		gauge("datacentre_leaving", boolValue(r.Status.Draining), "1 if this node refuses clients because its datacentre is leaving, otherwise 0."),
	}
}
