package handoff

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// A node with a damaged disk keeps the records that it has discarded (core.Kept). They may be the last copies of acknowledged
// writes. So a pull that has not read enough filled owners is held: it does not end until each such node has found the kept
// versions in its store, or an operator has salvaged or removed them.

// keptPause is the time after which a held pull asks its sources again.
const keptPause = 2 * time.Second

// mustHold reports whether a pull that has read all its sources must wait for kept records.
func (p *pull) mustHold() bool {
	if p.hasEnoughFilled() {
		return false
	}
	// The last copy of a write may be among the records that an owner has discarded after disk damage, and still keeps.
	// If this node counted as filled without them, reads would miss that write.
	return p.view.Kept.MayHaveMore(p.from, p.partition) || slices.ContainsFunc(p.sources, p.hasLeftOutKept)
}

// hasLeftOutKept reports whether a member was read to its end while it kept further records.
func (p *pull) hasLeftOutKept(s source) bool { return s.done && s.kept && !p.isRemoved(s.node) }

// nextKeptQuestion returns when askAboutKept is due.
func (q *puller) nextKeptQuestion() time.Duration {
	if !slices.ContainsFunc(q.blocked, func(p *pull) bool { return p.held }) {
		return core.Never
	}
	return q.askedKeptAt + keptPause
}

// askAboutKept lets the held pulls ask the sources with kept records again. While a source still keeps them, its last chunk
// is enough. Afterwards it is read from the beginning, because it may have salvaged them.
func (q *puller) askAboutKept(now core.Now, out *core.Out) {
	q.askedKeptAt = now.Mono
	for _, p := range q.blocked {
		for i, s := range p.sources {
			if !p.held || !p.hasLeftOutKept(s) {
				continue
			}
			if !s.keeps {
				s = source{node: s.node, kind: s.kind}
			}
			s.done, s.req = false, q.newID()
			p.sources[i] = s
		}
	}
	q.review(now, q.view, out)
}
