package removal

import (
	"maps"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// overdueInterval is the shortest time between two looks at a partition whose rounds another owner leads. All owners look for
	// overdue keys, because the leader may be the member that is down.
	overdueInterval = time.Minute

	// overdueMargin is the time that a key may take beyond a search and two rounds, before it counts as overdue.
	overdueMargin = 5 * time.Minute
)

// delay says what the removal in a partition waits for.
type delay struct {
	blocker      id.Node       // does not answer, or refuses; only the leader knows it
	blockedSince time.Duration // Wall

	suspect     id.Node       // the latest member that has restarted, or has not confirmed a key
	suspectedAt time.Duration // Mono

	overdueSince time.Duration // see core.Removal
	overdueFor   id.Node
}

func (d *delay) blame(now core.Now, n id.Node) { d.suspect, d.suspectedAt = n, now.Mono }

// block notes that a member stops the rounds of a partition.
func (rm *Remover) block(now core.Now, p *partition, n id.Node) {
	p.delay.blame(now, n)
	if p.delay.blocker != n {
		p.delay.blocker, p.delay.blockedSince = n, now.Wall
		rm.summarize()
	}
}

// unblock notes that all participants have answered, or that the partition has no work.
func (rm *Remover) unblock(p *partition) {
	if p.delay.blocker != "" {
		p.delay.blocker, p.delay.blockedSince = "", 0
		rm.summarize()
	}
}

// noteRestarts blames the holders whose starts differ from earlier ones, or this node if it has just started. A member that has
// restarted or left is no blocker until it was asked again.
func (rm *Remover) noteRestarts(now core.Now, before map[id.Node]uint64) {
	restarted := slices.DeleteFunc(slices.Sorted(maps.Keys(before)), func(n id.Node) bool { return before[n] == rm.starts[n] })
	if before == nil {
		restarted = []id.Node{rm.config.Self}
	}
	for _, n := range restarted {
		for _, p := range rm.partitions {
			if p.delay.blocker == n {
				p.delay.blocker, p.delay.blockedSince = "", 0
			}
			if rm.view.IsHolder(n, p.number) {
				p.delay.blame(now, n)
			}
		}
	}
}

// usualDelay returns the time in which a healthy cluster removes an expired key.
func (rm *Remover) usualDelay() time.Duration { return rm.config.Interval + 2*rm.gap() + overdueMargin }

// checkOverdue looks for the oldest key of a partition that a healthy cluster would have removed.
func (rm *Remover) checkOverdue(now core.Now, p *partition, out *core.Out) {
	if !rm.view.Clock.MayDestroyAt(now) {
		return
	}
	usual := rm.usualDelay()
	since := min(
		rm.overdueSince(now, p.number, kvstore.DueExpired, usual, out),
		rm.overdueSince(now, p.number, kvstore.DueDeleted, usual+rm.config.TTL-rm.gap(), out),
	)
	before := p.delay
	p.delay.overdueSince, p.delay.overdueFor = 0, ""
	if since < now.Wall {
		p.delay.overdueSince, p.delay.overdueFor = since, rm.causeOfDelay(now, p)
	}
	if p.delay != before {
		rm.summarize()
	}
}

// overdueSince returns the wall time at which the first key of a kind in the due index is overdue, or core.Never if no key is so old.
func (rm *Remover) overdueSince(now core.Now, p ring.Partition, kind kvstore.DueKind, usual time.Duration, out *core.Out) time.Duration {
	s := spanOf(p, kind, 0, int64(now.Wall-usual))
	entries, _ := rm.local.DueEntries(s.from, s.to, kvstore.Limit{Keys: 1, Bytes: scanBytes}, out)
	rm.budget.charge(now.Mono, admission.ItemCost)
	if len(entries) == 0 {
		return core.Never
	}
	set, current := rm.local.DueSet(entries[0], out)
	if !current {
		return core.Never
	}
	_, _, at, _, _ := kvstore.ParseDueKey(entries[0])
	for i := range set.Versions {
		at = max(at, set.Versions[i].Timestamp) // a client can write an expiry that has long passed
	}
	return min(time.Duration(at), now.Wall) + usual
}

// causeOfDelay returns the member that a partition waits for, as far as this node knows.
func (rm *Remover) causeOfDelay(now core.Now, p *partition) id.Node {
	if rm.layout == nil || p.delay.blocker != "" {
		return p.delay.blocker
	}
	for i := range rm.view.Peers {
		if n := rm.view.Peers[i].ID; rm.sender.IsDown(n) && rm.view.IsHolder(n, p.number) {
			return n
		}
	}
	if _, member := rm.starts[p.delay.suspect]; member && now.Mono-p.delay.suspectedAt < 2*rm.gap()+rm.config.Interval {
		return p.delay.suspect
	}
	return ""
}

// summarize finds the oldest blocker and the oldest overdue key of all partitions.
func (rm *Remover) summarize() {
	sum := rm.progress
	sum.Blocker, sum.BlockedSince, sum.OverdueSince, sum.OverdueFor = "", 0, 0, ""
	for _, p := range rm.partitions {
		d := &p.delay
		sum = sum.Plus(core.Removal{Blocker: d.blocker, BlockedSince: d.blockedSince, OverdueSince: d.overdueSince, OverdueFor: d.overdueFor})
	}
	rm.progress = sum
}
