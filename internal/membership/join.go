package membership

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/ring"
)

// seedAnswer is the latest answer of a seed.
type seedAnswer uint8

const (
	noAnswer   seedAnswer = iota // it has not answered yet
	ownAddress                   // it is this node's own address, which is never asked
	ownNode                      // its name led to this node, but may lead to another one next time
	noCluster                    // it is not in a cluster
	refused                      // it refuses to admit this node
	inCluster                    // it is a member of a cluster
)

// seed is the address of a node through which this node joins, with its latest answer.
type seed struct {
	addr       string
	configured bool // it is in Config.Seeds, and not only in a Join request
	asked      bool // the latest request of askSeeds has asked it to admit this node
	latest     seedAnswer
	answeredAt time.Duration // when the latest answer arrived
	cluster    uint64        // of an answer inCluster or refused
	reason     string        // of an answer refused
}

func (s *seed) setAnswer(now core.Now, a seedAnswer, cluster uint64, reason string) {
	s.answeredAt, s.latest, s.cluster, s.reason = now.Mono, a, cluster, reason
}

// noteWrongSeed records that a seed's address led to a node that cannot help, and asks
// the transport for a new connection. The seed's name may lead to another node by now.
func (m *Machine) noteWrongSeed(now core.Now, s *seed, a seedAnswer) {
	s.setAnswer(now, a, 0, "")
	m.redial = append(m.redial, s.addr)
}

// join is a waiting Join request.
type join struct {
	request   *core.Request
	seeds     []int // indexes into Machine.seeds
	startedAt time.Duration
	deadline  time.Duration

	// refusedAt is when a seed first refused this node, or core.Never. The refusal may be
	// caused by an earlier instance that has just stopped. So it is final only when it
	// has lasted for longer than this instance could cause it.
	refusedAt time.Duration
}

func (m *Machine) addSeed(addr string) int {
	if i := slices.IndexFunc(m.seeds, func(s seed) bool { return s.addr == addr }); i >= 0 {
		return i
	}
	s := seed{addr: addr, configured: slices.Contains(m.cfg.Seeds, addr)}
	if addr == m.cfg.Addr {
		s.latest = ownAddress
	}
	m.seeds = append(m.seeds, s)
	return len(m.seeds) - 1
}

// hasOtherSeeds reports whether this node has a seed other than its own address.
func (m *Machine) hasOtherSeeds() bool {
	return slices.ContainsFunc(m.seeds, func(s seed) bool { return s.latest != ownAddress })
}

// Join makes this node a member of its seeds' cluster. The reply comes when the node has
// stored the cluster, members and layouts durably, or has failed to join.
func (m *Machine) Join(now core.Now, j *core.Request, out *core.Out) {
	m.detectStall(now)
	if code, why := m.checkJoin(j); code != core.CodeOK {
		out.Replies = append(out.Replies, core.Reply{Request: j, Result: core.Result{Code: code}, Detail: why})
		m.finishStep(now, out)
		return
	}
	waiting := join{request: j, startedAt: now.Mono, deadline: j.Deadline, refusedAt: core.Never}
	for _, addr := range j.Seeds {
		if i := m.addSeed(addr); !slices.Contains(waiting.seeds, i) {
			waiting.seeds = append(waiting.seeds, i)
		}
	}
	m.joins = append(m.joins, waiting)
	m.nextSeedRequest = now.Mono
	m.finishStep(now, out)
}

// checkJoin returns why a Join request is refused, or core.CodeOK.
func (m *Machine) checkJoin(j *core.Request) (core.Code, string) {
	bad := slices.IndexFunc(j.Seeds, func(addr string) bool { return addr == "" || len(addr) > maxAddrBytes })
	switch {
	case len(j.Seeds) == 0:
		return core.CodeRefused, "no seed is given; give the address of at least one node of the cluster"
	case bad >= 0:
		return core.CodeRefused, fmt.Sprintf("seed %d has %d bytes; 1 to %d are allowed", bad+1, len(j.Seeds[bad]), maxAddrBytes)
	case len(m.seeds)+len(j.Seeds) > MaxSeeds:
		return core.CodeRefused, fmt.Sprintf("%d seeds, with the earlier ones; at most %d are allowed", len(m.seeds)+len(j.Seeds), MaxSeeds)
	case len(m.joins) >= maxJoins:
		return core.CodeOverloaded, fmt.Sprintf("%d join requests are waiting already; try again when one has ended", len(m.joins))
	}
	return core.CodeOK, ""
}

