package handoff

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// A node with a damaged disk keeps the records that it has discarded (core.Kept). They may be the last copies of acknowledged
// writes. So a pull that has not read enough filled owners is held: it does not end until each such node has found the kept
// versions in its store, or an operator has salvaged or removed them.

// keptPause is the time after which a held pull asks its sources again.
const keptPause = 2 * time.Second

// mustHold reports whether a pull that has read all its sources must wait for kept records.
func (h *Handoff) mustHold(p *pull) bool {
	if h.hasEnoughFilled(p) || bug.On(bug.FillBesideKept) {
		return false
	}
	return h.view.Kept.MayHaveMore(p.from, p.partition) || slices.ContainsFunc(p.sources, h.hasLeftOutKept)
}

// hasLeftOutKept reports whether a member was read to its end while it kept further records.
func (h *Handoff) hasLeftOutKept(s source) bool { return s.done && s.kept && !h.isRemoved(s.node) }

// nextKeptQuestion returns when askAboutKept is due.
func (h *Handoff) nextKeptQuestion() time.Duration {
	if !slices.ContainsFunc(h.blocked, func(p *pull) bool { return p.held }) {
		return core.Never
	}
	return h.askedKeptAt + keptPause
}

// askAboutKept lets the held pulls ask the sources with kept records again. While a source still keeps them, its last chunk
// is enough. Afterwards it is read from the beginning, because it may have salvaged them.
func (h *Handoff) askAboutKept(now core.Now, out *core.Out) {
	h.askedKeptAt = now.Mono
	for _, p := range h.blocked {
		for i, s := range p.sources {
			if !p.held || !h.hasLeftOutKept(s) {
				continue
			}
			if !s.keeps {
				s = source{node: s.node, kind: s.kind}
			}
			h.pullGeneration++
			s.done, s.generation = false, h.pullGeneration
			p.sources[i] = s
		}
	}
	h.reviewPulls(now, h.view, out)
}

// countCopying returns how many pulls have not read all their sources yet.
func (h *Handoff) countCopying() (n int) {
	for _, p := range slices.Concat(h.pulls, h.blocked) {
		if !p.held {
			n++
		}
	}
	return n
}
