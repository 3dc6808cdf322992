package sim

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// shortPatience is how long an impatient client waits for a paused node.
const shortPatience = core.MinPause / 2

// planAbandoning lets half of the writes without a time limit give up early if their node is paused.
func (w *workload) planAbandoning(a *attempt, arrives time.Duration) {
	o := a.operation
	isImpatient := o.write != nil && !o.write.restores && !o.client.namesLimits() && a.number%2 == 0
	if !isImpatient || w.manual || arrives+shortPatience >= a.node.pausedUntil {
		return
	}
	w.queue.push(arrives+shortPatience, func() {
		w.finishAttempt(a, &clientop.Result{Code: contract.CodeStopped, Outcome: clientop.Unknown})
	})
}

// connect gives a request the connection of its attempt.
func (w *workload) connect(r *clientop.Request, a *attempt) {
	r.Origin = a
	r.ArrivedAfter = w.arrivedAfter(a.node)
	if o := a.operation; o.write != nil && a.done && a.node.paused != 0 && r.Arrived <= a.node.paused {
		o.write.abandoned = true
	}
}

// arrivedAfter returns clientop.Request.ArrivedAfter for a request that a process reads now. It reads those that have waited at the
// very end of its standstill.
func (w *world) arrivedAfter(p *process) time.Duration {
	if w.now > p.stalledUntil {
		return p.resumed
	}
	return 0
}

// IsClosedAndSilent implements clientop.Origin. A simulated node reads each request as soon as it runs, so none that it reads after the
// backlog has arrived earlier.
func (a *attempt) IsClosedAndSilent(silence time.Duration) bool { return a.done && silence == 0 }

// abandonedChecker checks that no write begins whose client has closed its connection during a pause of the node.
type abandonedChecker struct{ *facts }

func (c abandonedChecker) observe(e event) {
	if e, ok := e.(minted); ok && e.write.abandoned && e.write.attempts == 1 {
		c.fail("abandoned", "%v mints write %d, whose client has closed its connection during a pause", e.by.id, e.write.number)
	}
}
