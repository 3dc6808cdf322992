package batch

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// A Pipeline runs one group of jobs at a time, so they take effect in the order of their connection. A group is one of these:
//
//   - a block, which runs jobs for different keys as one transaction; see block.go
//   - consecutive jobs with the same keys, which share a request in their Queue or Across
//   - the parts of one command, which need no order among themselves
//
// Without blocks, each group takes a round trip. A block takes three or four, and two or three times as much work per key. It also
// makes others wait for its keys. So a pipeline forms blocks only of keys that nobody else seems to use, and only while they succeed.

const (
	// minSaved is the number of groups that a block must replace. For fewer, it is slower than they are.
	minSaved = 8
	// maxSaved is the most groups that a block replaces.
	maxSaved = 256

	// growthShare is the part by which a pipeline's blocks grow after a success. After a failure, they shrink by half.
	growthShare = 4

	// groupsWithoutBlocks is the number of groups for which a pipeline forms no block after even its smallest one has failed.
	groupsWithoutBlocks = 64

	// maxBusyPipelines is the number of pipelines with a backlog up to which a node forms blocks. More of them keep the node busy
	// without blocks, whose further work would only slow them down. It also limits the keys that all blocks hold.
	maxBusyPipelines = 16

	// maxParts limits the parts of a command that run at the same time.
	maxParts = 256

	// hotFor is for how long blocks avoid a key that others have used, or that has failed. maxHotKeys limits these keys.
	hotFor     = 5 * time.Second
	maxHotKeys = 4096
)

// Pipelines has what the pipelines of a node share. Its user must not call their methods at the same time.
type Pipelines struct {
	scheduler *Scheduler
	userOf    func(database uint8, key string) (clientop.Connection, bool)
	hotUntil  map[name]time.Duration // Mono
	busy      int                    // the pipelines that had at least minSaved waiting jobs when their latest group began
}

// NewPipelines returns the Pipelines of a node. userOf returns the connection of the latest job in the Queue of a key, if it has one.
func NewPipelines(s *Scheduler, userOf func(database uint8, key string) (clientop.Connection, bool)) *Pipelines {
	return &Pipelines{scheduler: s, userOf: userOf, hotUntil: map[name]time.Duration{}}
}

// isHot reports whether the blocks of a connection must avoid a key.
func (ps *Pipelines) isHot(now time.Duration, n name, c clientop.Connection) bool {
	user, hasQueue := ps.userOf(n.database, n.key)
	k := ps.scheduler.keys[n]
	if hasQueue && user != c || k != nil && k.latest != c {
		ps.avoid(now, n)
	}
	return now < ps.hotUntil[n]
}

// avoid keeps a key out of blocks for a while.
func (ps *Pipelines) avoid(now time.Duration, n name) {
	if len(ps.hotUntil) >= maxHotKeys {
		clear(ps.hotUntil) // those that are still hot soon return
	}
	ps.hotUntil[n] = now + hotFor
}

// Pipeline keeps the order of the guarded jobs of one connection. It is a state machine without IO.
//
// A job that fails does not stop the later ones. The Pipeline also runs a script again that has used unread keys, and replaces a job by
// its parts; see Job.Divide.
type Pipeline struct {
	node     *Pipelines
	ended    func()
	isPaused func() bool

	waiting []*Job
	running *group // nil: none
	isBusy  bool   // it counts in Pipelines.busy

	limit   int // of the groups that the next block replaces
	blocked int // the number of groups that must run before the next block
	delayed int // the number of jobs at the front of waiting that have waited for a group with other keys
}

// New returns an empty Pipeline. The Done of a job calls ended when its group has ended, and the user must then call Next. While
// isPaused returns true, Next starts nothing.
func (ps *Pipelines) New(ended func(), isPaused func() bool) *Pipeline {
	return &Pipeline{node: ps, ended: ended, isPaused: isPaused, limit: maxSaved}
}

// Add adds the next jobs of the connection. The user limits their number, and must call Next.
func (p *Pipeline) Add(jobs ...*Job) { p.waiting = append(p.waiting, jobs...) }