// needsSeeds reports whether this node must ask its seeds.
func (m *Machine) needsSeeds() bool {
	return len(m.joins) > 0 || m.cluster == 0 && m.hasOtherSeeds() || m.expects() || m.checksSeeds()
}

// askSeeds sends a request to the seeds: to all of them if this node has no cluster,
// otherwise to those of the waiting Join requests, or to the configured ones.
func (m *Machine) askSeeds(now core.Now, out *core.Out) {
	if m.checksSeeds() {
		m.checkSeeds(now, out)
		return
	}
	m.leaving = len(m.joins) > 0 && m.cluster != 0 && m.reasonToStay(now, out) == ""
	cluster := m.cluster
	if m.leaving {
		cluster = 0
	}
	for i, s := range m.seeds {
		wanted := m.cluster == 0 || slices.ContainsFunc(m.joins, func(j join) bool { return slices.Contains(j.seeds, i) })
		if wanted && s.latest != ownAddress {
			m.seeds[i].asked = cluster == 0
			m.sendToSeed(now, i, cluster, out)
		}
	}
	if m.expects() {
		m.askCandidates(now, out)
	}
}

// isAlone reports whether this node is the only member of its cluster.
func (m *Machine) isAlone() bool {
	layouts := m.layouts.Live
	return len(m.peers) == 0 && len(layouts) == 1 && len(layouts[0].Members()) == 1 && layouts[0].Has(m.self.ID)
}

// reasonToStay returns why this node must not leave its cluster, or "" if it may leave.
func (m *Machine) reasonToStay(now core.Now, out *core.Out) string {
	if m.cluster == 0 {
		return ""
	}
	if !m.isAlone() {
		return fmt.Sprintf("this node is in cluster %016x with %d members", m.cluster, len(m.peers)+1)
	}
	if now.Mono < m.lastJoinerUntil {
		return fmt.Sprintf("node %s is joining this node's cluster %016x", m.lastJoiner, m.cluster)
	}
	found, err := m.hasData()
	if err != nil {
		out.Failed = err
		return err.Error()
	}
	if found {
		return fmt.Sprintf("this node has keys of its own cluster %016x", m.cluster)
	}
	return ""
}

// joinableCluster returns the cluster that another node may join through this node, or 0.
func (m *Machine) joinableCluster(joiner id.Node) uint64 {
	if m.leaving || m.forming() && !m.admitsToForming(joiner) {
		return 0
	}
	return m.cluster
}

// seedOf returns the seed that a reply comes from. It returns nil if the reply is from a
// member, or belongs to an earlier start of this node.
func (m *Machine) seedOf(e *core.Envelope) *seed {
	slot := e.Req.Slot()
	if e.Req != m.reqID(slot) || int(slot) >= len(m.seeds) {
		return nil
	}
	return &m.seeds[slot]
}

// answerJoiner answers a node that has no cluster.
func (m *Machine) answerJoiner(now core.Now, e *core.Envelope, joiner core.Member, format core.Format, out *core.Out) {
	state := m.ownRecord(m.joinableCluster(joiner.ID))
	holder, taken := m.liveHolder(now, joiner)
	switch {
	case state.Cluster == 0:
		// This node is joining a cluster itself. The joiner gets an answer without a
		// cluster, and waits.
		m.addCandidates(&state)
	case m.isGoneOwner(joiner.ID):
		state.Refusal = fmt.Sprintf("node %s was removed, and the others still take over its partitions; it can join when that is done", joiner.ID)
	case m.isTooOld(format), format < core.FormatDecisions && (m.decisions.state.Ordered() || m.forming()):
		state.Refusal = "the node's release is too old for this cluster; install the release of the other nodes"
	case taken:
		m.counters.Taken++
		if holder.ID != m.self.ID {
			state.Members = append(state.Members, holder)
		}
	case !m.isKnown(joiner.ID) && len(m.peers)+1 >= id.MaxMembers:
		m.counters.Full++
	case len(m.published.Live) > 0:
		m.lastJoiner, m.lastJoinerUntil = joiner.ID, now.Mono+id.MaxMessageAge
		state = m.joinState(&joiner)
	}
	m.sendReply(now, e, joiner.Addr, state, out)
}

