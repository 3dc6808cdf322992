package membership

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/bug"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/decision"
	"github.com/dynamo-kv/dynamo/internal/id"
)

const (
	// ownShard is the shard number of Control in a ReqID.
	ownShard = core.MaxShards - 1

	// memberSlots is the first slot of requests to members. The slot depends on the hash
	// of the member's ID, so that an answer shows which member was asked.
	memberSlots = core.MaxSlots / 2
)

// sendDue sends the messages that are due: requests to seeds, and rounds of gossip.
func (m *Machine) sendDue(now core.Now, out *core.Out) {
	if !m.canSend() {
		return
	}
	if m.needsSeeds() && now.Mono >= m.nextSeedRequest {
		m.nextSeedRequest = now.Mono + m.withJitter(m.cfg.GossipInterval)
		m.askSeeds(now, out)
	}
	if m.cluster == 0 {
		m.nextRound, m.changed = core.Never, false
		return
	}
	regular := now.Mono >= m.nextRound
	if regular || m.changed && len(m.peers) > 0 && now.Mono-m.lastRound >= minRoundGap {
		m.gossipRound(now, regular, out)
	}
	m.requestConfirmations(now, out)
	if regular {
		m.nextRound = now.Mono + m.withJitter(m.cfg.GossipInterval)
		m.rounds++
		m.afterRound(now, out)
	}
}

// gossipRound gossips with a few random members. A regular round also includes a member
// that is suspected or dead, and the one that may stop until it has answered after its return.
func (m *Machine) gossipRound(now core.Now, regular bool, out *core.Out) {
	m.self.Heartbeat++
	m.changed, m.lastRound = false, now.Mono
	picked := m.pickPeers()
	if p := randomUnhealthy(m.peers, m.rng); p != nil && regular && !slices.Contains(picked, p) {
		picked = append(picked, p)
	}
	if i, ok := m.findPeer(m.decisions.state.Stop.Node); ok && regular {
		if p := m.peers[i]; p.lastAnswer == 0 && p.health.status == core.Alive && !slices.Contains(picked, p) {
			picked = append(picked, p)
		}
	}
	for _, p := range picked {
		m.gossipWith(now, p, !regular, out)
	}
}

// afterRound does the periodic work that follows each regular round.
func (m *Machine) afterRound(now core.Now, out *core.Out) {
	if len(m.seeds) > 0 && m.rounds%seedRounds == 1 && !m.checksSeeds() {
		if i := m.rng.IntN(len(m.seeds)); m.seeds[i].latest != ownAddress && !m.isOlderAt(m.seeds[i].addr) {
			m.sendToSeed(now, i, m.cluster, out)
		}
	}
	m.checkDuplicate(now)
	m.judgeClock(now)
	m.watchUpgrade(now, out)
	for _, p := range m.peers {
		if p.health.latencies.refresh(now.Mono, m.latency) {
			m.viewDirty, m.statusesStale = true, true
		}
	}
	m.persist(out)
}

// pickPeers returns a few random members that have not announced their end.
func (m *Machine) pickPeers() []*peer {
	picked := make([]*peer, 0, len(m.peers))
	for _, p := range m.peers {
		if !p.rec.Stopped {
			picked = append(picked, p)
		}
	}
	for i := range min(fanout, len(picked)) {
		j := i + m.rng.IntN(len(picked)-i)
		picked[i], picked[j] = picked[j], picked[i]
	}
	return picked[:min(fanout, len(picked))]
}

// minExtraGap is the minimum time between two extra messages to a peer with newer
// layouts. It is longer than an answer takes. Otherwise a node that cannot adopt these
// layouts would ask for them without end.
func (m *Machine) minExtraGap() time.Duration { return max(minRoundGap, m.cfg.GossipInterval/4) }

// gossipNow sends an extra message to a peer that has newer layouts.
func (m *Machine) gossipNow(now core.Now, p *peer, out *core.Out) {
	if !m.canSend() || now.Mono-p.lastExtra < m.minExtraGap() {
		return
	}
	p.lastExtra = now.Mono
	m.gossipWith(now, p, true, out)
}

