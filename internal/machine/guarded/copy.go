package guarded

import (
	"math"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// copyPageBytes is the size of a page for which the old owners have time: that of the largest state with a small value. They announce
// a larger one.
const copyPageBytes = 4 << 20

// copier copies the partitions that this node gains by the present guard, one page at a time. A partition whose sources do
// not answer goes to the end of the line.
type copier struct {
	pager
	left    []copyPosition // of the partitions that are not copied yet
	fails   int            // in a row
	durable uint64         // the batch that has the latest copy, until it is durable; then 0
	target  core.GuardedReport
}

// position is a partition with the last key that was handled in it.
type position struct {
	partition ring.Partition
	after     kvstore.GuardedKey
}

// copyPosition is how far a partition is copied.
type copyPosition struct {
	position
	sealed core.Ballot // each page so far has had a source with at least this seal
}

// restart begins to copy for another guard or disk.
func (c *copier) restart(now core.Now, out *core.Out) {
	m := c.m
	g := m.view.Guard
	c.pause(now, 0)
	c.left = nil
	c.fails = 0
	c.target = core.GuardedReport{}
	if !g.IsChanging() || m.disk().Instance == 0 {
		return
	}
	for p := ring.Partition(m.config.Shard); int(p) < g.Partitions(); p += ring.Partition(m.config.Shards) {
		// If N shrinks, the owners that stay copy too. Only owners that leave may have voted for the latest value,
		// and it would be lost with them.
		if !g.Copies(m.disk(), p) {
			continue
		}
		t, votes := m.tenure(p, out)
		if !votes {
			c.left = nil
			return
		}
		if t.Copied != g.Name.Digest {
			c.left = append(c.left, copyPosition{partition: p})
		}
	}
	c.target = core.GuardedReport{Copied: g.Name.Digest, Disk: m.disk().Instance}
	c.durable = m.records.pending()
}

// report says for which guard and disk all copies are durable.
func (c *copier) report() core.GuardedReport {
	if len(c.left) > 0 || c.durable != 0 {
		return core.GuardedReport{}
	}
	return c.target
}

// nextStep returns when tick is due.
func (c *copier) nextStep() time.Duration {
	if c.isIdle() {
		return core.Never
	}
	return c.dueAt()
}

// isIdle reports whether the copier has nothing to copy, or waits for the disk.
func (c *copier) isIdle() bool { return len(c.left) == 0 || c.durable != 0 }

// tick asks for the next page.
func (c *copier) tick(now core.Now, out *core.Out) {
	m := c.m
	if c.isIdle() || !c.mayAsk(now) {
		return
	}
	c.partition = c.left[0].partition
	c.reset(c.left[0].after)
	g := m.view.Guard
	question := &core.Scan{Guard: g.Name, After: c.after, ListOptions: clientop.ListOptions{Data: true}.Bounded()}
	m.start(c)
	m.wakeAt(&c.ticket, now.Mono+m.ask(now, &c.ticket, &c.poll, c.sourceGroups(), question, copyPageBytes, c.fails, out))
	c.settle(now, out)
}

// sourceGroups returns the groups whose owners are asked for the present page.
func (c *copier) sourceGroups() []*decision.Group {
	g := c.m.view.Guard
	if g.Forced && !c.m.hasSources(c.partition) {
		// The disks may have been lost during a change of the owners. A next owner can then have the last copy of a value.
		return g.Live
	}
	return g.Live[:1]
}

// settle stores the page when enough old owners have answered.
func (c *copier) settle(now core.Now, out *core.Out) {
	switch own := c.find(c.m.config.Self); {
	case own != nil && own.answer == awaited: // an owner that stays must check its own states too; see mayBeOutbid
	case c.hasEnoughAnswers():
		c.store(now, out)
	case !c.has(awaited):
		c.wake(now, out)
	}
}

// hasEnoughAnswers reports whether the page has each decided value that can still be found.
func (c *copier) hasEnoughAnswers() bool {
	// A value was decided by M of the N old owners, so any N-M+1 include one that has it. Fewer could all have
	// missed it, and the next owners would lose it. Removed owners still count towards N.
	old := c.guard.Live[0]
	needed := old.Sources(c.partition)
	if c.count(old, hasVoted) >= needed {
		return true
	}

	// After an operator has accepted a loss, it is enough that all old owners have answered which are still members.
	memberIsSilent := slices.ContainsFunc(c.voters, func(v voter) bool { return !hasVoted(&v) && c.m.isMember(v.node) })
	return c.guard.Forced && !memberIsSilent
}

// hasSources reports whether enough old owners of a partition may still have their disks.
func (m *Machine) hasSources(p ring.Partition) bool {
	old := m.view.Guard.Live[0]
	return countFunc(old.Owners(p), func(d decision.Disk) bool { return m.hasDisk(d) }) >= old.Sources(p)
}

// isRefill reports whether an earlier disk of this node was an owner of the partition that is being copied.
func (c *copier) isRefill() bool {
	own := c.m.disk()
	return slices.ContainsFunc(c.guard.Live[0].Owners(c.partition), func(d decision.Disk) bool { return d.Node == own.Node && d != own })
}

// store stores the states of the page that are newer than this node's, whatever it has promised.
func (c *copier) store(now core.Now, out *core.Out) {
	invariant.Check(c.guard.Name == c.m.view.Guard.Name && c.partition == c.left[0].partition, "a page belongs to the present guard and partition")
	invariant.Require(c.through.IsZero() || c.through.Compare(c.left[0].after) > 0, "the cursor of a copy never moves back")
	old := c.guard.Live[0]
	invariant.Require(c.guard.Forced || c.count(old, hasVoted) >= old.Sources(c.partition), "a page is copied from N-M+1 old owners, unless an operator has accepted a loss")
	m := c.m
	bytes := admission.MessageCost
	if c.repairOwnVoidStates(now, out) {
		c.wake(now, out)
		return
	}
	c.dropVoidStates()
	states := c.merged()
	c.inheritPromises(states, out)
	for _, s := range states {
		v, votes := m.load(s.Key, out)
		unconfirmed := c.mayBeOutbid(s)
		isStored := s.Ballot == v.Accepted

		// This node's promise is no reason to refuse a copy. The round that has asked for it may never finish, and
		// a majority of the next owners could then lack a decided value.
		isNeeded := s.Ballot > v.Accepted || isStored && unconfirmed
		if votes && (!isNeeded || isVoid(s.Ballot, v.Accepted, v.tenure.Sealed)) {
			continue
		}
		fullDiskStores := func() bool { return isStored || c.isRefill() && m.space.CanRefill(recordBytes(s.Key)+len(s.State)) }
		if !votes || !m.reserve(s.Key, len(s.State), fullDiskStores) {
			c.wake(now, out)
			return
		}
		if unconfirmed {
			// A majority of the next owners may have this state, although no round has decided it. With a higher
			// promise, a read does not count this record, and takes a whole round.
			v.Promised = max(v.Promised, min(s.Ballot+1, math.MaxInt64))
		}
		m.store(now, &v.Record, &s, out)
		m.counters.Copied++
		bytes += len(s.Key.Data()) + len(s.State)
	}
	m.end(&c.ticket)
	m.pool.Charge(now.Mono, &c.slot, bytes)
	c.noteSeal()
	c.left[0].after = c.through
	c.fails = 0
	c.states = nil
	if t, votes := m.tenure(c.partition, out); votes && c.through.IsZero() {
		t.Copied = c.guard.Name.Digest
		t.Sealed = max(t.Sealed, c.left[0].sealed)
		m.records.putTenure(c.partition, t, out)
		c.left = c.left[1:]
	}
	if bytes > admission.MessageCost || len(c.left) == 0 { // empty partitions do not wait for the disk one by one
		c.durable = m.records.pending()
	}
	if c.durable != 0 || len(c.left) == 0 {
		m.pool.Release(now.Mono, &c.slot)
	}
}

// inheritPromises notes if the old owners have promises that the copies of the page's states will not show.
func (c *copier) inheritPromises(states []core.AcceptedState, out *core.Out) {
	m := c.m
	onlyPromised := slices.ContainsFunc(states, func(s core.AcceptedState) bool { return s.Ballot == 0 })
	if !onlyPromised && !c.hasLostPromise() {
		return
	}
	// An old owner that has not answered may have a write that has failed. If it stays an owner, a read of the next owners could
	// overlook the write first, and find it later. The ceiling keeps this knowledge over a restart.
	if t, votes := m.tenure(c.partition, out); votes && t.lost < m.firstBallot() {
		t.Ceiling, t.lost = max(t.Ceiling, m.firstBallot()), m.firstBallot()
		m.records.putTenure(c.partition, t, out)
	}
}

// mayBeOutbid reports whether an old owner that has not answered may have accepted a higher ballot, whose round has missed a state.
func (c *copier) mayBeOutbid(s core.AcceptedState) bool {
	// The copy of such a state must not count as a vote. If A alone has accepted a delete, and C alone has kept the
	// value with a higher ballot, a read of A and the new owner would show the delete, and a read with C the value.
	old := c.guard.Live[0]
	confirmations := c.count(old, func(v *voter) bool { return c.confirms(v, s) })
	return s.Ballot != 0 && confirmations < old.Sources(c.partition)
}

// wake gives up the present page for now.
func (c *copier) wake(now core.Now, _ *core.Out) {
	c.pause(now, min(notReadyPause<<min(c.fails, 8), time.Second))
	c.left = append(c.left[1:], c.left[0])
	c.fails++
}
