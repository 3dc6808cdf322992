package batch

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// dropAbandoned calls DropAbandoned if the node has ever paused.
func (k *keyRun) dropAbandoned() {
	r := k.runner
	if since := r.options.SincePause.Time(); since != core.Never {
		now := time.Since(r.began)
		k.queue.DropAbandoned(now, now-since)
	}
}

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
		j.Done(Result{Result: clientop.NotExecuted(contract.CodeTimeout)})
	}
}
