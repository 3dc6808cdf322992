package health

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// OwnFormat returns the newest format that this node announces.
func (h *Monitor) OwnFormat() core.Format { return cmp.Or(h.cfg.Format, core.FormatNewest) }

// ReadsFormat notes the newest format that a peer reads, as the peer itself has said.
func (h *Monitor) ReadsFormat(now core.Now, p *Peer, f core.Format) {
	if p.Format != f && !h.IsTooOld(f) {
		p.Format, h.FormatsSince = f, now.Mono
		h.Revision++
	}
}

// Refuse notes that a peer reads only a format that is too old for the cluster.
func (h *Monitor) Refuse(now core.Now, p *Peer, f core.Format) {
	p.Format = max(f, 1) // release 0.1 sends no format, and 0 would mean that it is unknown
	h.updateStatus(now, p)
}

// IsTooOld reports whether a program that reads this format, and none after it, is too old for the cluster.
func (h *Monitor) IsTooOld(f core.Format) bool {
	// The members use a format as soon as they have agreed on it. An older program that returned would be sent data that
	// it cannot read.
	return f < h.agreed()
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

// AllRead reports whether each member has said that it reads a format.
func (h *Monitor) AllRead(f core.Format) bool {
	return h.OwnFormat() >= f && !slices.ContainsFunc(h.peers, func(p *Peer) bool { return p.Format < f })
}
