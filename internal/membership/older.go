package membership

import (
	"fmt"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/bug"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/decision"
)

// The members decide which format each of them must read. From then on, programs that cannot read it are refused. A new
// cluster begins with the newest format of its founder. An upgraded cluster decides on a newer one when all members read
// it, dead ones included: after trialPeriod, or with the first request that needs it.

// trialPeriod is how long all members run a new program before they agree on its format by themselves. Until then operators
// can go back to the older release.
const trialPeriod = 10 * time.Minute

// upgradeComplete reports whether this site should decide on the newest format, although no request needs it. Members that
// are not alive delay this, because operators may be taking them back to the older release (scenario going-back). If
// another site has decided, this one follows, so that the format stays if that site is removed.
func (m *Machine) upgradeComplete(now core.Now) bool {
	switch {
	case core.Format(m.decisions.state.Format) == core.FormatNewest:
		return false
	case m.agreed() == core.FormatNewest:
		return true
	}
	allAlive := !slices.ContainsFunc(m.peers, func(p *peer) bool { return p.health.status != core.Alive })
	return m.format() == core.FormatNewest && now.Mono-m.trialSince >= trialPeriod && (allAlive || bug.On(bug.AgreeWhileDown))
}

// watchUpgrade runs once in each round of gossip. Until the newest format is decided, it asks for the formats of the
// members, and notices the end of the trial period.
func (m *Machine) watchUpgrade(now core.Now, out *core.Out) {
	if m.agreed() < core.FormatNewest {
		m.askFormats(now, out)
	}
	m.upkeepDue = m.upkeepDue || m.upgradeComplete(now)
}

// requireFormat returns the change by which all members must read a format.
func requireFormat(f core.Format) func(decision.State) decision.State {
	return func(s decision.State) decision.State {
		s.Format = max(s.Format, uint32(f))
		return s
	}
}

// neededFormat returns the newest format that a request of this node waits for, or 0.
func (m *Machine) neededFormat() (f core.Format) {
	for i := range m.reports {
		f = max(f, m.reports[i].NeedsFormat)
	}
	return f
}

// agreed returns the oldest format that a member may read.
func (m *Machine) agreed() core.Format {
	f := core.Format(m.decisions.state.Format)
	for i := range m.sites {
		f = max(f, core.Format(m.sites[i].decisions.Format))
	}
	return f
}

// format returns the newest message format that all members can read.
func (m *Machine) format() core.Format { return m.formatIf(core.FormatReleased) }

// possibleFormat returns the newest message format that all members may read. Members that are alive may read all formats
// until this node has heard from them.
func (m *Machine) possibleFormat() core.Format { return m.formatIf(core.FormatNewest) }

// formatIf returns the newest message format that all members read, if those that are alive and from which this node has
// not heard since its start read the given one.
func (m *Machine) formatIf(unheard core.Format) core.Format {
	f := core.FormatNewest
	for _, p := range m.peers {
		switch dead := p.health.status == core.Dead; {
		case dead && bug.On(bug.AgreeWithoutDead):
		case p.format == 0 && !dead:
			f = min(f, unheard)
		default:
			f = min(f, max(p.format, core.FormatReleased))
		}
	}
	return max(f, m.agreed())
}

// askFormats asks the members from which this node has not heard since its start which formats they read.
func (m *Machine) askFormats(now core.Now, out *core.Out) {
	for _, p := range m.peers {
		if p.format == 0 && p.health.status != core.Dead {
			m.gossipNow(now, p, out)
		}
	}
}

// checkFormat returns an error if this program is too old for the decisions.
func checkFormat(s *decision.State) error {
	if core.Format(s.Format) <= core.FormatNewest {
		return nil
	}
	return fmt.Errorf("this release is too old for the cluster: it reads messages up to format %d, and the nodes have agreed on format %d; install the release of the other nodes",
		core.FormatNewest, s.Format)
}

// isTooOld reports whether a program that reads this format, and none after it, is too old for the cluster.
func (m *Machine) isTooOld(f core.Format) bool {
	return max(f, core.FormatReleased) < m.agreed() && !bug.On(bug.ServeOlder)
}

// isFromOlder reports whether a program that is too old has sent a gossip message. Messages of people and
// scripts often lack the format.
func (m *Machine) isFromOlder(e *core.Envelope, state *core.GossipState) bool {
	return state.Cluster == m.cluster && m.isTooOld(state.Format) && e.Req.Machine() != core.MachineOutside
}

// refuseOlder notes that a member runs a program that is too old. It gets no answer. When it runs a newer one,
// it has a new start, and is accepted.
func (m *Machine) refuseOlder(now core.Now, sender *core.Member, f core.Format) {
	i, ok := m.findPeer(sender.ID)
	if !ok {
		return
	}
	p := m.peers[i]
	if sender.Start == p.rec.Start || sender.Newer(p.rec) && p.canBeReplacedBy(now.Mono, m.silenceTimeout(), *sender) {
		p.format = max(f, core.FormatReleased)
		m.updateStatus(now, p)
	}
}

// updateOlder notes whether a peer's program is too old for the cluster.
func (m *Machine) updateOlder(p *peer) {
	older := p.format != 0 && m.isTooOld(p.format)
	if older == p.older {
		return
	}
	p.older, m.viewDirty, m.statusesStale = older, true, true
	if older {
		m.older = append(m.older, p.rec.ID)
		m.resetBreaker(p) // it would send probes
	}
}

// isOlderAt reports whether the member at an address has a program that is too old.
func (m *Machine) isOlderAt(addr string) bool {
	return slices.ContainsFunc(m.peers, func(p *peer) bool { return p.older && p.rec.Addr == addr })
}