// gossipWith sends a gossip request to one member. An extra request, outside of the
// regular rounds, has a digest only if all buckets fit into it. A member whose program is too old
// gets none, so that it considers the others dead, and its clients get errors at once.
func (m *Machine) gossipWith(now core.Now, p *peer, extra bool, out *core.Out) {
	if p.older {
		return
	}
	state := m.gossipState(m.digest(extra))
	if stamp := m.published.Stamp(); p.stamp.Older(stamp) && p.lastSent != stamp {
		p.lastSent = stamp // if the message is lost, the peer asks for the layouts
		state.Layouts = m.published
	}
	if decided := m.decisions.state.Number; p.decided < decided && p.sentDecisions != decided {
		p.sentDecisions = decided // likewise
		state.Decisions = m.decisions.state
	}
	p.requestedAt = now.Mono
	m.sendRequest(now, core.Envelope{To: p.rec.ID, Addr: p.rec.Addr}, memberSlot(p.rec.ID), state, out)
}

// sendToSeed sends a gossip request to a seed. With cluster 0 it asks to join the seed's
// cluster.
func (m *Machine) sendToSeed(now core.Now, seed int, cluster uint64, out *core.Out) {
	state := m.joinerState()
	if cluster != 0 {
		state = m.gossipState(m.digest(false))
	}
	m.sendRequest(now, core.Envelope{Addr: m.seeds[seed].addr}, uint32(seed), state, out)
}

func (m *Machine) sendRequest(now core.Now, e core.Envelope, slot uint32, state core.GossipState, out *core.Out) {
	if state.Cluster != 0 {
		e.Stamp = m.published.Stamp()
	}
	e.Req, e.Start = m.reqID(slot), uint64(now.Mono)
	e.Msg = &core.Gossip{State: state}
	m.send(now, e, state.Cluster, out)
}

// reqID returns the ID of a request of this start. The slot of a request to a seed is the
// seed's index.
func (m *Machine) reqID(slot uint32) core.ReqID {
	return core.NewReqID(ownShard, core.MachineMembership, slot, uint32(m.cfg.Start))
}

func memberSlot(n id.Node) uint32 { return memberSlots + uint32(hashID(n)%memberSlots) }

// redialWrongAddress asks the transport for a new connection if a request has reached another node
// than the intended one, or this node itself. The host name of the intended node led there, for
// example because of an old DNS entry, and may be correct by now. sender is the node that it led to.
func (m *Machine) redialWrongAddress(e *core.Envelope, sender *core.Member) {
	slot := e.Req.Slot()
	if slot < memberSlots || slot == memberSlot(sender.ID) || e.Req != m.reqID(slot) {
		return
	}
	for _, known := range [][]*peer{m.peers, m.founding.candidates} {
		for _, p := range known {
			if memberSlot(p.rec.ID) == slot && p.rec.Addr != sender.Addr {
				m.redial = append(m.redial, p.rec.Addr)
			}
		}
	}
}

// sendReply answers a gossip request, at the address from the sender's record.
func (m *Machine) sendReply(now core.Now, e *core.Envelope, addr string, state core.GossipState, out *core.Out) {
	r := core.Envelope{To: e.From, Addr: addr, Req: e.Req, Reply: true, Start: e.Start, Msg: &core.GossipReply{State: state}}
	if r.To == m.self.ID {
		r.To = "" // the sender uses this node's ID, and a node sends no messages to its own ID
	}
	if state.Cluster != 0 {
		r.Stamp = m.published.Stamp()
	}
	m.send(now, r, state.Cluster, out)
}