// joinState returns what a joiner needs to become a member: the layouts and as many
// members as fit into a message.
func (m *Machine) joinState(joiner *core.Member) core.GossipState {
	state := m.ownRecord(m.cluster)
	state.Site = m.siteOf(joiner)
	state.Layouts, state.Decisions = m.siteState(state.Site)
	if i, ok := m.findPeer(joiner.ID); ok { // the joiner's previous instance
		state.Members = append(state.Members, m.peers[i].rec)
	}
	others := slices.DeleteFunc(slices.Clone(m.byHash), func(p hashedMember) bool {
		return p.peer != nil && p.peer.rec.ID == joiner.ID
	})
	state.Members = m.appendRecords(state.Members, others)
	return state
}

// isGoneOwner reports whether a node was removed and is still a member of a live layout.
func (m *Machine) isGoneOwner(n id.Node) bool {
	return slices.ContainsFunc(m.layouts.Live, func(l *ring.Layout) bool { return m.isGone(n, l) })
}

func (m *Machine) isKnown(n id.Node) bool {
	_, ok := m.record(n)
	return ok
}

// liveHolder returns the record of a live instance that already uses a joiner's ID.
func (m *Machine) liveHolder(now core.Now, joiner core.Member) (core.Member, bool) {
	if joiner.ID == m.self.ID {
		return m.self, true
	}
	i, found := m.findPeer(joiner.ID)
	if !found || m.peers[i].canBeReplacedBy(now.Mono, m.silenceTimeout(), joiner) {
		return core.Member{}, false
	}
	return m.peers[i].rec, true
}

// handleJoinAnswer handles a seed's answer while this node looks for a cluster.
func (m *Machine) handleJoinAnswer(now core.Now, s *seed, e *core.Envelope, state *core.GossipState, out *core.Out) {
	if len(state.Layouts.Live) == 0 {
		s.setAnswer(now, refused, state.Cluster, m.refusalReason(e, state))
		return
	}
	if checkLayouts(state.Layouts) != nil || tooFarAhead(state.Layouts.Stamp().Layout.Number, 0) {
		m.counters.Invalid++
		s.setAnswer(now, refused, state.Cluster, fmt.Sprintf("seed %s sent invalid layouts", s.addr))
		return
	}
	if err := checkFormat(&state.Decisions); err != nil {
		s.setAnswer(now, refused, state.Cluster, err.Error())
		return
	}
	if m.reasonToStay(now, out) != "" {
		m.leaving = false // joinResult returns the reason
		return
	}
	m.joinCluster(now, state)
}

func (m *Machine) refusalReason(e *core.Envelope, state *core.GossipState) string {
	if state.Refusal != "" {
		return state.Refusal
	}
	for _, rec := range state.Members {
		if rec.ID == m.self.ID {
			return fmt.Sprintf("node ID %s is already used by the live node at %s; give this node another ID, stop the other node, or wait some seconds if it has stopped", rec.ID, rec.Addr)
		}
	}
	return fmt.Sprintf("node %s admits no more members; a cluster has at most %d", e.From, id.MaxMembers)
}

// joinCluster replaces this node's cluster with the one in a seed's answer.
func (m *Machine) joinCluster(now core.Now, state *core.GossipState) {
	m.forgetCluster()
	m.cluster, m.decisions.state, m.founding = state.Cluster, state.Decisions, founding{}
	m.self.Site = state.Site
	m.dirty.decisions, m.dirty.votes, m.dirty.sites = true, true, state.Site != ""
	m.disk.remembered = max(m.disk.remembered, min(state.Remembers, maxStamp))
	m.setLayouts(state.Layouts)
	m.noteSites(state)
	for _, rec := range state.Members {
		if rec.ID == m.self.ID && rec.Start != m.self.Start && rec.Incarnation >= m.self.Incarnation {
			m.refute(rec.Incarnation) // the seed assumes that this earlier instance has stopped
			continue
		}
		m.mergeRecords(now, "", []core.Member{rec})
	}
	m.dirty.identity, m.dirty.members = true, true
	m.wantedStale, m.viewDirty, m.changed = true, true, true
	m.judgeClock(now)
	m.nextRound = now.Mono + m.withJitter(m.cfg.GossipInterval)
	if m.lacksSite() {
		m.nextRound = now.Mono
	}
}

// forgetCluster forgets the members and decisions of this node's cluster.
func (m *Machine) forgetCluster() {
	m.removePeers(func(*peer) bool { return true })
	m.duplicate, m.leaving, m.statusesStale = nil, false, true
	m.self.State, m.self.Stamp, m.self.Synced = core.Joining, core.Stamp{}, ring.Name{}
	clear(m.reports)
	m.self.Site, m.publishedSite, m.sites, m.unheard = "", "", nil, nil
	m.maxNumber = 0
	m.decisions = decisions{round: m.decisions.round, changes: m.decisions.changes}
	m.disk.startedEmpty, m.disk.confirmed, m.disk.serving = true, true, true
}

