package handoff

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// refills counts what a new disk has copied since the start of the process, for operators.
type refills struct {
	filled     uint32  // partitions
	incomplete uint32  // see core.Fill
	bytes      uint64  // of keys and sets
	shares     float64 // the partitions that these bytes have covered, with parts of partitions
}

// noteEnd counts a complete pull. whole says that it has read enough filled owners.
func (f *refills) noteEnd(p *pull, whole bool) {
	if p.refill {
		f.filled++
	}
	if !whole {
		f.incomplete++
	}
}

// shareOf returns the share of the partition that a source has sent. Keys are spread evenly over its positions.
func (p *pull) shareOf(s *source) float64 {
	first, last := p.from.Range(p.partition)
	switch {
	case s.kind == hintsOfMember || s.unfilled:
		return 0
	case s.done:
		return 1
	case s.after.IsZero():
		return 0
	}
	return min(1, float64(s.after.Position()-first)/float64(last-first))
}

// noteShare notes how far a refill is after a chunk of a source.
func (h *Handoff) noteShare(p *pull, s *source) {
	if share := p.shareOf(s); p.refill && share > p.share {
		h.fill.shares += share - p.share
		p.share, h.changed = share, true
	}
}

// fillReport returns the progress of this shard's refills.
func (h *Handoff) fillReport() core.Fill {
	f, sharesLeft := core.Fill{Bytes: h.fill.bytes, Incomplete: h.fill.incomplete}, 0.0
	for _, p := range slices.Concat(h.pulls, h.blocked) {
		if p.refill {
			f.Left++
			sharesLeft += 1 - p.share
		}
	}
	f.Partitions = h.fill.filled + f.Left
	if h.fill.shares > 0 {
		f.BytesLeft = uint64(min(float64(f.Bytes)*sharesLeft/h.fill.shares, maxEstimate))
	}
	for _, p := range h.blocked {
		if i := slices.IndexFunc(p.sources, func(s source) bool { return h.needs(p, &s) }); i >= 0 && p.refill {
			f.WaitsFor = p.sources[i].node
			break
		}
	}
	return f
}

// maxEstimate limits the estimate of a shard's missing bytes, so that the sum of all shards cannot overflow.
const maxEstimate = 1 << 50
