package health

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// OwnFormat returns the newest format that this node announces.
func (h *Monitor) OwnFormat() core.Format { return cmp.Or(h.cfg.Format, core.FormatNewest) }

// ReadsFormat notes the newest format that a peer reads, as the peer itself has said.
func (h *Monitor) ReadsFormat(now core.Now, p *Peer, f core.Format) {
	if f = max(f, core.FormatReleased); p.Format != f && !h.IsTooOld(f) {
		p.Format, h.FormatsSince = f, now.Mono
		h.Revision++
	}
}

// Refuse notes that a peer reads only a format that is too old for the cluster.
func (h *Monitor) Refuse(now core.Now, p *Peer, f core.Format) {
	p.Format = max(f, core.FormatReleased)
	h.updateStatus(now, p)
}

// IsTooOld reports whether a program that reads this format, and none after it, is too old for the cluster.
func (h *Monitor) IsTooOld(f core.Format) bool {
	// The members use a format as soon as they have agreed on it. An older program that returned would be sent data that
	// it cannot read.
	return max(f, core.FormatReleased) < h.agreed()
}

// updateOlder notes whether a peer's program is too old for the cluster.
func (h *Monitor) updateOlder(p *Peer) {
	older := p.Format != 0 && h.IsTooOld(p.Format)
	if older == p.Older {
		return
	}
	p.Older = older
	h.Revision++
	if older {
		h.older = append(h.older, p.record.ID)
		h.resetBreaker(p) // it would send probes
	}
}

// IsOlderAt reports whether the member at an address has a program that is too old.
func (h *Monitor) IsOlderAt(addr string) bool {
	return slices.ContainsFunc(h.peers, func(p *Peer) bool { return p.Older && p.record.Addr == addr })
}

// NonVoter returns a member that cannot vote, as it has said itself, or "" if there is none. One that is
// refused does not count.
func (h *Monitor) NonVoter() id.Node {
	for _, p := range h.peers {
		if p.Format != 0 && p.Format < core.FormatDecisions && !p.Older {
			return p.record.ID
		}
	}
	return ""
}

// Format returns the newest message format that all members can read.
func (h *Monitor) Format() core.Format { return h.formatIf(core.FormatReleased) }

// PossibleFormat returns the newest message format that all members may read. Members that are alive may read all formats
// until this node has heard from them.
func (h *Monitor) PossibleFormat() core.Format { return h.formatIf(core.FormatNewest) }

// formatIf returns the newest message format that all members read, if those that are alive and from which this node has
// not heard since its start read the given one.
func (h *Monitor) formatIf(unheard core.Format) core.Format {
	f := h.OwnFormat()
	for _, p := range h.peers {
		if p.Format == 0 && p.Status != core.Dead {
			f = min(f, unheard)
		} else {
			// Dead members count too. One may return with an older program, and could not read what the others have
			// written in a newer format.
			f = min(f, max(p.Format, core.FormatReleased))
		}
	}
	return max(f, h.agreed())
}
