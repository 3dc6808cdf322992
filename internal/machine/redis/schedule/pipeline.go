package schedule

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// A job waits in lanes, and starts when it is the first in all of them and none of them runs a group. With the policy InOrder, all jobs
// of the connection have the same lane. Otherwise each key that a job declares is a lane. A group is one of these:
//
//   - consecutive jobs with the same keys, which share a request in their KeyQueue or Transaction
//   - with InOrder, the parts of one command, which need no order among themselves
//   - with InOrder, a block, which runs jobs for different keys as one transaction; see block.go

const (
	// MaxRunningLanes is the number of running lanes from which a Pipeline starts no further group. A long pipeline would otherwise
	// start more writes than the cluster completes within their timeout.
	MaxRunningLanes = 256

	// maxParts limits the parts of a command in one group.
	maxParts = 256
)

// Pipeline keeps the order of the commands of one connection, as their Policy says. It is a state machine without IO. Its user takes
// these steps for each command:
//
//  1. Call Begin until it returns true.
//  2. Call Add with the command's jobs, if it has any, and then Next. Give the jobs that Next returns to their queues.
//  3. For each job that the Pipeline reports as ended, call Finish, and Next if that returns true.
//  4. Call End when the command has ended.
//
// A job that fails does not stop the later ones. The Pipeline also runs a script again that has used unread keys, and replaces a job by
// its parts; see Job.Divide. Only Next and TakeWaiting use what the Pipelines of a node share.
type Pipeline struct {
	jobEnded func(*Job)

	policy   Policy // of the latest command with keys
	commands runningCommands

	ready        []*Job   // they may start; the oldest first
	endedGroups  []*group // that Next has not seen yet
	runningLanes int

	// These fields are for the policy InOrder.
	inOrder []*lane // has one element
	blocks  blockPlanner
	delayed int // the number of jobs at the front of that lane that have waited for a group with other keys

	// These fields are for the other policies.
	byKey map[name]*lane // those with waiting or running jobs
	open  []*Job         // all jobs from the oldest one that has not ended
}

// lane has jobs that take effect in the order of their arrival.
type lane struct {
	key     name // unless it is Pipeline.inOrder
	waiting []*Job
	running bool
}

// place is what a Pipeline knows about a job.
type place struct {
	lanes    []*lane
	blockers int    // while it waits: the number of its lanes that run a group, or have an earlier job
	parked   bool   // no lane blocks it, but it waits until it is the oldest job of the connection
	group    *group // nil unless it runs
	position int    // in that group
	left     []*Job // that must run in its place, after its run has ended
	ended    bool
	delayed  bool // see Job.WasDelayed

	mustRepeat bool // its latest run in that group does not count; see Job.noteRun
}

// New returns an empty Pipeline. Job.End calls jobEnded for each job that Next has returned.
func (ps *Pipelines) New(jobEnded func(*Job)) *Pipeline {
	return &Pipeline{
		jobEnded: jobEnded,
		commands: runningCommands{byKey: map[ring.Position]commandCount{}},
		inOrder:  []*lane{{}},
		blocks:   blockPlanner{node: ps, limit: maxSaved},
		byKey:    map[name]*lane{},
	}
}

// Add adds the next jobs of commands that have begun. The user limits their number.
func (p *Pipeline) Add(jobs ...*Job) {
	for _, j := range jobs {
		j.place = place{lanes: p.inOrder}
		if p.policy != InOrder {
			j.place.lanes = p.lanesOfKeys(j)
			p.open = append(p.open, j)
		}
		for _, l := range j.place.lanes {
			if l.running || len(l.waiting) > 0 {
				j.place.blockers++
			}
			l.waiting = append(l.waiting, j)
		}
		p.readyIfUnblocked(j)
	}
}

