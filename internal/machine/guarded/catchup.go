package guarded

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// repairKeys limits the keys of a page that is repaired, because their values are in memory together.
	repairKeys = 64

	// lagInterval is the shortest time between two reports that differ only in the number of keys. Each causes gossip.
	lagInterval = time.Second

	// comparePause is the pause after a page for which too few owners have answered.
	comparePause = time.Second

	// treePause is how often catch-up looks whether a hash tree is ready.
	treePause = 100 * time.Millisecond

	// compareTries gives owners as long for a page as for a question that was repeated so often. No client waits for it.
	compareTries = 2

	// pageTries is how often catch-up asks for a page, before it postpones the partition.
	pageTries = 3
)

// catchUp gives an owner the writes that it has missed. One pass over the partitions counts the keys of which other owners
// have a newer value. If there are any, a second pass starts a round for each, and a third one counts again. Each pass reads
// only where the hash trees differ. These passes are a cycle. A partition whose owners do not answer is postponed to a cycle
// of its own, so that it does not hold up the others.
type catchUp struct {
	pager
	at    position
	left  differences // in that partition; empty before its first page
	stage stage
	bytes int // that this pass has read

	fails     int                     // of the present page
	postponed map[ring.Partition]bool // in this cycle
	only      map[ring.Partition]bool // the partitions of this cycle; nil: all
	cycleAt   time.Duration           // Mono, when the next cycle for all partitions is due

	// verifies is the tenure.lost that the comparison of the present partition has found harmless so far, or 0.
	verifies core.Ballot
	// plansVerification says that the partitions with lost promises get a cycle of their own, instead of waiting for the next one.
	plansVerification bool

	running int                    // rounds that have not ended
	counted int                    // keys in the present partition
	lacks   map[ring.Partition]int // the keys that were counted, and are not repaired yet
	resumed time.Duration          // core.Now.Resumed at the latest step

	lag, shown core.Lag
	shownAt    time.Duration // Mono

	// wasAway is like lag.Comparing, but lasts until the missed keys were repaired once. Under load, lag.Keys may never be 0.
	wasAway bool
	// caughtUp has the partitions in which that is done, while wasAway is set.
	caughtUp map[ring.Partition]bool
}

type stage uint8

const (
	counting stage = iota
	repairing
	checking
)

// restart begins to count. away says that this node may have missed writes of which it knows nothing yet.
func (c *catchUp) restart(now core.Now, away bool) {
	if away {
		c.wasAway, c.caughtUp = true, map[ring.Partition]bool{}
	}
	c.lacks, c.lag = map[ring.Partition]int{}, core.Lag{Comparing: c.lag.Comparing || away}
	c.plansVerification = true
	c.planCycle(now, nil, 0)
}

// planCycle plans a cycle for some partitions, or for all if only is nil.
func (c *catchUp) planCycle(now core.Now, only map[ring.Partition]bool, delay time.Duration) {
	c.only, c.postponed = only, map[ring.Partition]bool{}
	c.planPass(now, counting, delay)
}

// planPass plans a pass that starts at the first partition after a delay.
func (c *catchUp) planPass(now core.Now, s stage, delay time.Duration) {
	c.pause(now, delay)
	c.stage, c.bytes = s, 0
	c.moveTo(ring.Partition(c.m.config.Shard))
}

// moveTo lets the pass go on at the beginning of a partition.
func (c *catchUp) moveTo(p ring.Partition) {
	c.at, c.left, c.counted, c.fails = position{partition: p}, differences{}, 0, 0
}

func (c *catchUp) nextPartition() { c.moveTo(c.at.partition + ring.Partition(c.m.config.Shards)) }

// findPartition moves on to the next partition that the pass can compare, and reports whether there is one.
func (c *catchUp) findPartition() bool {
	for ; int(c.at.partition) < c.m.view.Guard.Partitions(); c.nextPartition() {
		switch p := c.at.partition; {
		case c.skips(p):
		case c.fails >= pageTries || !c.m.reachesSources(p):
			c.postponed[p] = true
		default:
			return true
		}
	}
	return false
}

// reachesSources reports whether enough owners of a partition may answer that they have all decided values between them.
func (m *Machine) reachesSources(p ring.Partition) bool {
	return m.reachedOwners(p) >= m.view.Guard.Live[0].Sources(p)
}

// isIdle reports whether the next page must wait for something else than time. While owners change, the new ones copy instead.
func (c *catchUp) isIdle() bool {
	return c.m.config.CompareInterval == 0 || !c.m.hasStableVote() || c.running > 0
}

