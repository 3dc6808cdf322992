package sim

import (
	"math/rand/v2"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// In most runs a set or map counts as large with a few versions. So keys cross that threshold all the time, in both directions, and
// at different moments on their owners.

// LargeStats counts the messages for large sets and maps.
type LargeStats struct{ Summaries, Excerpts uint64 }

// drawLarge chooses the threshold, and whether a shard has memory for more than one index.
func (p *Plan) drawLarge(rng *rand.Rand) {
	p.LargeVersions, p.IndexBytes = pick(rng, 1, 1, 2, 3, 5, 64), pick(rng, 0, 1<<20, 1<<20)
}

// readFields reads the whole key, or one field as HGET and SISMEMBER do.
func (d *drawing) readFields() *operation {
	o := d.read()
	o.field = d.drawOnlyField()
	return o
}

// drawOnlyField returns the only field that the client wants to see, or "" for all.
func (d *drawing) drawOnlyField() string {
	if d.w.plan.LargeVersions == 0 || d.rng.IntN(3) == 0 {
		return ""
	}
	return d.field()
}

// names returns the fields that the operation reads.
func (o *operation) names() types.Names {
	if o.field == "" {
		return nil
	}
	return types.NamesOf(o.field)
}

// count counts a message.
func (s *LargeStats) count(m core.Message) {
	if reply, ok := m.(*core.ReadReply); ok && reply.Excerpt {
		s.Excerpts++
	} else if hasSummary(m) {
		s.Summaries++
	}
}

func hasSummary(m core.Message) bool {
	switch m := m.(type) {
	case *core.Apply:
		return m.Summary != nil
	case *core.Relay:
		return m.Summary != nil
	case *core.ReadReply:
		return m.Summary != nil
	}
	return false
}
