package guarded

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/admission"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/peercall"
	"github.com/dynamo-kv/dynamo/internal/ring"
)

const (
	// repairKeys limits the keys of a page that is repaired, because their values are in memory together.
	repairKeys = 64

	// lagInterval is the shortest time between two reports that differ only in the number of keys. Each causes gossip.
	lagInterval = time.Second

	// comparePause is the pause after a page for which too few owners have answered.
	comparePause = time.Second
)

// catchUp gives an owner the writes that it has missed. One pass over the partitions counts the keys of which other owners
// have a newer value. If there are any, a second pass starts a round for each, and a third one counts again.
type catchUp struct {
	ticket
	page
	m     *Machine
	slot  admission.Slot
	at    position
	stage stage
	next  time.Duration // Mono, when the next page is due
	bytes int           // that this pass has read

	running int                    // rounds that have not ended
	counted int                    // keys in the present partition
	lacks   map[ring.Partition]int // the keys that were counted, and are not repaired yet
	resumed time.Duration          // core.Now.Resumed at the latest step

	lag, shown core.Lag
	shownAt    time.Duration // Mono
}

type stage uint8

const (
	counting stage = iota
	repairing
	checking
)

// restart begins to count. away says that this node may have missed writes of which it knows nothing yet.
func (c *catchUp) restart(now core.Now, away bool) {
	c.m.end(&c.ticket)
	c.m.pool.Release(now.Mono, &c.slot)
	c.lacks, c.lag = map[ring.Partition]int{}, core.Lag{Comparing: c.lag.Comparing || away}
	c.begin(counting, now.Mono)
}

// begin has a pass begin at a time.
func (c *catchUp) begin(s stage, at time.Duration) {
	c.at, c.stage, c.next, c.bytes, c.counted = position{partition: ring.Partition(c.m.config.Shard)}, s, at, 0, 0
}

// isOn reports whether this node compares its keys. While owners change, the new ones copy instead.
func (c *catchUp) isOn() bool {
	m := c.m
	return m.config.CompareInterval > 0 && m.view.Guard != nil && !m.view.Guard.IsChanging() && m.disk().Instance != 0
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
	if !c.isOn() || c.id != 0 || c.running > 0 {
		return core.Never
	}
	return max(c.next, c.m.pool.RetryAt(&c.slot))
}

// tick asks for the next page, or ends the pass.
func (c *catchUp) tick(now core.Now, out *core.Out) {
	m, g := c.m, c.m.view.Guard
	if now.Resumed != c.resumed {
		c.resumed = now.Resumed
		c.restart(now, true)
	}
	if !c.isOn() || c.id != 0 || c.running > 0 || now.Mono < c.next || !m.pool.MayStep(now.Mono, &c.slot) {
		return
	}
	for int(c.at.partition) < g.Partitions() && c.skips(c.at.partition) {
		c.at.partition += ring.Partition(m.config.Shards)
	}
	if int(c.at.partition) >= g.Partitions() {
		m.pool.Release(now.Mono, &c.slot)
		c.endPass(now)
		return
	}
	question := &core.Scan{Guard: g.Name, After: c.at.after}
	if c.stage == repairing {
		question.Limit.Keys = repairKeys
	}
	c.partition, question.ListOptions = c.at.partition, question.Bounded()
	c.reset(c.at.after)
	m.start(&c.ticket, c)
	m.wakeAt(&c.ticket, now.Mono+m.ask(now, &c.ticket, &c.poll, g.Live, question, core.MaxListBytes, 2, out))
	c.settle(now, out)
}

// skips reports whether the pass has nothing to do in a partition. With one or two owners, each has all decided values.
func (c *catchUp) skips(p ring.Partition) bool {
	group := c.m.view.Guard.Live[0]
	return !group.Owns(c.m.disk(), p) || group.Sources(p) == 1 || c.stage != counting && !c.hasLacked(p)
}

func (c *catchUp) hasLacked(p ring.Partition) bool {
	_, ok := c.lacks[p]
	return ok
}

// endPass begins the next pass. Those that find nothing read at most idleRate bytes a second.
func (c *catchUp) endPass(now core.Now) {
	c.lag.Comparing = false
	switch {
	case c.stage == counting && c.lag.Keys > 0:
		c.begin(repairing, now.Mono)
	case c.stage == repairing:
		c.begin(checking, now.Mono)
	default:
		c.begin(counting, now.Mono+max(c.m.config.CompareInterval, time.Duration(c.bytes/idleRate)*time.Second))
	}
}

func (c *catchUp) deliver(now core.Now, e *core.Envelope, out *core.Out) {
	c.take(e, out)
	c.settle(now, out)
}

func (c *catchUp) sendFailed(now core.Now, e *core.Envelope, out *core.Out) {
	c.note(e.To, unreachable)
	c.settle(now, out)
}

// settle goes on when the owners that have answered have all decided values between them.
func (c *catchUp) settle(now core.Now, out *core.Out) {
	switch group := c.guard.Live[0]; {
	case c.count(group, hasVoted) >= group.Sources(c.partition):
		c.compare(now, out)
	case !c.has(awaited):
		c.wake(now, out)
	}
}

// compare counts or repairs the keys of the page whose values this node lacks.
func (c *catchUp) compare(now core.Now, out *core.Out) {
	m, cost := c.m, admission.MessageCost
	m.end(&c.ticket)
	for _, s := range c.merged() {
		own, votes := m.load(s.Key, out)
		cost += len(s.Key.Data()) + len(own.state)
		if !votes || s.Ballot <= own.accepted || headOf(s.State).value.Version == headOf(own.state).value.Version {
			continue
		}
		if c.counted++; c.stage == repairing {
			c.running++
			m.propose(now, &proposal{Propose: &core.Propose{Key: s.Key}, deadline: now.Mono + peercall.AnswerTime, done: c.repaired}, out)
		}
	}
	m.pool.Charge(now.Mono, &c.slot, cost)
	if c.running == 0 {
		m.pool.Release(now.Mono, &c.slot)
	}
	c.bytes, c.at.after, c.states = c.bytes+cost, c.through, nil
	switch lacks, known := c.lacks[c.partition]; {
	case c.stage == repairing:
		c.setLacks(max(0, lacks-c.counted))
	case !c.through.IsZero():
		return
	case known && lacks == 0 && c.counted == 0:
		delete(c.lacks, c.partition)
	case known || c.counted > 0:
		c.setLacks(c.counted)
	}
	if c.counted = 0; c.through.IsZero() {
		c.at.partition += ring.Partition(m.config.Shards)
	}
}

// setLacks sets the number of keys that the present partition lacks.
func (c *catchUp) setLacks(n int) {
	c.lag.Keys += uint64(n - c.lacks[c.partition])
	c.lacks[c.partition] = n
}

// repaired is called at the end of a round.
func (c *catchUp) repaired(now core.Now, v *core.GuardedValue) {
	c.m.pool.Charge(now.Mono, &c.slot, admission.MessageCost+len(v.Data))
	if c.running--; c.running == 0 {
		c.m.pool.Release(now.Mono, &c.slot)
	}
}

// wake gives up the present page for now.
func (c *catchUp) wake(now core.Now, _ *core.Out) {
	c.m.end(&c.ticket)
	c.m.pool.Release(now.Mono, &c.slot)
	c.next, c.states = now.Mono+comparePause, nil
}

// isCutOff reports whether a node takes most of its peers for dead, which then write without it.
func isCutOff(v *core.View) bool {
	return 2*countFunc(v.Peers, func(p core.Peer) bool { return p.Status == core.Dead }) > len(v.Peers)
}
