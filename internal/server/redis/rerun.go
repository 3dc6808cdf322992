package redis

import (
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/server/batch"
)

// A script that has used an unread key is discarded, and runs again with that key. It then has other keys than its group, so the
// runner no longer keeps their order. The keyOrder does:
//
//  1. The jobs behind the script in the runner are discarded too, and new jobs of the group wait.
//  2. The script runs again when all earlier jobs of the connection have ended, because any of them may write one of its new keys.
//  3. When the script has ended, the other jobs of the group run again.

// inTurn returns apply with a step that discards the run if an earlier job of the group must run again.
func (o *keyOrder) inTurn(j *orderedJob, apply exec.Apply) exec.Apply {
	return func(v clientop.GuardedValue, env exec.Env) (clientop.GuardedValue, exec.Reply) {
		reply := exec.Unread(nil)
		if !o.followsDiscarded(j) {
			v, reply = apply(v, env)
		}
		o.mu.Lock()
		defer o.mu.Unlock()
		j.discarded = reply.Kind == exec.KindDiscarded
		return v, reply
	}
}

func (o *keyOrder) followsDiscarded(j *orderedJob) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, earlier := range j.group.jobs {
		if earlier == j {
			break
		}
		if earlier.discarded && !earlier.ended {
			return true
		}
	}
	return false
}

// keepForRerun reports whether a job that the runner has ended will run again. If it needs too many keys, r gets that error.
func (o *keyOrder) keepForRerun(j *orderedJob, r *batch.Result) bool {
	if r.Code != contract.CodeOK || r.Reply.Kind != exec.KindDiscarded {
		return false
	}
	unread := r.Reply.UnreadKeys()
	if len(unread) > 0 {
		// All runs share one timeout, or a script that finds one further key in each run could go on for minutes.
		j.Spent = j.Measure().Took
		if line := j.Extend(unread); line != "" {
			*r = batch.Result{Reply: exec.Abort(line), Result: clientop.NotExecuted(contract.CodeOK)}
			return false
		}
	}
	o.mu.Lock()
	j.extended = j.extended || len(unread) > 0
	j.group.halted = true
	o.leaveRunner(j.group)
	o.mu.Unlock()
	o.Flush() // not FlushSoon, because the runner may have the job again already
	return true
}

// resume unblocks a parked group, unless its first job must still wait.
func (o *keyOrder) resume(g *jobGroup) {
	if !g.parked {
		return
	}
	if first := g.jobs[0]; !first.extended || first == o.jobs[0] {
		g.parked = false
		o.unblocked = append(o.unblocked, g)
	}
}

// start returns the jobs that the runner gets next. An extended job runs alone.
func (g *jobGroup) start() (jobs []*batch.Job) {
	g.halted = false
	for _, j := range g.jobs {
		if j.ended {
			continue
		}
		if !j.extended || len(jobs) == 0 {
			jobs = append(jobs, j.Job)
		}
		if j.extended {
			g.halted = true
			break
		}
	}
	g.running = len(jobs)
	return jobs
}