// report returns what this node lacks.
func (c *catchUp) report(now core.Now) core.Lag {
	if c.m.config.CompareInterval == 0 || c.m.view.Guard == nil {
		return core.Lag{}
	}
	if (c.lag.Keys == 0) != (c.shown.Keys == 0) || c.lag.Comparing != c.shown.Comparing || now.Mono >= c.shownAt+lagInterval {
		c.shown, c.shownAt = c.lag, now.Mono
	}
	return c.shown
}

// nextStep returns when tick is due.
func (c *catchUp) nextStep() time.Duration {
	if c.isIdle() {
		return core.Never
	}
	return c.dueAt()
}

// tick asks for the next page, or ends the pass.
func (c *catchUp) tick(now core.Now, out *core.Out) {
	m, g := c.m, c.m.view.Guard
	if now.Resumed != c.resumed {
		c.resumed = now.Resumed
		c.restart(now, true)
	}
	if c.isIdle() || !c.mayAsk(now) {
		return
	}
	if !c.findPartition() {
		c.endPass(now)
		return
	}
	if m.awaitsTree(c.at.partition) {
		c.pause(now, treePause)
		return
	}
	c.partition = c.at.partition
	if c.left.isEmpty() {
		c.beginVerification(now, out)
	}
	c.reset(c.at.after)
	m.start(c)
	m.wakeAt(&c.ticket, now.Mono+m.ask(now, &c.ticket, &c.poll, g.Live, c.question(), clientop.MaxListBytes, compareTries, out))
	c.settle(now, out)
}

// question returns the question for the next page.
func (c *catchUp) question() *core.Scan {
	q := &core.Scan{Guard: c.m.view.Guard.Name, After: c.at.after}
	if c.stage == repairing {
		q.Limit.Keys = repairKeys
	}
	q.ListOptions = q.Bounded()
	if c.left.isEmpty() {
		c.left = differences{toDivide: wholePartition()}
	}
	spans, parts := c.left.next()
	q.Spans, q.Parts = spans, uint8(parts)
	return q
}

// skips reports whether the pass has nothing to do in a partition. With one or two owners, each has all decided values.
func (c *catchUp) skips(p ring.Partition) bool {
	group := c.m.view.Guard.Live[0]
	if c.postponed[p] || c.only != nil && !c.only[p] {
		return true
	}
	return !group.Owns(c.m.disk(), p) || group.Sources(p) == 1 || c.stage != counting && !c.hasLacked(p)
}

func (c *catchUp) hasLacked(p ring.Partition) bool {
	_, ok := c.lacks[p]
	return ok
}

// endPass plans the next pass.
func (c *catchUp) endPass(now core.Now) {
	if invariant.Checking() {
		sum := 0
		for _, n := range c.lacks {
			sum += n
		}
		invariant.Check(c.lag.Keys == uint64(sum), "the lag of a shard is the sum of the keys that its partitions lack")
	}
	c.lag.Comparing = c.lag.Comparing && len(c.postponed) > 0
	switch {
	case c.stage == counting && c.lag.Keys > 0:
		c.planPass(now, repairing, 0)
	case c.stage == repairing:
		c.planPass(now, checking, 0)
	default:
		c.endCycle(now)
	}
}

// endCycle plans the next cycle.
func (c *catchUp) endCycle(now core.Now) {
	if c.only == nil {
		c.cycleAt = now.Mono + max(c.m.config.CompareInterval, c.m.idlePause(c.bytes))
	}
	if len(c.postponed) == 0 {
		c.wasAway, c.caughtUp = false, nil
	}
	if len(c.postponed) > 0 && now.Mono+comparePause < c.cycleAt {
		c.planCycle(now, c.postponed, comparePause)
	} else if !c.planVerification(now) {
		c.planCycle(now, nil, max(0, c.cycleAt-now.Mono))
	}
}

// planVerification plans a cycle for the partitions with lost promises, once after each restart. It reports whether it did.
func (c *catchUp) planVerification(now core.Now) bool {
	m := c.m
	if !c.plansVerification || m.lostAcceptedUntil >= c.cycleAt {
		return false
	}
	c.plansVerification = false
	lost := map[ring.Partition]bool{}
	for p, t := range m.records.tenures {
		if t.lost != 0 {
			lost[p] = true
		}
	}
	if len(lost) > 0 {
		c.planCycle(now, lost, max(0, m.lostAcceptedUntil-now.Mono))
	}
	return len(lost) > 0
}

// beginVerification lets the comparison of the present partition look for the failed writes of lost promises.
func (c *catchUp) beginVerification(now core.Now, out *core.Out) {
	c.verifies = 0
	if now.Mono < c.m.lostAcceptedUntil {
		// A peer could accept such a write after its answer.
		return
	}
	if t, votes := c.m.tenure(c.partition, out); votes && c.stage != repairing {
		c.verifies = t.lost
	}
}

