package membership

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/breaker"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/ring"
)

// peer is another member as this node sees it.
type peer struct {
	rec   core.Member
	stamp core.Stamp // newest layouts that the peer is known to have
	// diskStamp is the newest stamp of the peer's disk that this node has received, over
	// all instances of the peer.
	diskStamp   uint64
	stampsStart uint64 // the start of the peer that has last said which stamp of this node it remembers

	decided       uint64 // number of the newest decision that the peer is known to have
	sentDecisions uint64 // number of the newest decisions that were sent to the peer

	format     core.Format   // newest message format that the peer reads; 0: unknown
	older      bool          // the peer's program is too old for the cluster
	lastAnswer time.Duration // when the peer last answered a request; 0: not since both have started
	lastGossip time.Duration // when the peer last answered a gossip request

	lastExtra   time.Duration // when the peer last got a request outside of the rounds
	requestedAt time.Duration // when the peer got a gossip request that it has not answered yet; 0: none
	lastSent    core.Stamp    // newest layouts that were sent to the peer

	sendsLeft int  // number of messages that still include the peer's record as an update
	queued    bool // the peer is in Machine.updates

	// lastHeard is when the peer last had a new heartbeat or answered. It begins with
	// this node's start, and everHeard is false until the first sign of life. Unlike
	// health.lastSeen, it is not corrected when this node has stalled.
	lastHeard time.Duration
	everHeard bool

	// clockOrigin is the time of the peer's wall clock at which this node's Mono was 0.
	clockOrigin time.Duration
	clockKnown  bool // clockOrigin is set

	health health

	breaker       breaker.Breaker
	probeDeadline time.Duration // when the probes of a half-open breaker count as failed; 0: there are none
}

// canBeReplacedBy reports whether this node accepts a record for the peer's ID. A record
// of another instance is accepted if the address is the same or the current instance has
// been silent for long enough.
func (p *peer) canBeReplacedBy(now, silenceTimeout time.Duration, rec core.Member) bool {
	return rec.Instance == p.rec.Instance || rec.Addr == p.rec.Addr || now-p.health.lastSeen > silenceTimeout
}

// findPeer returns the index of the peer in m.peers, or the index at which to insert it.
func (m *Machine) findPeer(n id.Node) (int, bool) {
	return findPeerIn(m.peers, n)
}

func findPeerIn(peers []*peer, n id.Node) (int, bool) {
	return slices.BinarySearchFunc(peers, n, func(p *peer, n id.Node) int { return cmp.Compare(p.rec.ID, n) })
}

// mergeRecords merges the records in a message. from is its sender, or empty if it is not known.
func (m *Machine) mergeRecords(now core.Now, from id.Node, records []core.Member) {
	for _, rec := range records {
		switch {
		case checkMember(rec) != nil || rec.Incarnation == 0 || !m.plausibleRecord(&rec):
			m.counters.Invalid++
		case rec.ID == m.self.ID:
			m.handleOwnRecord(now, rec)
		default:
			m.mergePeer(now, rec, rec.ID == from)
		}
	}
}

// plausibleRecord reports whether the numbers of a record are within maxLead of the known
// ones.
func (m *Machine) plausibleRecord(rec *core.Member) bool {
	known, _ := m.record(rec.ID)
	return m.plausibleStamp(rec.Stamp) && !tooFarAhead(rec.Incarnation, known.Incarnation) && !tooFarAhead(max(rec.Heartbeat, rec.Changed), known.Heartbeat)
}

// mergePeer takes another member's record if it is newer than the known one, or if it completes that one.
// own says that the member itself has sent it.
func (m *Machine) mergePeer(now core.Now, rec core.Member, own bool) {
	if m.isRemoved(&rec) {
		return
	}
	foreign := rec.Site != m.self.Site
	if !foreign {
		m.noteLayoutNumber(rec.Stamp)
	}
	i, found := m.findPeer(rec.ID)
	if !found {
		if len(m.peers)+1 >= id.MaxMembers {
			m.counters.Full++
			return
		}
		p := &peer{
			rec: rec, stamp: rec.Stamp, lastExtra: now.Mono - m.minExtraGap(), lastHeard: now.Mono,
			health: newHealth(now.Mono), breaker: breaker.New(m.cfg.Breaker),
		}
		if foreign {
			p.stamp = core.Stamp{}
		}
		m.peers = slices.Insert(m.peers, i, p)
		m.insertByHash(p)
		m.queueUpdate(p)
		if m.decisions.state.HasRemoved(rec.ID) { // the transport may still wait after failures
			m.reached = append(m.reached, rec.Addr)
		}
		m.noteStatusChange(rec.ID, core.NoStatus, core.Alive)
		m.updateStatus(now, p)
		m.dirty.members, m.viewDirty, m.wantedStale, m.phaseCheckDue, m.upkeepDue, m.changed = true, true, true, true, true, true
		return
	}
	p := m.peers[i]
	if !rec.Newer(p.rec) && (!own || !completes(rec, p.rec)) {
		if rec.Start == p.rec.Start && rec.Incarnation == p.rec.Incarnation && rec.Heartbeat > p.rec.Heartbeat {
			m.setHeartbeat(now, hashedMember{peer: p}, rec.Heartbeat)
		}
		return
	}
	if !p.canBeReplacedBy(now.Mono, m.silenceTimeout(), rec) {
		m.counters.Taken++
		return
	}
	m.replaceRecord(now, p, rec)
	m.recordHeartbeat(now, p)
}

