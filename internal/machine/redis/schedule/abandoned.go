package schedule

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// ArrivedAfter returns clientop.Request.ArrivedAfter for a request that has the writes of some jobs.
func ArrivedAfter(jobs []*Job) time.Duration {
	earliest := core.Never
	for _, j := range jobs {
		if !j.ReadOnly {
			earliest = min(earliest, j.ArrivedAfter)
		}
	}
	return earliest
}

// soleOrigin returns the Origin that all of some jobs have, or nil. One closed connection must not cancel the writes of others.
func soleOrigin(jobs []*Job) clientop.Origin {
	if len(jobs) == 0 || slices.ContainsFunc(jobs, func(j *Job) bool { return j.Origin != jobs[0].Origin }) {
		return nil
	}
	return jobs[0].Origin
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
		j.End(Result{Result: clientop.StalledResult()})
	}
}

// DropAbandoned is as for a KeyQueue, but only before the attempt has begun. The other jobs go on in the next attempt.
func (q *Transaction) DropAbandoned(now, paused time.Duration) {
	if q.attempt.phase != beginning {
		return
	}
	before := len(q.jobs)
	q.backlog.DropAbandoned(now, paused)
	if len(q.jobs) < before {
		q.handOver()
	}
}
