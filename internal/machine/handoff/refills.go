package handoff

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
)

// refills counts what a new disk has copied since the start of the process, for operators.
type refills struct {
	filled     uint32  // partitions
	incomplete uint32  // see core.Fill
	bytes      uint64  // of keys and sets
	shares     float64 // the partitions that these bytes have covered, with parts of partitions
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
func (p *pull) noteShare(s *source) {
	if share := p.shareOf(s); p.refill && share > p.share {
		p.puller.fill.shares += share - p.share
		p.share, p.changed = share, true
	}
}

// report adds the progress of the pulls to a report.
func (q *puller) report(r *core.ShardReport) {
	r.Synced, r.Pulls, r.PullsLeft = q.synced, q.planned, q.countGains()
	invariant.Check(r.PullsLeft <= r.Pulls, "a layout change waits only for pulls that were planned")
	f, sharesLeft := core.Fill{Bytes: q.fill.bytes, Incomplete: q.fill.incomplete}, 0.0
	for _, p := range slices.Concat(q.pulls, q.blocked) {
		if !p.held {
			r.Copying++
		}
		if p.refill {
			f.Left++
			sharesLeft += 1 - p.share
		}
	}
	f.Partitions = q.fill.filled + f.Left
	if q.fill.shares > 0 {
		f.BytesLeft = uint64(min(float64(f.Bytes)*sharesLeft/q.fill.shares, maxEstimate))
	}
	for _, p := range q.blocked {
		if i := p.firstNeeded(); i >= 0 && p.refill {
			f.WaitsFor = p.sources[i].node
			break
		}
	}
	r.Fill = f
}

// maxEstimate limits the estimate of a shard's missing bytes, so that the sum of all shards cannot overflow.
const maxEstimate = 1 << 50