// lanesOfKeys returns a lane for each key of a job.
func (p *Pipeline) lanesOfKeys(j *Job) (lanes []*lane) {
	for _, key := range j.Keys() {
		n := name{j.Database, string(key)}
		l := p.byKey[n]
		if l == nil {
			l = &lane{key: n}
			p.byKey[n] = l
		}
		lanes = append(lanes, l)
	}
	return lanes
}

func (p *Pipeline) isInOrder(lanes []*lane) bool { return lanes[0] == p.inOrder[0] }

// readyIfUnblocked lets Next start a waiting job, unless it must wait for earlier ones.
func (p *Pipeline) readyIfUnblocked(j *Job) {
	if j.place.blockers > 0 {
		return
	}
	// A script with undeclared keys has no place in their lanes, and any earlier job may write one of them.
	j.place.parked = j.declared != nil && !p.isInOrder(j.place.lanes) && j != p.open[0]
	if !j.place.parked {
		p.ready = append(p.ready, j)
	}
}

// Next returns the jobs that may start now, which is a Mono. If mustWait is set, such as for too many unsent replies, no job
// with the policy InOrder starts. Next ends no job, so its user may hold a lock.
func (p *Pipeline) Next(now time.Duration, mustWait bool) (jobs []*Job) {
	for len(p.endedGroups) > 0 {
		p.endGroup(now, pop(&p.endedGroups))
	}
	for len(p.ready) > 0 && p.runningLanes < MaxRunningLanes {
		if mustWait && p.isInOrder(p.ready[0].place.lanes) {
			break
		}
		g := p.startGroup(now, pop(&p.ready))
		jobs = append(jobs, g.jobs...)
	}
	return jobs
}

// startGroup starts a ready job, and those behind it that can run together with it.
func (p *Pipeline) startGroup(now time.Duration, first *Job) *group {
	lanes := first.place.lanes
	waiting := lanes[0].waiting
	for _, l := range lanes {
		l.running = true
	}
	p.runningLanes += len(lanes)

	if !p.isInOrder(lanes) {
		return p.newGroup(lanes, take(lanes, countSharing(lanes)))
	}
	if b := p.blocks.next(now, waiting); b != nil {
		take(lanes, len(b.members))
		p.delayed = max(0, p.delayed-len(b.members))
		return p.newGroup(lanes, []*Job{&b.job})
	}
	count := countParts(waiting)
	if count == 0 {
		count = countSharing(lanes)
	}
	jobs := take(lanes, count)
	p.noteDelays(jobs, lanes[0].waiting)
	return p.newGroup(lanes, jobs)
}

// noteDelays notes which jobs would not have waited with the policy ByKey, when some start without a block and the others go on waiting.
func (p *Pipeline) noteDelays(starting, waiting []*Job) {
	for _, j := range starting[:min(len(starting), p.delayed)] {
		j.place.delayed = true
	}
	p.delayed = max(0, p.delayed-len(starting))
	if len(waiting) > 0 && !hasCommonKey(starting[len(starting)-1], waiting[0]) {
		p.delayed = len(waiting)
	}
}

// Finish takes a job whose run has ended. It reports whether the user must call Next.
func (p *Pipeline) Finish(j *Job) bool {
	g := j.place.group
	g.running--
	if g.running > 0 {
		return false
	}
	p.endedGroups = append(p.endedGroups, g)
	return true
}

// endGroup takes back the jobs that a group has left, and unblocks the first job of each of its lanes.
func (p *Pipeline) endGroup(now time.Duration, g *group) {
	left := g.takeLeft(now)
	for _, j := range left {
		j.place.lanes = g.lanes
		j.place.blockers = len(g.lanes)
	}
	p.runningLanes -= len(g.lanes)
	for _, l := range g.lanes {
		l.running = false
		l.waiting = slices.Insert(l.waiting, 0, left...)
	}

	if p.isInOrder(g.lanes) {
		if b := g.jobs[0].block; b != nil {
			p.blocks.learnFrom(now, b)
		}
		p.blocks.noteBacklog(len(g.lanes[0].waiting))
	} else {
		p.forgetEndedJobs()
	}

	for _, l := range g.lanes {
		switch {
		case len(l.waiting) > 0:
			l.waiting[0].place.blockers--
			p.readyIfUnblocked(l.waiting[0])
		case l != p.inOrder[0]:
			delete(p.byKey, l.key)
		}
	}
}

