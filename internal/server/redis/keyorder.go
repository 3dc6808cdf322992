package redis

import (
	"slices"
	"sync"

	"github.com/dynamo-kv/dynamo/internal/server/batch"
)

// keyOrder passes the jobs of one connection to the runner, each when the earlier jobs with a common key allow it. It serves the
// databases of Options.Unordered. It is safe for concurrent use. maxRunning and
// maxKeysAtOnce limit its jobs.
//
// The runner keeps the order of jobs only if they have the same keys. So keyOrder collects such jobs in a jobGroup, and starts a
// group when all earlier groups with a common key have ended.
type keyOrder struct {
	runner *batch.Runner

	mu          sync.Mutex                // also guards the groups and their jobs
	latest      map[databaseKey]*jobGroup // the last group of each key, until that group ends
	unblocked   []*jobGroup               // they wait only for runningKeys to fall; the oldest first
	runningKeys int                       // of the groups that have jobs in the runner
	jobs        []*orderedJob             // all from the oldest one that has not ended
}

type databaseKey struct {
	database uint8
	key      string
}

// jobGroup has jobs that declare the same keys, between which no other job of the connection declares one of these keys.
type jobGroup struct {
	keys       []databaseKey
	inAttempts bool          // see batch.Job.NeedsAttempt
	jobs       []*orderedJob // all from the first one that has not ended
	running    int           // the number of jobs in the runner
	blockers   int           // its entries in the followers of groups that have not ended
	followers  []*jobGroup   // for each key, the next group with that key, if there is one

	// See rerun.go.
	hasScript bool
	halted    bool // further jobs wait until the runner has none of the group
	parked    bool // it waits until its first job is the oldest of the connection
}

// orderedJob is a job of a keyOrder.
type orderedJob struct {
	*batch.Job
	group *jobGroup
	ended bool

	// See rerun.go.
	discarded bool // its latest run has changed nothing, and must be repeated
	extended  bool // it has got keys that it has not declared
}

func newKeyOrder(runner *batch.Runner) *keyOrder {
	return &keyOrder{runner: runner, latest: map[databaseKey]*jobGroup{}}
}

// add takes the next jobs of the connection. It does not wait. The timeout of a job begins when the runner gets it.
// The caller must call Process afterwards.
func (o *keyOrder) add(jobs []*batch.Job) {
	o.mu.Lock()
	var joining []*batch.Job
	for _, j := range jobs {
		if g := o.track(j); g.running > 0 && !g.halted {
			g.running++
			joining = append(joining, j)
		}
	}
	added := append(o.runner.Add(joining...), o.startGroups()...)
	o.mu.Unlock()
	o.runner.Start(added) // without the lock, because a job may end at once
}

// track makes a job the last one of its group, and returns that group.
func (o *keyOrder) track(job *batch.Job) *jobGroup {
	g := o.groupFor(job)
	j := &orderedJob{Job: job, group: g}
	g.jobs = append(g.jobs, j)
	o.jobs = append(o.jobs, j)
	g.hasScript = g.hasScript || j.Branches
	if g.hasScript {
		j.Apply = o.inTurn(j, j.Apply)
	}
	done := j.Done
	j.Done = func(r batch.Result) {
		if o.keepForRerun(j, &r) {
			return
		}
		done(r) // first, so that the messages of a script are published before those of its followers
		if o.endJob(j) {
			j.FlushSoon(o)
		}
	}
	return g
}

// Flush implements clientop.Flusher. It starts the groups that have become unblocked.
func (o *keyOrder) Flush() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.runner.Go(o.startGroups())
}

// groupFor returns the group that a job joins, which may be a new one.
func (o *keyOrder) groupFor(j *batch.Job) *jobGroup {
	var keys []databaseKey
	for _, key := range j.Keys() {
		keys = append(keys, databaseKey{j.Database, string(key)})
	}
	if g := o.latest[keys[0]]; g != nil && g.inAttempts == j.NeedsAttempt() && o.canJoin(g, keys) {
		return g
	}
	g := &jobGroup{keys: keys, inAttempts: j.NeedsAttempt()}
	for _, key := range keys {
		if earlier := o.latest[key]; earlier != nil {
			earlier.followers = append(earlier.followers, g)
			g.blockers++
		}
		o.latest[key] = g
	}
	if g.blockers == 0 {
		o.unblocked = append(o.unblocked, g)
	}
	return g
}

// canJoin reports whether a job with these keys can become the last one of a group.
func (o *keyOrder) canJoin(g *jobGroup, keys []databaseKey) bool {
	if g.running > 0 && len(o.unblocked) > 0 {
		// A group with a steady supply of jobs would never end, and the unblocked groups would never start.
		return false
	}
	// If a key has a later group, the job would overtake that group.
	hasOtherGroup := func(key databaseKey) bool { return o.latest[key] != g }
	return len(keys) == len(g.keys) && !slices.ContainsFunc(keys, hasOtherGroup)
}

// startGroups adds unblocked groups to the runner. The caller holds o.mu, so that no job that joins a group reaches the runner first.
func (o *keyOrder) startGroups() (added batch.Added) {
	// Without the limit, a long pipeline would start more writes than the cluster completes within their timeout.
	for len(o.unblocked) > 0 && o.runningKeys < maxKeysAtOnce {
		g := o.unblocked[0]
		o.unblocked[0] = nil
		o.unblocked = o.unblocked[1:]
		o.runningKeys += len(g.keys)
		added = append(added, o.runner.Add(g.start()...)...)
	}
	return added
}

// endJob notes that a job has ended, with any result. It reports whether groups wait for Flush.
func (o *keyOrder) endJob(j *orderedJob) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	j.ended = true
	o.jobs = withoutEnded(o.jobs)
	j.group.jobs = withoutEnded(j.group.jobs)
	o.leaveRunner(j.group)
	if len(o.jobs) > 0 {
		o.resume(o.jobs[0].group)
	}
	return len(o.unblocked) > 0
}

// withoutEnded removes the jobs at the front that have ended.
func withoutEnded(jobs []*orderedJob) []*orderedJob {
	for len(jobs) > 0 && jobs[0].ended {
		jobs[0] = nil
		jobs = jobs[1:]
	}
	return jobs
}

// leaveRunner notes that the runner has one job less of a group. The last job of a group unblocks its followers.
func (o *keyOrder) leaveRunner(g *jobGroup) {
	g.running--
	if g.running > 0 {
		return
	}
	o.runningKeys -= len(g.keys)
	if len(g.jobs) > 0 {
		g.parked = true
		o.resume(g)
		return
	}
	for _, key := range g.keys {
		if o.latest[key] == g {
			delete(o.latest, key)
		}
	}
	for _, follower := range g.followers {
		follower.blockers--
		if follower.blockers == 0 {
			o.unblocked = append(o.unblocked, follower)
		}
	}
}
