package schedule

import (
	"math"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// group has jobs that a Pipeline has started together, and takes their results.
type group struct {
	pipeline *Pipeline
	lanes    []*lane
	jobs     []*Job // a block is one job
	running  int    // the number of jobs that Pipeline.Finish has not got

	// firstDelayed is the position of the first job that must run again, or math.MaxInt. The later jobs must not overtake it. Only a
	// group with scripts uses it. All its jobs have the same keys, so they never run at the same time.
	firstDelayed int
	hasScripts   bool
}

// newGroup returns the group of some jobs that start now.
func (p *Pipeline) newGroup(lanes []*lane, jobs []*Job) *group {
	g := &group{pipeline: p, lanes: lanes, jobs: jobs, running: len(jobs), firstDelayed: math.MaxInt}
	g.hasScripts = slices.ContainsFunc(jobs, func(j *Job) bool { return j.Branches })
	for i, j := range jobs {
		j.place.group, j.place.position = g, i
		j.place.mustRepeat = false
	}
	return g
}

// yieldIfFollowing reports whether an earlier job of the job's group must run again. The job then gets a reply with which it returns to
// its Pipeline.
func (j *Job) yieldIfFollowing() bool {
	if g := j.place.group; g == nil || g.firstDelayed >= j.place.position {
		return false
	}
	j.reply = exec.Unread(nil)
	j.noteRun(true)
	return true
}

// noteRun notes whether the job must run again, outside of its present request or attempt.
func (j *Job) noteRun(isDelayed bool) {
	g := j.place.group
	if g == nil || !g.hasScripts {
		return
	}
	j.place.mustRepeat = isDelayed
	switch {
	case isDelayed:
		g.firstDelayed = min(g.firstDelayed, j.place.position)
	case g.firstDelayed == j.place.position:
		// Later jobs may have returned to the Pipeline while this one was waiting for a stalled key.
		g.firstDelayed = math.MaxInt
		if i := slices.IndexFunc(g.jobs[j.place.position:], func(later *Job) bool { return later.place.mustRepeat }); i >= 0 {
			g.firstDelayed = j.place.position + i
		}
	}
}

// mayUseAnyKey reports whether all earlier jobs of the job's connection have ended, or run before it in its group.
func (j *Job) mayUseAnyKey() bool {
	g := j.place.group
	return g == nil || j.reruns > 0 || g.pipeline.isInOrder(g.lanes)
}

// endRun takes the result of one job. It changes only that job, because the user need not hold the lock of the Pipeline.
func (g *group) endRun(j *Job, r Result) {
	if j.block != nil {
		j.place.left = j.block.end(r)
	} else {
		j.place.left = j.endOrRepeat(r)
	}
	g.pipeline.jobEnded(j)
}

// takeLeft returns the jobs that must run in place of those of a group that has ended, in their order.
func (g *group) takeLeft(now time.Duration) (left []*Job) {
	for _, j := range g.jobs {
		left = append(left, j.place.left...)
		j.place.ended = len(j.place.left) == 0
		j.place.group = nil
		j.place.left = nil
	}
	for _, j := range left {
		if j.declared != nil {
			// All runs share one timeout, or a script that finds one further key in each run could go on for minutes.
			j.Spent = now - j.Arrived
		}
	}
	return left
}

// endOrRepeat ends a job of a Pipeline with a result, or returns the jobs that must run in its place.
func (j *Job) endOrRepeat(r Result) []*Job {
	switch {
	case j.needsDividing(&r):
		return j.Divide()
	case r.Code == contract.CodeOK && r.Reply.LacksListing():
		j.unlisted = true
		j.Extend(nil) // so it runs alone, and after all earlier jobs
		return []*Job{j}
	case r.Code == contract.CodeOK && r.Reply.Kind == exec.KindDiscarded:
		unread := r.Reply.UnreadKeys()
		if len(unread) == 0 { // it has only followed a delayed job
			j.forgetPreviews()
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
