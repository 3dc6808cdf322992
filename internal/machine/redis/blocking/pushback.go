package blocking

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// In Redis, a pop and its reply are one step. Here a client can give up during the round of its pop, and queues such as Celery's have no
// second copy of a job.

// maxPushBackTime is for how long a push is repeated while it fails.
const maxPushBackTime = time.Minute

// pushBack runs the command that returns the elements of a client's pop, and then ends the client. until is a Mono.
func (w *Waitlist) pushBack(c *Client, push *exec.Command, until time.Duration) {
	j := &schedule.Job{Command: *push, Database: c.Database, Connection: c.Connection, Settles: true, ArrivedAfter: core.Never}
	j.Done = func(r schedule.Result) {
		w.step(func(now time.Duration) {
			if isTemporary(&r) && r.Code != contract.CodeStopped && now < until {
				w.after(retryPause, func(time.Duration) { w.pushBack(c, push, until) })
				return
			}
			ended := Result{IsCanceled: true}
			if r.Code == contract.CodeOK && r.Reply.Kind != exec.KindError {
				w.stats.PushedBack++
			} else {
				w.stats.Lost++
				ended.Outcome = clientop.Unknown
			}
			w.end(c, ended)
		})
	}
	w.work.Jobs = append(w.work.Jobs, j)
}
