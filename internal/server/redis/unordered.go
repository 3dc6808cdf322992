package redis

import (
	"slices"
	"sync"

	"github.com/dynamo-kv/dynamo/internal/server/batch"
)

// keyOrder passes the jobs of one connection to the runner, each when the earlier jobs with a common key allow it. It serves the
// databases of Options.Unordered. It is safe for concurrent use. maxRunning and maxKeysAtOnce limit its jobs.
//
// The runner keeps the order of jobs only if they have the same keys. So keyOrder collects such jobs in a jobGroup, and starts a
// group when all earlier groups with a common key have ended.
type keyOrder struct {
	runner *batch.Runner

	mu          sync.Mutex
	latest      map[databaseKey]*jobGroup // the last group of each key, until that group ends
	unblocked   []*jobGroup               // they wait only for runningKeys to fall; the oldest first
	runningKeys int                       // of the groups that have started and not ended
}

type databaseKey struct {
	database uint8
	key      string
}

// jobGroup has jobs with the same keys, between which no other job of the connection uses one of these keys.
type jobGroup struct {
	keys      []databaseKey
	started   bool
	waiting   []*batch.Job // until the group starts
	open      int          // jobs that have not ended
	blockers  int          // its entries in the followers of groups that have not ended
	followers []*jobGroup  // for each key, the next group with that key, if there is one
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
		g := o.groupFor(j)
		g.open++
		done := j.Done
		j.Done = func(r batch.Result) {
			done(r) // first, so that the messages of a script are published before those of its followers
			if o.endJob(g) {
				j.FlushSoon(o)
			}
		}
		if g.started {
			joining = append(joining, j)
		} else {
			g.waiting = append(g.waiting, j)
		}
	}
	added := append(o.runner.Add(joining...), o.startGroups()...)
	o.mu.Unlock()
	o.runner.Start(added) // without the lock, because a job may end at once
}

// Flush implements core.Flusher. It starts the groups that have become unblocked.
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
	if g := o.latest[keys[0]]; g != nil && o.canJoin(g, keys) {
		return g
	}
	g := &jobGroup{keys: keys}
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
	if g.started && len(o.unblocked) > 0 {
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
		added = append(added, o.runner.Add(g.waiting...)...)
		g.started = true
		g.waiting = nil
	}
	return added
}

// endJob notes that a job has ended, with any result. The last job of a group unblocks its followers. endJob reports whether
// groups wait for Flush.
func (o *keyOrder) endJob(g *jobGroup) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	g.open--
	if g.open > 0 {
		return false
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
	o.runningKeys -= len(g.keys)
	return len(o.unblocked) > 0
}
