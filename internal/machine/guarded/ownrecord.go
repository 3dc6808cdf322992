package guarded

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// loadOwn returns this node's record for the beginning of a round. If ready is false, the record is being prefetched, and the
// round begins again afterwards.
func (r *rounds) loadOwn(onlyReads bool, out *core.Out) (own vote, ready bool) {
	m := r.m
	forClient := slices.ContainsFunc(r.waiting, func(p *proposal) bool { return !p.isBackground() })
	slowDisk := out.PrefetchMode == core.PrefetchAll || out.PrefetchMode == core.PrefetchBackground && !forClient
	var read core.Prefetch
	if slowDisk && !r.prefetched && m.view.Guard.Owns(m.disk(), r.partition) {
		read = m.prefetchRecords(r.partition, r.key)
	}
	if read == nil {
		own, _ = m.load(r.key, out)
		return own, true
	}
	if onlyReads {
		// A read needs the record only for the length of its timeout. Without it, all owners read their disks at the same time.
		return vote{}, true
	}
	r.step = pausing
	r.prefetched = true
	m.start(r)
	id := r.id
	out.Prefetches = append(out.Prefetches, core.PrefetchJob{Read: read, ForClient: forClient, Done: func(now core.Now, out *core.Out) {
		if r.id == id {
			chargeProposals(now, r.waiting, m.config.Self)
			r.begin(now, false, out)
			m.endStep(now, out)
		}
	}})
	return vote{}, false
}
