package batch

import (
	"math"
	"slices"
	"sync/atomic"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// group has the jobs that a Pipeline runs at present, and takes their results. Several goroutines may end its jobs.
type group struct {
	block *block   // nil: the jobs run without one
	left  [][]*Job // for each job, those that must run in its place; the Pipeline reads it when the group has ended
	open  atomic.Int32
	ended func()

	// firstDiscarded is the position of the first job whose latest run was discarded, or math.MaxInt32.
	firstDiscarded atomic.Int32
}

// newGroup returns the group of jobs that run without a block. It changes their Done and Apply until they end.
func newGroup(jobs []*Job, ended func()) *group {
	g := &group{left: make([][]*Job, len(jobs)), ended: ended}
	g.open.Store(int32(len(jobs)))
	g.firstDiscarded.Store(math.MaxInt32)
	mayDiscard := len(jobs) > 1 && slices.ContainsFunc(jobs, func(j *Job) bool { return j.Branches })
	for i, j := range jobs {
		done, apply := j.Done, j.Apply
		if mayDiscard {
			j.Apply = g.inTurn(int32(i), apply)
		}
		j.Done = func(r Result) {
			j.Done = done
			if mayDiscard {
				j.Apply = apply
			}
			g.left[i] = j.endOrRepeat(r)
			g.endOne()
		}
	}
	return g
}

// inTurn returns the Apply of the job at a position, with a step that discards its run if an earlier job must run again.
func (g *group) inTurn(position int32, apply exec.Apply) exec.Apply {
	return func(v clientop.GuardedValue, env exec.Env) (clientop.GuardedValue, exec.Reply) {
		if g.firstDiscarded.Load() < position {
			return v, exec.Unread(nil)
		}
		v, reply := apply(v, env)
		if reply.Kind == exec.KindDiscarded {
			g.firstDiscarded.Store(position)
		} else {
			g.firstDiscarded.CompareAndSwap(position, math.MaxInt32)
		}
		return v, reply
	}
}

// newBlockGroup returns the group of a block, and sets the Done of its job.
func newBlockGroup(b *block, ended func()) *group {
	g := &group{block: b, ended: ended}
	g.open.Store(1)
	b.job.Done = func(r Result) {
		g.left = b.end(r)
		g.endOne()
	}
	return g
}

func (g *group) endOne() {
	if g.open.Add(-1) == 0 {
		g.ended()
	}
}

func (g *group) hasEnded() bool { return g.open.Load() == 0 }

// endOrRepeat ends a job of a Pipeline with a result, or returns the jobs that must run in its place.
func (j *Job) endOrRepeat(r Result) []*Job {
	switch {
	case j.needsDividing(&r):
		return j.Divide()
	case r.Code == contract.CodeOK && r.Reply.Kind == exec.KindDiscarded:
		unread := r.Reply.UnreadKeys()
		if len(unread) == 0 { // it has only followed a discarded job
			return []*Job{j}
		}
		line := j.Extend(unread)
		if line == "" {
			return []*Job{j}
		}
		r = Result{Reply: exec.Abort(line), Result: clientop.NotExecuted(contract.CodeOK)}
	}
	j.Done(r)
	return nil
}

// needsDividing reports whether a job has changed nothing, for a reason that its parts may avoid.
func (j *Job) needsDividing(r *Result) bool {
	exceedsLimit := r.Code == contract.CodeOK && r.Reply.Aborts
	// A hold needs space, even for a delete. Clients must be able to delete keys when the disks are full.
	lacksSpace := r.Code == contract.CodeStorageFull && r.Outcome == clientop.NotWritten && j.Deletes
	return j.Divide != nil && (exceedsLimit || lacksSpace)
}
