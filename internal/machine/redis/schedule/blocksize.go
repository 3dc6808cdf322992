package schedule

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Without blocks, each group of a Pipeline takes a round trip. A block takes three or four, and two or three times as much work per key.
// It also makes others wait for its keys. So a pipeline forms blocks only of keys that nobody else seems to use, and only while they succeed.
// A block that only reads usually takes one round trip and less work, and holds no key.

const (
	// minSaved is the number of groups that a block must replace. For fewer, it is slower than they are.
	minSaved = 8
	// minSavedReads is the same for a block that only reads.
	minSavedReads = 3
	// maxSaved is the most groups that a block replaces.
	maxSaved = 256

	// growthShare is the part by which a pipeline's blocks grow after a success. After a failure, they shrink by half.
	growthShare = 4

	// groupsWithoutBlocks is the number of groups for which a pipeline forms no block after even its smallest one has failed.
	groupsWithoutBlocks = 64

	// maxBusyPipelines is the number of pipelines with a backlog up to which a node forms blocks. More of them keep the node busy
	// without blocks, whose further work would only slow them down. It also limits the keys that all blocks hold.
	maxBusyPipelines = 16

	// The blocks of a node that write share a window of groups. It grows while they are quick, and shrinks when one takes more than a
	// slowBlockShare of the timeout. Otherwise a slow cluster would have more work than it can finish in time.
	minWindow      = maxSaved / 2
	maxWindow      = maxBusyPipelines * maxSaved
	slowBlockShare = 8

	// hotFor is for how long blocks avoid a key that others have used, or that has failed. maxHotKeys limits these keys.
	hotFor     = 5 * time.Second
	maxHotKeys = 4096
)

// Pipelines has what the pipelines of a node share. Its user must not call their methods at the same time.
type Pipelines struct {
	scheduler *Scheduler
	userOf    func(database kvstore.Database, key string) (clientop.Connection, bool)
	hotUntil  map[name]time.Duration // Mono
	busy      int                    // the pipelines that had several waiting jobs when their latest group began
	window    int                    // the number of groups that all blocks with writes may replace together
}

// NewPipelines returns the Pipelines of a node. userOf returns the connection of the latest job in the KeyQueue of a key, if it has one.
func NewPipelines(s *Scheduler, userOf func(database kvstore.Database, key string) (clientop.Connection, bool)) *Pipelines {
	return &Pipelines{scheduler: s, userOf: userOf, hotUntil: map[name]time.Duration{}, window: minWindow}
}

// isHot reports whether a block of a connection must avoid a key.
func (ps *Pipelines) isHot(now time.Duration, n name, c clientop.Connection, onlyReads bool) bool {
	user, hasQueue := ps.userOf(n.database, n.key)
	k := ps.scheduler.keys[n]
	isShared := hasQueue && user != c || k != nil && k.latest != c
	if isShared && !onlyReads { // many readers meet by chance, and delay each other little
		ps.avoid(now, n)
	}
	return isShared || now < ps.hotUntil[n]
}

// avoid keeps a key out of blocks for a while.
func (ps *Pipelines) avoid(now time.Duration, n name) {
	if len(ps.hotUntil) >= maxHotKeys {
		clear(ps.hotUntil) // those that are still hot soon return
	}
	ps.hotUntil[n] = now + hotFor
}

// share returns the part of the window that one pipeline may use.
func (ps *Pipelines) share() int { return ps.window / max(1, ps.busy) }

// adaptWindow takes a block that has written, or tried to, and the time that it took.
func (ps *Pipelines) adaptWindow(b *block, took time.Duration) {
	switch slow := ps.scheduler.limits.Timeout / slowBlockShare; {
	case took > slow:
		ps.window = max(minWindow, ps.window/2)
	case took < slow/2 && b.saved >= ps.share(): // a smaller block does not show that the cluster can take more
		ps.window = min(maxWindow, ps.window+b.saved)
	}
}

// blockPlanner chooses the blocks of one Pipeline.
type blockPlanner struct {
	node    *Pipelines
	isBusy  bool // it counts in Pipelines.busy
	limit   int  // of the groups that the next block replaces
	blocked int  // the number of groups that must run before the next block
}

// noteBacklog notes how many jobs wait in the Pipeline.
func (p *blockPlanner) noteBacklog(jobs int) {
	isBusy := jobs > 1
	switch {
	case isBusy && !p.isBusy:
		p.node.busy++
	case !isBusy && p.isBusy:
		p.node.busy--
	}
	p.isBusy = isBusy
}

// learnFrom chooses the size of the next block, and the keys that it avoids.
func (p *blockPlanner) learnFrom(now time.Duration, b *block) {
	for _, n := range b.failedKeys {
		p.node.avoid(now, n)
	}
	if !b.job.ReadOnly {
		p.node.adaptWindow(b, now-b.job.Arrived)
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

// next returns a block of the first waiting jobs, or nil if the next group should run without one.
func (p *blockPlanner) next(now time.Duration, waiting []*Job) *block {
	p.noteBacklog(len(waiting))
	if p.blocked > 0 {
		p.blocked--
		return nil
	}
	if p.node.busy <= maxBusyPipelines {
		if b := p.collect(now, waiting, minSaved, min(p.limit, p.node.share())); b != nil {
			return b
		}
	}
	if p.node.scheduler.limits.AgreedFormat() < core.FormatManyKeys { // each key would be read twice
		return nil
	}
	reads := 0
	for reads < min(len(waiting), maxSaved) && waiting[reads].ReadOnly {
		reads++
	}
	return p.collect(now, waiting[:reads], minSavedReads, p.limit)
}

// collect returns a block of the first of some jobs that replaces at most limit groups, or nil if it would replace fewer than needed.
func (p *blockPlanner) collect(now time.Duration, jobs []*Job, needed, limit int) *block {
	if min(len(jobs), limit) < needed {
		return nil
	}
	b := newBlock(jobs[0])
	for i, j := range jobs {
		isHot := func(n name) bool { return p.node.isHot(now, n, b.job.Connection, b.job.ReadOnly && j.ReadOnly) }
		beginsGroup := i == 0 || !sharesRequest(jobs[i-1], j)
		if beginsGroup && b.saved == limit || !b.add(j, isHot) {
			break
		}
		if beginsGroup {
			b.saved++
		}
	}
	if b.saved < needed || len(b.job.Others) == 0 {
		return nil
	}
	return b
}