func (m *Machine) send(now core.Now, e core.Envelope, cluster uint64, out *core.Out) {
	if e.Addr == m.self.Addr {
		return // the member has moved, and this node has its address now
	}
	state := &core.GossipState{}
	switch msg := e.Msg.(type) {
	case *core.Gossip:
		state = &msg.State
	case *core.GossipReply:
		state = &msg.State
	}
	state.Format, state.Decided, state.Wall = core.FormatNewest, m.decisions.state.Number, int64(now.Wall)
	state.DiskStamp, state.Remembers = m.stampToSend(e.To), m.rememberedStamp(e.To)
	e.From, e.Instance = m.self.ID, m.self.Instance
	e.Cluster = cluster
	e.Deadline = now.Mono + m.messageTimeout()
	out.Sends = append(out.Sends, e)
}

// messageTimeout is the time until a gossip message expires.
func (m *Machine) messageTimeout() time.Duration {
	return min(max(2*m.cfg.GossipInterval, minMessageTimeout), id.MaxMessageAge)
}

// gossipState returns what each request to a member contains: this node's own record, the
// updates, and a digest.
func (m *Machine) gossipState(d core.Digest) core.GossipState {
	state := m.ownRecord(m.cluster)
	state.Members = m.appendUpdates(state.Members)
	state.Digest = d
	return state
}

// replyState returns the answer to a member's request. It also has the records that the
// member asked for, and the layouts if the member has older ones. If this node knows
// another start of the sender with a newer record, the answer contains this record, so
// that the sender can refute it.
func (m *Machine) replyState(now core.Now, e *core.Envelope, asked *core.GossipState, sender core.Member) core.GossipState {
	state := m.gossipState(m.answerDigest(now, &asked.Digest))
	if i, ok := m.findPeer(e.From); ok && m.peers[i].rec.Start != sender.Start {
		state.Members = append(state.Members, m.peers[i].rec)
	}
	state.Members = m.appendRecords(state.Members, m.requestedRecords(asked.Wants))
	known, decided := e.Stamp, asked.Decided
	if sender.Site != m.self.Site {
		known, decided = versionOfSite(asked.Sites, m.self.Site)
	}
	if known.Older(m.published.Stamp()) {
		state.Layouts = m.published
	}
	if decided < m.decisions.state.Number {
		state.Decisions = m.decisions.state
	}
	m.addNewsOfSites(&state, asked, &core.SiteVersion{Name: sender.Site, Stamp: e.Stamp, Decided: asked.Decided})
	return state
}

// ownRecord returns a message with this node's own record only.
func (m *Machine) ownRecord(cluster uint64) core.GossipState {
	return core.GossipState{Cluster: cluster, Site: m.self.Site, Sites: m.siteVersions(), Members: []core.Member{m.self}}
}

// joinerState returns a message that asks to join a cluster. It has this node's own record, and
// the candidates if this node expects others.
func (m *Machine) joinerState() core.GossipState {
	rec := persistentPart(m.self)
	rec.State = core.Joining
	state := core.GossipState{Members: []core.Member{rec}}
	m.addCandidates(&state)
	return state
}

// Deliver handles a Gossip or GossipReply message.
func (m *Machine) Deliver(now core.Now, e *core.Envelope, out *core.Out) {
	m.detectStall(now)
	switch {
	case !m.canSend():
		// This node's identity is not durable yet, so it must not answer. The sender
		// tries again.
	case now.Mono >= e.Deadline:
		m.counters.Expired++
	case e.Reply && e.To != "" && e.To != m.self.ID:
		m.counters.Invalid++ // the answer is for the node that had this address before
	default:
		m.receive(now, e, out)
	}
	m.finishStep(now, out)
}

func (m *Machine) receive(now core.Now, e *core.Envelope, out *core.Out) {
	switch msg := e.Msg.(type) {
	case *core.Gossip:
		m.handleRequest(now, e, &msg.State, out)
	case *core.GossipReply:
		m.handleReply(now, e, &msg.State, out)
	case *core.Vote:
		if e.Cluster == m.cluster && m.cluster != 0 {
			m.handleVote(now, e, &msg.Question, out)
		}
	case *core.Voted:
		if e.Cluster == m.cluster && m.cluster != 0 {
			m.handleVoted(now, e, &msg.Answer, out)
		}
	default:
		m.counters.Invalid++
	}
}

