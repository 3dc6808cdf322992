package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// maxLimitRequests is how often an operator asks for a limit of fallbacks before giving up.
const maxLimitRequests = 15

// WithFallbackLimit lets operators limit the fallbacks at the beginning, and change or lift the limit later. Plans in which no
// layout may change stay as they are.
func (p *Plan) WithFallbackLimit() *Plan {
	if p.HintsOnly {
		return p
	}
	rng := core.Stream(p.Seed, "sim/fallbacks")
	set := func(within time.Duration, limit int) {
		f := Fault{At: drawTime(rng, within), Kind: Limit, Count: limit}
		p.Faults = append(p.Faults, f)
		p.Bursts = append(p.Bursts, p.drawBurst(rng, f.At, p.joinTime()))
	}
	set(time.Minute, 1)
	for range rng.IntN(4) {
		set(p.Length, pick(rng, 1, 1, 2, ring.AllFallbacks))
	}
	p.sortFaults()
	return p
}

// mayBeFormerHolder reports whether a layout with a limit of fallbacks may have followed those with which a process has started.
func (w *facts) mayBeFormerHolder(p *process) bool {
	return w.mayLimit && w.hasNewerLayouts(p, p.lostDisk.firstStamp)
}

// hasNewerLayouts reports whether a node in the datacentre of p has used layouts after those with this stamp.
func (w *facts) hasNewerLayouts(p *process, stamp core.Stamp) bool {
	return slices.ContainsFunc(w.nodes, func(q *process) bool { return q.home == p.home && stamp.Older(q.stamp) })
}

// isReleasedOldCopy reports whether a node has an old copy of its disk, and is no holder of a key in a view.
func (w *facts) isReleasedOldCopy(p *process, v *core.View, k *keyHistory) bool {
	return p.lostDisk.onOldCopy && v != nil && !v.IsHolder(p.id, w.partitionOf(k.position()))
}
