package membership

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// releaseCheckTime is how long a node waits for silent members. They must not block it, because all nodes of an older
	// cluster are stopped for the upgrade, and one of them starts first.
	releaseCheckTime = 3 * time.Second

	// releaseCheckInterval is how often the node asks these members again.
	releaseCheckInterval = 250 * time.Millisecond
)

// releaseCheck is the start of a node whose disk has not agreed on core.FormatOldest. The node asks the members which releases
// they run, and stops if it cannot work with one of them. Meanwhile it stores only its new incarnation, takes nothing from
// messages and answers none, so the release that wrote the disk can open it again.
type releaseCheck struct {
	endsAt   time.Duration // when silent members no longer count; 0: no check is open
	askAt    time.Duration // when to ask the silent members again
	upgraded []id.Node     // the members that run this release or a later one
}

func (c *releaseCheck) isOpen() bool { return c.endsAt != 0 }

// needsFence reports whether older releases would open this disk, although they cannot read what this one writes.
func (m *Machine) needsFence() bool {
	// After the decision on core.FormatOldest, releases before 0.10 refuse the disk by themselves, and 0.10 must still be
	// able to open it for a downgrade.
	return m.roster.Cluster != 0 && m.topology.DecidedFormat() < core.FormatOldest && !m.written.fenced
}

// fenceIfNeeded makes older releases refuse the disk. It must precede the first view, with which the shards begin to write.
func (m *Machine) fenceIfNeeded(out *core.Out) {
	if m.needsFence() {
		out.Fence = true
		m.written.fenced = true
	}
}

func (m *Machine) beginReleaseCheck(now core.Now) {
	m.releases = releaseCheck{endsAt: now.Mono + releaseCheckTime, askAt: now.Mono}
}

// endReleaseCheck lets the node take over its disk.
func (m *Machine) endReleaseCheck(now core.Now, out *core.Out) {
	m.releases = releaseCheck{}
	m.start(now, out)
}

// advanceReleaseCheck asks the silent members, or ends the check.
func (m *Machine) advanceReleaseCheck(now core.Now, out *core.Out) {
	c := &m.releases
	isSilent := func(p *roster.Peer) bool { return !slices.Contains(c.upgraded, p.Record.ID) }
	m.planner.UpdateSelf(m.guarding.Newest.Guard.Has(m.cfg.Self))
	m.persistIdentity(out)
	switch {
	case out.Failed != nil:
	case !m.roster.CanSend():
		// A slow disk must not use up the time in which members can answer.
		c.endsAt = now.Mono + releaseCheckTime
	case !slices.ContainsFunc(m.roster.Peers, isSilent):
		m.endReleaseCheck(now, out)
	case now.Mono < c.askAt:
	case now.Mono-c.askAt > releaseCheckTime/2:
		// This node has stalled, so the silence of the members says nothing.
		m.beginReleaseCheck(now)
	case now.Mono >= c.endsAt:
		m.endReleaseCheck(now, out)
	default:
		c.askAt = now.Mono + releaseCheckInterval
		m.gossip.AskAll(now, isSilent, out)
		m.joiner.AskConfiguredSeeds(now, out) // the members may have new addresses
	}
}

// noteRelease handles a message that arrives during the check.
func (m *Machine) noteRelease(now core.Now, e *core.Envelope, out *core.Out) {
	var state *core.GossipState
	switch msg := e.Msg.(type) {
	case *core.Gossip:
		state = &msg.State
	case *core.GossipReply:
		state = &msg.State
	default:
		return
	}
	switch {
	case state.Cluster != m.roster.Cluster || e.Req.Machine() == core.MachineOutside:
	case state.Format < core.FormatOldest:
		out.Failed = topology.OlderReleaseError(string(e.From), m.cfg.InMemory)
	case core.Format(state.Decisions.Format) >= core.FormatOldest:
		// The cluster has decided while this node was down. The node learns that from the message, and needs no fence.
		m.endReleaseCheck(now, out)
		m.receive(now, e, out)
	case state.Format > core.FormatOldest:
		if !slices.Contains(m.releases.upgraded, e.From) {
			m.releases.upgraded = append(m.releases.upgraded, e.From)
		}
	case e.Reply: // it would have the sender's decisions if they were newer; a request need not
		out.Failed = topology.UnfinishedUpgradeError(string(e.From))
	}
}

// OlderRelease tells the machine that the node at addr runs a release before 0.10, so the transport sends nothing to it.
// format is 0 if it has answered like release 0.1, or like any other HTTP server.
func (m *Machine) OlderRelease(now core.Now, addr string, format core.Format, out *core.Out) {
	m.gossip.DetectStall(now)
	name := "the node at " + addr
	if i := slices.IndexFunc(m.roster.Peers, func(p *roster.Peer) bool { return p.Record.Addr == addr }); i >= 0 {
		name = string(m.roster.Peers[i].Record.ID)
	}
	if format == 0 {
		name += " is not a Dynamo node, or"
	}
	reason := topology.OlderReleaseError(name, m.cfg.InMemory)
	if m.releases.isOpen() {
		out.Failed = reason
		return
	}
	// A running node learns from a member's own gossip that the member is too old. If this report were enough, a proxy
	// that fails for a moment could make two members refuse each other for ever.
	m.joiner.NoteOlderSeed(now, addr, reason)
	m.finishStep(now, out)
}
