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
	if r.options.SincePause == nil {
		return
	}
	if since := r.options.SincePause(); since != core.Never {
		k.queue.DropAbandoned(time.Since(r.began) - since)
	}
}

// DropAbandoned ends the writes that have waited during a pause of the node, and whose clients have closed their connections; see
// clientop.Request.IsAbandoned. paused is the Mono at which the pause ended. No request may be in flight.
func (q *backlog) DropAbandoned(paused time.Duration) {
	for i := 0; i < len(q.jobs) && q.jobs[i].Arrived < paused+clientop.BacklogTime; {
		j := q.jobs[i]
		if j.ReadOnly || j.Origin == nil || !j.Origin.IsClosed() {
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