// completes reports whether two records are of the same change, and differ. Then the known one came through a
// node of an older release, which passes on only the fields that it knows.
func completes(rec, known core.Member) bool {
	rec.Heartbeat = known.Heartbeat
	return rec.Start == known.Start && rec.Incarnation == known.Incarnation && rec.Changed == known.Changed && rec != known
}

// replaceRecord stores a newer record of a peer, and marks everything that depends on it
// as out of date.
func (m *Machine) replaceRecord(now core.Now, p *peer, rec core.Member) {
	old := p.rec
	p.rec = rec
	if rec.Start == old.Start && rec.Incarnation == old.Incarnation {
		p.rec.Heartbeat = max(rec.Heartbeat, old.Heartbeat)
	}
	m.queueUpdate(p)
	switch {
	case rec.Site != m.self.Site:
		if rec.Instance != old.Instance || rec.Site != old.Site {
			p.stamp, p.decided = core.Stamp{}, 0 // what it knows of this site, it says itself
		}
	case rec.Instance != old.Instance || rec.Site != old.Site || p.stamp.Older(rec.Stamp):
		p.stamp = rec.Stamp
	}
	m.statusesStale, m.upkeepDue = true, true
	if rec.Start != old.Start {
		status, announced := p.health.status, p.health.announced
		p.health = newHealth(now.Mono)
		p.health.status, p.health.announced = status, announced // keep the status, so that updateStatus reports the change
		p.format, p.lastAnswer, p.clockKnown = 0, 0, false
		m.resetBreaker(p)
	}
	if rec.Addr != old.Addr || rec.Start != old.Start {
		m.reached = append(m.reached, rec.Addr)
	}
	if rec.Addr != old.Addr || rec.Start != old.Start || rec.State != old.State || rec.Site != old.Site {
		m.viewDirty = true
	}
	if rec.Stamp != old.Stamp || rec.Synced != old.Synced {
		m.phaseCheckDue = true
	}
	if rec.State != old.State || rec.Site != old.Site || ringMember(rec) != ringMember(old) {
		m.wantedStale = true
	}
	if persistentPart(rec) != persistentPart(old) {
		m.dirty.members = true
	}
}

// persistentPart returns the record without the fields that are not persisted.
func persistentPart(m core.Member) core.Member {
	m.Heartbeat, m.Changed, m.Stamp, m.Synced = 0, 0, core.Stamp{}, ring.Name{}
	return m
}

// refutedProcess names a process with this node's ID, and the incarnation with which this
// node refuted its record.
type refutedProcess struct{ start, incarnation uint64 }

// handleOwnRecord handles a record with this node's ID from another node's message.
func (m *Machine) handleOwnRecord(now core.Now, rec core.Member) {
	switch {
	case rec.Incarnation < m.self.Incarnation:
	case rec.Start == m.self.Start:
		if rec.Newer(m.self) {
			m.refute(rec.Incarnation) // the machine was reset to a snapshot, and this record is from later
		}
	case rec.Addr == m.self.Addr:
		m.refuteRecord(rec) // this process has the address, so the other one has stopped
	case rec.Instance == m.self.Instance && !m.isLiveDuplicate(rec):
		m.refuteRecord(rec) // probably an earlier start of this node
	case m.duplicate == nil || rec.Start != m.duplicate.Start || rec.Newer(*m.duplicate) || rec.Heartbeat > m.duplicate.Heartbeat:
		m.duplicate, m.duplicateSeen = &rec, now.Mono
	}
}

// isLiveDuplicate reports whether another process with this node's data directory is
// alive. It is alive if it has refuted this node's refutation with a higher incarnation.
// If both processes have refuted each other at the same time, the one with the lower
// start number continues.
func (m *Machine) isLiveDuplicate(rec core.Member) bool {
	if rec.Start != m.refuted.start {
		return false
	}
	return rec.Incarnation > m.refuted.incarnation || rec.Incarnation == m.refuted.incarnation && rec.Start < m.self.Start
}

// refuteRecord refutes the record of a process that has probably stopped.
func (m *Machine) refuteRecord(rec core.Member) {
	m.refute(rec.Incarnation)
	m.refuted = refutedProcess{rec.Start, m.self.Incarnation}
}

// checkDuplicate takes this node's ID back when the duplicate has been silent for long
// enough. Until then it increments Counters.Taken in each round, so that an alert stays
// active.
func (m *Machine) checkDuplicate(now core.Now) {
	if m.duplicate == nil {
		return
	}
	silent := now.Mono-m.duplicateSeen > m.silenceTimeout()
	if !silent && m.duplicate.Incarnation >= m.self.Incarnation {
		m.counters.Taken++
		return
	}
	if silent && m.duplicate.Incarnation >= m.self.Incarnation {
		m.refuteRecord(*m.duplicate)
	}
	m.duplicate, m.disk.due = nil, now.Mono // a new disk stamp is due when peers have confirmed the disk
}

// allMembers returns a new slice with the records of all members, including this node,
// sorted by ID.
func (m *Machine) allMembers() []core.Member {
	all := make([]core.Member, 0, len(m.peers)+1)
	for _, p := range m.peers {
		all = append(all, p.rec)
	}
	i, _ := m.findPeer(m.self.ID)
	return slices.Insert(all, i, m.self)
}

// ringMember returns a member as layouts describe it.
func ringMember(m core.Member) ring.Member {
	return ring.Member{ID: m.ID, Zone: m.Zone, Weight: m.Weight}
}