// forgetEndedJobs moves on to the oldest job that has not ended, which may have waited for that.
func (p *Pipeline) forgetEndedJobs() {
	for len(p.open) > 0 && p.open[0].place.ended {
		pop(&p.open)
	}
	if len(p.open) > 0 && p.open[0].place.parked {
		p.readyIfUnblocked(p.open[0])
	}
}

// TakeWaiting removes and returns the jobs that do not run, which the user must end. It is for a connection that has ended.
func (p *Pipeline) TakeWaiting() []*Job {
	jobs := take(p.inOrder, len(p.inOrder[0].waiting))
	p.delayed = 0
	p.blocks.noteBacklog(0)
	p.ready = nil
	for _, j := range p.open {
		if j.place.group != nil || j.place.ended {
			continue
		}
		for _, l := range j.place.lanes {
			l.waiting = nil
		}
		j.place = place{ended: true}
		jobs = append(jobs, j)
	}
	p.forgetEndedJobs()
	return jobs
}

// take removes and returns the first n jobs of some lanes, which must be the same in each.
func take(lanes []*lane, n int) []*Job {
	jobs := slices.Clone(lanes[0].waiting[:n])
	for _, l := range lanes {
		clear(l.waiting[:n])
		l.waiting = l.waiting[n:]
	}
	return jobs
}

// pop removes and returns the first element of a queue.
func pop[T any](queue *[]*T) *T {
	first := (*queue)[0]
	(*queue)[0] = nil
	*queue = (*queue)[1:]
	return first
}

// countParts returns how many of the first jobs are parts of one command and may run together.
func countParts(jobs []*Job) (n int) {
	command := jobs[0].PartOf
	for command != nil && n < min(len(jobs), maxParts) && jobs[n].PartOf == command {
		n++
	}
	return n
}

// countSharing returns how many jobs at the front of some lanes can share a request with the first one, including that job.
func countSharing(lanes []*lane) int {
	waiting := lanes[0].waiting
	for n := 1; n < len(waiting); n++ {
		hasOtherJobNext := func(l *lane) bool { return len(l.waiting) <= n || l.waiting[n] != waiting[n] }
		if slices.ContainsFunc(lanes, hasOtherJobNext) || !sharesRequest(waiting[0], waiting[n]) {
			return n
		}
	}
	return len(waiting)
}

// sharesRequest reports whether two jobs keep their order if they are added together.
func sharesRequest(a, b *Job) bool {
	switch {
	case a.declared != nil, b.declared != nil:
		// Previews may give such a job any key, and do not wait in the Scheduler.
		return false
	case a.Divide != nil, b.Divide != nil:
		// The second job would overtake the parts of the first.
		return false
	case len(a.Others) >= clientop.LargeTransactionKeys:
		return false
	case a.Database != b.Database, len(a.Others) != len(b.Others), a.NeedsTransaction() != b.NeedsTransaction():
		return false
	}
	return a.hasKey(b.Key) && !slices.ContainsFunc(b.Others, func(key []byte) bool { return !a.hasKey(key) })
}

func hasCommonKey(a, b *Job) bool {
	keys := exec.KeySet{Keys: a.Others}
	has := func(key []byte) bool { return slices.Equal(a.Key, key) || keys.Has(key) }
	return a.Database == b.Database && (has(b.Key) || slices.ContainsFunc(b.Others, has))
}

func (j *Job) hasKey(key []byte) bool {
	return slices.Equal(j.Key, key) || exec.Contains(j.Others, key)
}