// Next returns the jobs that the user must now add to their Queue or to the Scheduler, or none. now is Mono. It ends no job, so its user
// may hold a lock.
func (p *Pipeline) Next(now time.Duration) []*Job {
	if p.running != nil {
		if !p.running.hasEnded() {
			return nil
		}
		p.endGroup(now)
	}
	p.setBusy(len(p.waiting) >= minSaved)
	if len(p.waiting) == 0 || p.isPaused() {
		return nil
	}
	if b := p.nextBlock(now); b != nil {
		p.running = newBlockGroup(b, p.ended)
		p.take(len(b.members))
		return []*Job{&b.job}
	}
	p.blocked = max(0, p.blocked-1)
	jobs := slices.Clone(p.waiting[:p.sharing()])
	for _, j := range jobs[:min(len(jobs), p.delayed)] {
		j.delayed = true
	}
	p.take(len(jobs))
	if len(p.waiting) > 0 && !hasCommonKey(jobs[len(jobs)-1], p.waiting[0]) {
		p.delayed = len(p.waiting)
	}
	p.running = newGroup(jobs, p.ended)
	return jobs
}

// take removes the first n waiting jobs.
func (p *Pipeline) take(n int) {
	clear(p.waiting[:n])
	p.waiting = p.waiting[n:]
	p.delayed = max(0, p.delayed-n)
}

// takeWaiting removes and returns all waiting jobs.
func (p *Pipeline) takeWaiting() []*Job {
	jobs := slices.Clone(p.waiting)
	p.take(len(jobs))
	p.setBusy(false)
	return jobs
}

func (p *Pipeline) setBusy(yes bool) {
	switch {
	case yes && !p.isBusy:
		p.node.busy++
	case !yes && p.isBusy:
		p.node.busy--
	}
	p.isBusy = yes
}

// endGroup takes back the jobs that the latest group has left.
func (p *Pipeline) endGroup(now time.Duration) {
	g := p.running
	p.running = nil
	left := slices.Concat(g.left...)
	for _, j := range left {
		if j.declared != nil {
			// All runs share one timeout, or a script that finds one further key in each run could go on for minutes.
			j.Spent = now - j.Arrived
		}
	}
	p.waiting = slices.Insert(p.waiting, 0, left...)
	if g.block != nil {
		p.learnFrom(now, g.block)
	}
}

// learnFrom chooses the size of the next block, and the keys that it avoids.
func (p *Pipeline) learnFrom(now time.Duration, b *block) {
	for _, n := range b.failedKeys {
		p.node.avoid(now, n)
	}
	switch {
	case b.readBytes > maxBlockBytes:
		p.limit = b.saved / max(2, b.readBytes/maxBlockBytes)
	case b.ran < len(b.members):
		p.limit = b.saved / 2
	default:
		p.limit = min(p.limit+p.limit/growthShare, maxSaved)
	}
	if p.limit < minSaved {
		// The jobs then run without a block, so a block that always fails cannot keep them from their own results.
		p.limit = minSaved
		p.blocked = groupsWithoutBlocks
	}
}

// nextBlock returns a block of the jobs at the front, or nil if they should run without one.
func (p *Pipeline) nextBlock(now time.Duration) *block {
	if !p.isBusy || p.blocked > 0 || p.node.busy > maxBusyPipelines {
		return nil
	}
	b := newBlock(p.waiting[0])
	isHot := func(n name) bool { return p.node.isHot(now, n, b.job.Connection) }
	for i, j := range p.waiting {
		beginsGroup := i == 0 || !sharesRequest(p.waiting[i-1], j)
		if beginsGroup && b.saved == p.limit || !b.add(j, isHot) {
			break
		}
		if beginsGroup {
			b.saved++
		}
	}
	if b.saved < minSaved || len(b.job.Others) == 0 {
		return nil
	}
	return b
}

// sharing returns the number of jobs at the front that can run together without a block.
func (p *Pipeline) sharing() int {
	first := p.waiting[0]
	for n := 1; n < len(p.waiting); n++ {
		j := p.waiting[n]
		isFurtherPart := j.PartOf == first.PartOf && n < maxParts
		if first.PartOf != nil && !isFurtherPart || first.PartOf == nil && !sharesRequest(first, j) {
			return n
		}
	}
	return len(p.waiting)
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
	case a.Database != b.Database, len(a.Others) != len(b.Others), a.NeedsAttempt() != b.NeedsAttempt():
		return false
	}
	return a.hasKey(b.Key) && !slices.ContainsFunc(b.Others, func(key []byte) bool { return !a.hasKey(key) })
}

func hasCommonKey(a, b *Job) bool {
	return a.Database == b.Database && (a.hasKey(b.Key) || slices.ContainsFunc(b.Others, a.hasKey))
}

func (j *Job) hasKey(key []byte) bool {
	return slices.Equal(j.Key, key) || exec.Contains(j.Others, key)
}
