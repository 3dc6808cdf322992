package schedule

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// DropAbandoned ends the writes that have waited during a pause of the node, and whose clients have closed their connections; see
// clientop.Request.IsAbandoned. paused is the Mono at which the pause ended. No request may be in flight.
func (q *backlog) DropAbandoned(now, paused time.Duration) {
	for i := 0; i < len(q.jobs) && q.jobs[i].Arrived < paused+clientop.CloseCheckTime; {
		j := q.jobs[i]
		if j.ReadOnly || !clientop.HasGivenUp(j.Origin, now-paused, now-j.Arrived) {
			i++
			continue
		}
		q.jobs = slices.Delete(q.jobs, i, i+1)
		if i < q.fresh {
			q.fresh--
		}
		if i < q.spared {
			q.spared--
		}
		j.End(Result{Result: clientop.NotExecuted(contract.CodeTimeout)})
	}
}