// finishJoins answers the Join requests that have succeeded or failed.
func (m *Machine) finishJoins(now core.Now, out *core.Out) {
	waiting := m.joins[:0]
	for _, j := range m.joins {
		code, why := m.joinResult(now, &j, out)
		if code == 0 {
			waiting = append(waiting, j)
			continue
		}
		out.Replies = append(out.Replies, core.Reply{Request: j.request, Result: core.Result{Code: code}, Detail: why})
	}
	m.joins = waiting
	foreign := m.foreignSeed()
	if foreign == nil {
		m.notJoined = ""
	}
	if len(m.joins) == 0 && (foreign == nil || !foreign.asked) {
		m.leaving = false
	}
}

// joinResult returns the result of a Join request, or 0 while it must wait. The request
// succeeds when this node is durably in the same cluster as one of the seeds.
func (m *Machine) joinResult(now core.Now, j *join, out *core.Out) (core.Code, string) {
	joined := m.layoutsDurable() && m.cluster != 0
	if joined && (m.seedThat(j, inCluster, m.cluster) != nil || m.hasOnlyOwnAddress(j)) {
		return core.CodeOK, ""
	}
	if s := m.seedThat(j, inCluster, 0); s != nil && joined && !m.leaving {
		if why := m.reasonToStay(now, out); why != "" {
			return core.CodeRefused, fmt.Sprintf("%s, and seed %s is in cluster %016x; start this node with an empty data directory to join another cluster",
				why, s.addr, s.cluster)
		}
	}
	refusal := m.seedThat(j, refused, 0)
	if refusal == nil {
		j.refusedAt = core.Never
	} else {
		j.refusedAt = min(j.refusedAt, now.Mono)
		if now.Mono-j.refusedAt > m.silenceTimeout()+m.cfg.GossipInterval || now.Mono >= j.deadline {
			return core.CodeRefused, refusal.reason
		}
	}
	if now.Mono >= j.deadline {
		return core.CodeTimeout, "still waiting for " + m.describeSeeds(j.seeds)
	}
	return 0, ""
}

// seedThat returns a seed of the Join request that has given this answer since the
// request began, or nil. If cluster is not 0, the seed must be in this cluster.
func (m *Machine) seedThat(j *join, a seedAnswer, cluster uint64) *seed {
	for _, i := range j.seeds {
		s := &m.seeds[i]
		if s.latest == a && s.answeredAt >= j.startedAt && (cluster == 0 || s.cluster == cluster) {
			return s
		}
	}
	return nil
}

// hasOnlyOwnAddress reports whether all seeds of the Join request are this node's own
// address.
func (m *Machine) hasOnlyOwnAddress(j *join) bool {
	return !slices.ContainsFunc(j.seeds, func(i int) bool { return m.seeds[i].latest != ownAddress })
}

// describeSeeds describes what the seeds must do so that this node can join. The text
// follows the words "waits for".
func (m *Machine) describeSeeds(seeds []int) string {
	var unanswered, clusterless, toSelf []string
	for _, i := range seeds {
		s := &m.seeds[i]
		switch s.latest {
		case noAnswer:
			unanswered = append(unanswered, s.addr)
		case noCluster:
			clusterless = append(clusterless, s.addr)
		case ownNode:
			toSelf = append(toSelf, s.addr)
		case refused:
			return "a seed to admit this node: " + s.reason
		case ownAddress, inCluster:
		}
	}
	var parts []string
	if m.expects() {
		text, enough := m.describeCandidates()
		if enough {
			return text
		}
		parts, clusterless = append(parts, text), nil
	}
	if len(unanswered) > 0 {
		parts = append(parts, "seeds "+strings.Join(unanswered, ", ")+" to answer")
	}
	if len(clusterless) > 0 {
		parts = append(parts, "seeds "+strings.Join(clusterless, ", ")+" to be in a cluster; start one node without seeds, and do not let two nodes join each other")
	}
	if len(toSelf) > 0 {
		parts = append(parts, "seeds "+strings.Join(toSelf, ", ")+" to lead to another node; they lead to this one")
	}
	if len(parts) == 0 {
		return "the cluster's members and layouts to be stored on disk"
	}
	return strings.Join(parts, "; ")
}
