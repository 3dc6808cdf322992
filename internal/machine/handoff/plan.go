package handoff

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// planPulls lists the partitions that this shard must copy: those that it gains in a layout change, and those for which
// it answers reads without being filled. A pull goes on if the new layouts do not concern it.
func (h *Handoff) planPulls(now core.Now, out *core.Out) {
	before := make(map[ring.Partition]*pull)
	for _, p := range slices.Concat(h.pulls, h.blocked) {
		before[p.partition] = p
	}
	started := h.startedPulls()
	h.pulls, h.blocked, h.plannedPulls, h.pullLimit = nil, nil, 0, h.mostPulls()
	for p := ring.Partition(h.config.Shard); int(p) < h.view.ReadLayout().Partitions(); p += ring.Partition(h.config.Shards) {
		switch wanted, old := h.wantedPull(p, out), before[p]; {
		case wanted == nil:
		case old == nil || old.from.Name() != wanted.from.Name() || old.gain != wanted.gain:
			h.resume(wanted)
			h.pulls = append(h.pulls, wanted)
		case slices.Contains(started, old): // only the first pulls may have a chunk or a slot
			h.pulls = slices.Insert(h.pulls, 0, old)
		default:
			h.pulls = append(h.pulls, old)
		}
	}
	for _, p := range started {
		if !slices.Contains(h.startedPulls(), p) {
			h.caller.Dropped(&p.call, out)
			h.releaseSlot(now, p)
		}
	}
	for _, p := range h.pulls[len(h.startedPulls()):] {
		invariant.Check(p.slot == nil && p.state != requested, "only the first pulls have a slot or a requested chunk")
	}
}

// wantedPull decides whether a partition is filled, and returns the pull that it needs, or nil.
func (h *Handoff) wantedPull(p ring.Partition, out *core.Out) *pull {
	from, newest, stored := h.view.ReadLayout(), h.view.Layouts.Newest(), h.progress[p]
	owns := from.Owns(h.config.Self, p)
	gains := h.view.Layouts.Phase == core.PhaseCopy && newest.Owns(h.config.Self, p) &&
		(!owns || h.mustCatchUp(from, newest)) && !bug.On(bug.GrowWithoutCopy)
	// A record from an earlier time as owner says nothing about what this node has now.
	if gains && !owns && stored.Gain != newest.Name() || !gains && (!h.view.Joined || !h.Owns(p)) {
		h.removeProgress(p, out)
		stored = progress{}
	}
	filled := stored.Filled || !h.view.Joined
	h.local.SetFilled(p, filled)
	wanted := &pull{partition: p, from: from, refill: owns && !filled}
	if gains {
		wanted.gain = newest.Name()
		h.plannedPulls++
	}
	if copied := stored.Gain == wanted.gain && stored.Filled && len(stored.Cursors) == 0; gains && !copied || wanted.refill {
		return wanted
	}
	return nil
}

// mustCatchUp reports whether owners that stay must copy their partitions too. Otherwise a read by the next layout
// could ask only owners that have missed a write by the old one (scenario read-gap-stay), or a new disk could copy only
// from these (scenario shrink-then-refill). If N and R stay the same, reads could already miss such a write.
func (h *Handoff) mustCatchUp(old, next *ring.Layout) bool {
	n, r := old.OwnerCount(), next.ReadQuorum(h.config.R)
	changed := n != next.OwnerCount() || r != old.ReadQuorum(h.config.R)
	fewerSources := next.Overlap(h.config.W) < old.Overlap(h.config.W) && !bug.On(bug.ShrinkWithoutCopy)
	return (changed && r+old.WriteQuorum(h.config.W) <= n || fewerSources) && !bug.On(bug.StayWithoutCopy)
}

// reviewPulls goes on after a change of the view: members may have died or returned, become filled, or been removed.
func (h *Handoff) reviewPulls(now core.Now, before *core.View, out *core.Out) {
	for _, p := range h.startedPulls() {
		if s := p.sources; p.state == requested && (h.isRemoved(s[0].node) || s[0].kind != replicaOfOwner && !h.needs(p, &s[0])) {
			h.caller.Dropped(&p.call, out)
			p.state, p.due = waiting, now.Mono
		}
	}
	h.blocked = slices.DeleteFunc(h.blocked, func(p *pull) bool {
		h.askFilledAgain(p, before)
		goesOn := h.advance(p) || h.nextSource(p) >= 0
		if goesOn {
			h.pulls, h.changed = append(h.pulls, p), true
		}
		return goesOn
	})
	h.endPulls(now, out)
}

// block lets a pull wait for the next view, because it is held or none of the nodes that it needs can be reached.
func (h *Handoff) block(now core.Now, p *pull) {
	invariant.Check(p.state == waiting && !p.call.Pending(), "a blocked pull waits for no chunk")
	h.releaseSlot(now, p)
	h.pulls = slices.DeleteFunc(h.pulls, func(o *pull) bool { return o == p })
	h.blocked, h.changed = append(h.blocked, p), true
}

// endPulls removes the pulls that are complete, and stores that their partitions are filled. When the layout change
// waits for none, this node has copied the newest layout.
func (h *Handoff) endPulls(now core.Now, out *core.Out) {
	h.pulls = slices.DeleteFunc(h.pulls, func(p *pull) bool {
		// A pull that has a chunk under way goes on when the chunk is durable.
		if p.state != waiting || !h.advance(p) {
			return false
		}
		h.releaseSlot(now, p)
		h.saveFilled(p, out)
		h.fill.noteEnd(p, h.hasEnoughFilled(p))
		h.changed = true
		return true
	})
	if h.countGains() == 0 {
		h.synced = h.view.Layouts.Newest().Name()
	}
}

// countGains returns how many pulls the layout change still waits for.
func (h *Handoff) countGains() (n int) {
	for _, p := range slices.Concat(h.pulls, h.blocked) {
		if p.gain != (ring.Name{}) {
			n++
		}
	}
	return n
}