// handleRequest answers a gossip request. The request may be meant for the node that had
// this address before. It gets a normal answer, so that both nodes learn each other's
// addresses.
func (m *Machine) handleRequest(now core.Now, e *core.Envelope, state *core.GossipState, out *core.Out) {
	sender, ok := senderRecord(e, state)
	switch {
	case !ok:
		m.counters.Invalid++
	case sender.ID == m.self.ID && sender.Start == m.self.Start:
		if s := m.seedOf(e); s != nil {
			m.noteWrongSeed(now, s, ownNode)
		}
		m.redialWrongAddress(e, &sender)
	case m.founderLeft(now, &sender, state.Cluster):
		m.leaveForming(now, out)
	case state.Cluster == 0:
		m.hearCandidates(now, &sender, state)
		m.answerJoiner(now, e, sender, state.Format, out)
	case state.Cluster != m.cluster:
		m.counters.Foreign++
		m.sendReply(now, e, sender.Addr, m.ownRecord(m.joinableCluster(sender.ID)), out)
	case m.isRemoved(&sender):
		state := m.ownRecord(m.cluster)
		state.Site, state.Decisions = m.removalOf(&sender)
		m.sendReply(now, e, sender.Addr, state, out)
	case m.isFromOlder(e, state):
		m.refuseOlder(now, &sender, state.Format)
	default:
		m.mergeState(now, e, state, sender, out)
		if m.canSend() { // false if the request has raised this node's incarnation
			m.sendReply(now, e, sender.Addr, m.replyState(now, e, state, sender), out)
		}
	}
}

func (m *Machine) handleReply(now core.Now, e *core.Envelope, state *core.GossipState, out *core.Out) {
	sender, ok := senderRecord(e, state)
	if !ok {
		m.counters.Invalid++
		return
	}
	s := m.seedOf(e)
	wasForeign := s != nil && m.isForeign(s)
	if s != nil {
		s.setAnswer(now, inCluster, state.Cluster, "")
	}
	m.redialWrongAddress(e, &sender)
	switch {
	case m.founderLeft(now, &sender, state.Cluster):
		m.leaveForming(now, out)
	case state.Cluster == 0:
		m.hearCandidates(now, &sender, state)
		switch {
		case s == nil:
		case s.addr == sender.Addr: // a new connection would lead to the same node
			s.setAnswer(now, noCluster, 0, "")
		default:
			m.noteWrongSeed(now, s, noCluster)
		}
	case m.isFromOlder(e, state):
		m.refuseOlder(now, &sender, state.Format)
	case state.Cluster == m.cluster:
		if m.mergeState(now, e, state, sender, out) {
			m.recordAnswer(now, e)
			m.handleProbeResult(now, e, true)
			m.handleDigestAnswer(now, e, &state.Digest, out)
		}
	case s != nil && (m.cluster == 0 || m.leaving && s.asked):
		m.handleJoinAnswer(now, s, e, state, out)
	case m.expects() && e.Req == m.reqID(e.Req.Slot()): // a candidate has found a cluster
		m.handleJoinAnswer(now, &seed{addr: sender.Addr}, e, state, out)
	default:
		m.counters.Foreign++
		if s != nil && !wasForeign && s == m.firstSeed() {
			m.nextSeedRequest = now.Mono // join before a client writes a key
		}
	}
}