// endVerification lets reads trust this node's records again, if no owner has had a failed write in the present partition.
func (c *catchUp) endVerification() {
	tenures := c.m.records.tenures
	if t := tenures[c.partition]; c.verifies != 0 && t.lost == c.verifies {
		t.lost = 0
		tenures[c.partition] = t
	}
}

// settle goes on when enough owners have answered. A verification waits for all.
func (c *catchUp) settle(now core.Now, out *core.Out) {
	if c.hasSources() && c.verifies == 0 || !c.has(awaited) {
		c.wake(now, out)
	}
}

// hasSources reports whether the owners that have answered have all decided values between them.
func (c *catchUp) hasSources() bool {
	group := c.guard.Live[0]
	return c.count(group, hasVoted) >= group.Sources(c.partition)
}

// compare handles a page, and moves on to the next one.
func (c *catchUp) compare(now core.Now, out *core.Out) {
	m := c.m
	m.end(&c.ticket)
	if !c.all(hasVoted) { // a failed write may be at one owner alone
		c.verifies = 0
	}
	keys, cost := c.missed(out)
	if spans, parts := c.left.next(); parts != 0 {
		cells, depth := m.sums(c.partition, spans, parts)
		c.left.divide(treeSums{cells, depth}, c.sums)
		cost += len(cells) * merkle.CellBytes
	} else if c.through.IsZero() {
		c.left.finishReading()
	}
	if c.stage == repairing {
		c.repair(now, keys, out)
	} else {
		c.countKeys(len(keys))
	}
	m.pool.Charge(now.Mono, &c.slot, cost)
	if c.running == 0 {
		m.pool.Release(now.Mono, &c.slot)
	}
	c.bytes, c.at.after, c.states, c.fails = c.bytes+cost, c.through, nil, 0
	if c.left.isEmpty() {
		c.endVerification()
		c.nextPartition()
	}
}

// missed returns the keys of the page of which another owner has a newer value, and the bytes that were read to find them.
func (c *catchUp) missed(out *core.Out) (keys []kvstore.GuardedKey, cost int) {
	cost = admission.MessageCost
	for _, s := range c.merged() {
		own, votes := c.m.load(s.Key, out)
		cost += len(s.Key.Data()) + len(own.State)
		newer := keystate.HeadOf(s.State).Value.Version
		if c.stage == repairing && newer != 0 && c.m.space.IsFull() {
			continue // the round would use the reserve for its promise, and fail
		}
		if votes && s.Ballot > own.Accepted && newer != keystate.HeadOf(own.State).Value.Version {
			keys = append(keys, s.Key)
			if s.Ballot <= c.verifies { // it may be a failed write, which a repair must settle first
				c.verifies = 0
			}
		}
	}
	return keys, cost
}

// repair starts a round for each key.
func (c *catchUp) repair(now core.Now, keys []kvstore.GuardedKey, out *core.Out) {
	for _, key := range keys {
		c.running++
		c.m.propose(now, &proposal{Propose: &core.Propose{Key: key}, deadline: now.Mono + peercall.AnswerTime, done: c.repaired}, out)
	}
	c.setLacks(max(0, c.lacks[c.partition]-len(keys)))
}

// countKeys counts the missed keys of a page. After the last page, the sum replaces the partition's earlier number.
func (c *catchUp) countKeys(n int) {
	if c.counted += n; !c.left.isEmpty() {
		return
	}
	if c.counted == 0 && c.lacks[c.partition] == 0 {
		delete(c.lacks, c.partition)
	} else {
		c.setLacks(c.counted)
	}
	if c.wasAway && (c.counted == 0 || c.stage == checking) {
		c.caughtUp[c.partition] = true
		c.m.cacheIndex.changed = true
	}
	c.counted = 0
}

// setLacks sets the number of keys that the present partition lacks.
func (c *catchUp) setLacks(n int) {
	c.lag.Keys += uint64(n - c.lacks[c.partition])
	c.lacks[c.partition] = n
}

// repaired is called at the end of a round.
func (c *catchUp) repaired(now core.Now, v *clientop.GuardedValue) {
	invariant.Check(c.running > 0, "each repair ends once")
	c.m.pool.ChargeRemote(now.Mono, &c.slot, admission.MessageCost+len(v.Data))
	if c.running--; c.running == 0 {
		c.m.pool.Release(now.Mono, &c.slot)
	}
}

// wake compares the present page if enough owners have answered, and otherwise gives it up for now.
func (c *catchUp) wake(now core.Now, out *core.Out) {
	if c.hasSources() {
		c.compare(now, out)
		return
	}
	c.fails++
	c.pause(now, comparePause)
}

// isCutOff reports whether a node takes most of its peers for dead, which then write without it.
func isCutOff(v *core.View) bool {
	return 2*countFunc(v.Peers, func(p core.Peer) bool { return p.Status == core.Dead }) > len(v.Peers)
}
