package handoff

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// plan lists the partitions that this shard must copy: those that it gains in a layout change, and those for which
// it answers reads without being filled. A pull goes on if the new layouts do not concern it.
func (q *puller) plan(now core.Now, out *core.Out) {
	before := make(map[ring.Partition]*pull)
	for _, p := range slices.Concat(q.pulls, q.blocked) {
		before[p.partition] = p
	}
	started := q.started()
	q.pulls, q.blocked, q.planned, q.limit = nil, nil, 0, q.mostPulls()
	for _, p := range q.shardPartitions() {
		switch wanted, old := q.wantedPull(p, out), before[p]; {
		case wanted == nil:
		case old == nil || old.from.Name() != wanted.from.Name() || old.gain != wanted.gain:
			wanted.resume()
			q.pulls = append(q.pulls, wanted)
		case slices.Contains(started, old): // only the first pulls may have a chunk or a slot
			q.pulls = slices.Insert(q.pulls, 0, old)
		default:
			q.pulls = append(q.pulls, old)
		}
	}
	for _, p := range started {
		if !slices.Contains(q.started(), p) {
			q.caller.Dropped(&p.call, out)
			p.releaseSlot(now)
		}
	}
	for _, p := range q.pulls[len(q.started()):] {
		invariant.Check(p.slot == nil && p.state != requested, "only the first pulls have a slot or a requested chunk")
	}
}

// wantedPull decides whether a partition is filled, and returns the pull that it needs, or nil.
func (q *puller) wantedPull(p ring.Partition, out *core.Out) *pull {
	from := q.view.ReadLayout()
	newest := q.view.Layouts.Newest()
	stored := q.progress[p]
	owns := from.Owns(q.config.Self, p)

	// A new owner copies the partition before reads move to it. Otherwise it could form a read quorum with an owner
	// that has missed an acknowledged write.
	nextOwner := q.view.Layouts.Phase == core.PhaseCopy && newest.Owns(q.config.Self, p)
	gains := nextOwner && (!owns || q.mustCatchUp(from, newest))

	outdated := gains && !owns && stored.Gain != newest.Name() // the record is from an earlier time as owner
	needless := !gains && (!q.view.MustCopyPartitions() || !q.Owns(p))
	if outdated || needless {
		q.removeProgress(p, out)
		stored = progress{}
	}
	filled := stored.Filled || !q.view.MustCopyPartitions()
	q.local.SetFilled(p, filled)
	wanted := &pull{shard: q.shard, puller: q, partition: p, from: from, refill: owns && !filled}
	if gains {
		wanted.gain = newest.Name()
		q.planned++
	}
	copied := stored.Gain == wanted.gain && stored.Filled && len(stored.Cursors) == 0
	if gains && !copied || wanted.refill {
		return wanted
	}
	return nil
}

// mustCatchUp reports whether owners that stay must copy their partitions too.
func (q *puller) mustCatchUp(old, next *ring.Layout) bool {
	n := old.OwnerCount()
	r := next.ReadQuorum(q.config.R)

	// A read by the next layout could ask only owners that have missed a write by the old one (scenario read-gap-stay).
	// If N and R stay the same, reads could already miss such a write.
	changed := n != next.OwnerCount() || r != old.ReadQuorum(q.config.R)
	readsMayMiss := changed && r+old.WriteQuorum(q.config.W) <= n

	// A new disk will copy from fewer owners, which may all have missed an acknowledged write (scenario shrink-then-refill).
	fewerSources := next.Overlap(q.config.W) < old.Overlap(q.config.W)
	return readsMayMiss || fewerSources
}

// review goes on after a change of the view: members may have died or returned, become filled, or been removed.
func (q *puller) review(now core.Now, before *core.View, out *core.Out) {
	isUseless := func(p *pull, s *source) bool { return q.isRemoved(s.node) || s.kind != replicaOfOwner && !p.needs(s) }
	for _, p := range q.started() {
		if p.state == requested && isUseless(p, &p.sources[0]) {
			q.caller.Dropped(&p.call, out)
			p.state, p.due = waiting, now.Mono
		}
	}
	q.blocked = slices.DeleteFunc(q.blocked, func(p *pull) bool {
		p.askFilledAgain(before)
		goesOn := p.advance() || p.nextSource() >= 0
		if goesOn {
			q.pulls, q.changed = append(q.pulls, p), true
		}
		return goesOn
	})
	q.endPulls(now, out)
}

// block lets a pull wait for the next view, because it is held or none of the nodes that it needs can be reached.
func (q *puller) block(now core.Now, p *pull) {
	invariant.Check(p.state == waiting && !p.call.Pending(), "a blocked pull waits for no chunk")
	p.releaseSlot(now)
	q.pulls = slices.DeleteFunc(q.pulls, func(o *pull) bool { return o == p })
	q.blocked, q.changed = append(q.blocked, p), true
}

// endPulls removes the pulls that are complete, and stores that their partitions are filled. When the layout change
// waits for no pull any more, this node has copied the newest layout.
func (q *puller) endPulls(now core.Now, out *core.Out) {
	q.pulls = slices.DeleteFunc(q.pulls, func(p *pull) bool {
		// A pull that has a chunk under way goes on when the chunk is durable.
		if p.state != waiting || !p.advance() {
			return false
		}
		p.releaseSlot(now)
		p.saveFilled(out)
		if p.refill {
			q.fill.filled++
		}
		if !p.hasEnoughFilled() {
			q.fill.incomplete++
		}
		q.changed = true
		return true
	})
	if q.countGains() == 0 {
		q.synced = q.view.Layouts.Newest().Name()
	}
}

// countGains returns how many pulls the layout change still waits for.
func (q *puller) countGains() int {
	return countFunc(slices.Concat(q.pulls, q.blocked), func(p *pull) bool { return !p.gain.IsZero() })
}