// mergeState merges the records and layouts of another member's message. It returns false
// if the sender is not the process that this node knows as this member. Another live
// process has this ID then, and the rest of the message is ignored.
func (m *Machine) mergeState(now core.Now, e *core.Envelope, state *core.GossipState, sender core.Member, out *core.Out) bool {
	foreign := sender.Site != m.self.Site
	if !foreign && !m.plausibleStamp(e.Stamp) {
		m.counters.Invalid++
		return false
	}
	own := state.Site == m.self.Site
	if own {
		out.Failed = m.learn(now, e.From, &state.Decisions)
	}
	if out.Failed != nil {
		return false
	}
	if m.isRemoved(&sender) {
		if removes(&state.Decisions, &m.self) { // two datacentres have removed each other
			m.expelledBy = e.From
		}
		return false
	}
	if own && removes(&state.Decisions, &m.self) {
		return false
	}
	if !foreign {
		m.noteLayoutNumber(e.Stamp)
	}
	m.mergeRecords(now, e.From, state.Members)
	if own {
		m.adoptLayouts(state.Layouts)
	} else if out.Failed = m.learnSite(now, e.From, state); out.Failed != nil {
		return false
	}
	i, found := m.findPeer(e.From)
	if !found || m.peers[i].rec.Start != sender.Start {
		return false
	}
	p := m.peers[i]
	m.handleDiskStamps(now, p, e, state, out)
	if f := max(state.Format, core.FormatReleased); p.format != f && !m.isTooOld(f) {
		p.format, m.trialSince, m.viewDirty, m.upkeepDue = f, now.Mono, true, true
	}
	if trip := now.Mono - time.Duration(e.Start); e.Reply && e.Req == m.reqID(e.Req.Slot()) && trip >= 0 {
		m.viewDirty = p.health.link.add(trip) || m.viewDirty
		m.compareClock(now, p, trip, state.Wall)
	}
	if foreign {
		p.stamp, p.decided = versionOfSite(state.Sites, m.self.Site)
		return true
	}
	p.stamp, p.decided = e.Stamp, state.Decided
	if m.layouts.Stamp().Older(e.Stamp) || p.decided > m.decisions.state.Number {
		m.gossipNow(now, p, out)
	}
	return true
}

// isRemoved reports whether a member's disk was removed from the cluster.
func (m *Machine) isRemoved(rec *core.Member) bool {
	return !bug.On(bug.AcceptRemoved) && m.anyDecisions(func(s *decision.State) bool { return removes(s, rec) })
}

// removes reports whether decisions have removed a member's disk, alone or with its site.
func removes(s *decision.State, rec *core.Member) bool {
	_, removed := s.FindRemoved(rec.Disk())
	return removed || s.HasRemovedSite(rec.Site) && !bug.On(bug.RemoveKnownDisks)
}

// recordAnswer records that a member has answered a request, so both directions of the
// connection work.
func (m *Machine) recordAnswer(now core.Now, e *core.Envelope) {
	if i, ok := m.findPeer(e.From); ok {
		p := m.peers[i]
		if p.requestedAt > 0 {
			m.exchangeTimes.Observe(now.Mono - p.requestedAt)
			if p.requestedAt >= m.stoppedAt {
				p.lastGossip = now.Mono
			}
			p.requestedAt = 0
		}
		m.recordReport(now, p, core.PeerReport{Peer: e.From, OK: 1})
	}
}

// SendFailed tells the machine that a message was certainly not sent. The next round
// sends a new one.
func (m *Machine) SendFailed(now core.Now, e *core.Envelope, out *core.Out) {
	m.detectStall(now)
	if i, ok := m.findPeer(e.To); ok {
		m.recordReport(now, m.peers[i], core.PeerReport{Peer: e.To, Failed: 1})
	}
	m.handleProbeResult(now, e, false)
	m.finishStep(now, out)
}

// senderRecord returns the record of a message's sender. ok is false if the message does
// not have it, or if it is invalid.
func senderRecord(e *core.Envelope, state *core.GossipState) (rec core.Member, ok bool) {
	if len(state.Members) > id.MaxMembers {
		return core.Member{}, false
	}
	i := slices.IndexFunc(state.Members, func(rec core.Member) bool { return rec.ID == e.From })
	if i < 0 {
		return core.Member{}, false
	}
	rec = state.Members[i]
	return rec, checkMember(rec) == nil && rec.Incarnation > 0
}
