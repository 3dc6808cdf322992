package membership

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"github.com/dynamo-kv/dynamo/internal/bug"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
)

// Disk stamps detect a disk that was restored from an old copy. The package documentation
// and docs/design.md, "Old disks", describe the protocol. The scenarios reap-then-restore
// and set-aside-too-much show why it is needed.
const (
	stampsRecord = "stamps"

	// heardRecord has disk.heard. It exists while the node serves an unconfirmed disk.
	heardRecord = "stamp-heard"

	// stampInterval is how often a running node writes a new stamp, with the stamps that
	// it remembers of its peers. It is short compared with id.MaxDiskAge, and long
	// compared with an fsync.
	stampInterval = time.Minute

	// confirmTimeout is how long a starting node waits for confirmations if its disk does
	// not look old. An answer takes milliseconds. If no peer can be reached, clients wait
	// for this time.
	confirmTimeout = 500 * time.Millisecond

	// confirmInterval is how often a starting node asks its peers again. A peer that is
	// also starting may not listen yet.
	confirmInterval = 200 * time.Millisecond

	// maxConfirmations is how many members must confirm a disk in a large cluster. In a
	// cluster of a thousand, each member gossips directly with a third of the others in a
	// minute. So after id.MaxDiskAge four of five have received the node's stamps.
	maxConfirmations = 16

	// maxStamp is the highest valid stamp, in the year 2116. A damaged stamp must not
	// make a node set its data aside.
	maxStamp = 1 << 62
)

// disk is what a node knows about the age of its disk. Stamps only grow. They are Unix
// nanoseconds, but grow by at least the time that has passed, even if the wall clock does
// not.
type disk struct {
	stamp      uint64        // newest durable stamp; 0: none
	pending    uint64        // stamp that is being written
	flush      uint64        // flush that contains the pending stamp; 0: none
	due        time.Duration // when to write the next stamp
	madeAt     time.Duration // when pending was created
	remembered uint64        // newest stamp that a peer remembers; the next stamp must be higher

	// heard is the newest stamp that peers may have received from earlier processes of
	// this node. A peer receives no newer stamp until it has said which one it remembers.
	// Otherwise a node would overwrite the proof that its disk is old. heardStored says
	// that heard is on the disk, because the stamp there is newer than what peers have
	// received. heardPending says whether it will be there when the pending stamp is
	// durable.
	heard                     uint64
	heardStored, heardPending bool

	// serving says that the shards use the data. confirmed says that enough members have
	// answered and none has proved that the disk is an old copy, or that there are no
	// other members. A node that serves an unconfirmed disk sends data only to members
	// that have answered.
	serving, confirmed bool
	// confirmedBy has the members that have confirmed the disk, and so get the newest stamp. One that is removed
	// stays in it: it may join again, and remember a stamp that it got before this node heard of the removal.
	confirmedBy map[id.Node]bool
	// old says that the stamp is older than id.MaxDiskAge by the wall clock. Such a disk
	// is not served before it is confirmed.
	old bool
	// startedEmpty says that this process started with an empty disk. Stamps that peers
	// remember are then those of an earlier disk.
	startedEmpty bool

	serveAt          time.Duration // when to serve the disk without confirmation; core.Never: not allowed
	askAt            time.Duration // when to ask the remaining members again
	lastConfirmation time.Duration // when a member last confirmed the newest stamp
}

// diskStamps has this node's stamp and those that it remembers of its peers, sorted by
// ID.
type diskStamps struct {
	own   uint64
	peers []peerStamp
}

type peerStamp struct {
	node  id.Node
	stamp uint64
}

func encodeStamps(s diskStamps) []byte {
	b := binary.AppendUvarint([]byte{formatVersion}, s.own)
	b = binary.AppendUvarint(b, uint64(len(s.peers)))
	for _, p := range s.peers {
		b = appendString(b, string(p.node))
		b = binary.AppendUvarint(b, p.stamp)
	}
	return b
}

func decodeStamps(b []byte) (diskStamps, error) {
	d := newDecoder(b, stampsRecord)
	s := diskStamps{own: d.uvarint(math.MaxUint64)}
	for range d.uvarint(id.MaxMembers) {
		p := peerStamp{node: id.Node(d.bytes(id.MaxNodeBytes)), stamp: d.uvarint(math.MaxUint64)}
		if d.err != nil {
			break
		}
		if n := len(s.peers); n > 0 && s.peers[n-1].node >= p.node {
			d.fail("member %q must not follow %q", p.node, s.peers[n-1].node)
			break
		}
		s.peers = append(s.peers, p)
	}
	if err := d.end(); err != nil {
		return diskStamps{}, err
	}
	return s, nil
}

func (m *Machine) newStamps() diskStamps {
	s := diskStamps{own: m.disk.pending, peers: make([]peerStamp, 0, len(m.peers))}
	for _, p := range m.peers {
		s.peers = append(s.peers, peerStamp{p.rec.ID, p.diskStamp})
	}
	return s
}

func encodeHeard(stamp uint64) []byte { return binary.AppendUvarint([]byte{formatVersion}, stamp) }

func decodeHeard(b []byte) (uint64, error) {
	d := newDecoder(b, heardRecord)
	stamp := d.uvarint(math.MaxUint64)
	return stamp, d.end()
}

// loadStamps reads the stamps from the store. The peers must be loaded already.
func (m *Machine) loadStamps() error {
	s, _, err := readRecord(m.store, stampsRecord, decodeStamps)
	if err != nil {
		return err
	}
	heard, found, err := readRecord(m.store, heardRecord, decodeHeard)
	if err != nil {
		return err
	}
	m.disk.stamp, m.disk.heard, m.disk.heardStored = s.own, s.own, found
	if found {
		m.disk.heard = heard
	}
	for _, p := range s.peers {
		if i, ok := m.findPeer(p.node); ok {
			m.peers[i].diskStamp = p.stamp
		}
	}
	return nil
}

// checkDiskAge decides at the start whether peers must confirm the disk. An old copy may
// contain values whose tombstones are gone. The wall clock may be wrong, or reset
// together with the disk. So it only decides what happens if no peer answers.
func (m *Machine) checkDiskAge(now core.Now) {
	d := &m.disk
	d.due, d.madeAt, d.lastConfirmation, d.askAt = now.Mono, now.Mono, now.Mono, now.Mono
	age := now.Wall - time.Duration(min(d.stamp, math.MaxInt64))
	d.old = age > id.MaxDiskAge
	d.startedEmpty, d.confirmedBy = m.cluster == 0, make(map[id.Node]bool)
	d.confirmed = d.startedEmpty || m.cfg.ForceServe || len(m.peers) == 0 || bug.On(bug.ServeOldDisk) || !d.old && bug.On(bug.TrustClock)
	d.serving = d.confirmed
	d.serveAt = now.Mono + confirmTimeout
	if d.old {
		d.serveAt = core.Never
	}
}

// serveUnconfirmed serves a disk that does not look old when the peers have not answered
// in time, so that writes stay possible.
func (m *Machine) serveUnconfirmed(now core.Now) {
	if !m.disk.serving && m.duplicate == nil && now.Mono >= m.disk.serveAt {
		m.disk.serving, m.disk.due, m.disk.lastConfirmation, m.viewDirty = true, now.Mono, now.Mono, true
	}
}

// requestConfirmations gossips with members that have not confirmed this node's disk yet.
// In a large cluster it asks twice as many as must answer.
func (m *Machine) requestConfirmations(now core.Now, out *core.Out) {
	if m.disk.confirmed || now.Mono < m.disk.askAt {
		return
	}
	m.disk.askAt = now.Mono + min(confirmInterval, m.cfg.GossipInterval)
	if now.Mono >= m.disk.serveAt || m.disk.old {
		m.disk.askAt = now.Mono + m.cfg.GossipInterval
	}
	asked, first := 0, 0
	if len(m.peers) > 2*maxConfirmations {
		first = m.rng.IntN(len(m.peers))
	}
	for i := range m.peers {
		p := m.peers[(first+i)%len(m.peers)]
		if m.disk.confirmedBy[p.rec.ID] || p.requestedAt == now.Mono {
			continue
		}
		m.gossipWith(now, p, true, out)
		if asked++; asked == 2*maxConfirmations {
			return
		}
	}
}

// countConfirmations returns how many members of this site have confirmed the disk, and how many must: half of the
// others, but at most maxConfirmations. Another site may be cut off for long (scenario site-disk).
func (m *Machine) countConfirmations() (have, needed int) {
	others := 0
	for _, p := range m.peers {
		if p.rec.Site != m.self.Site && !bug.On(bug.CountAllSites) {
			continue
		}
		others++
		if m.disk.confirmedBy[p.rec.ID] {
			have++
		}
	}
	return have, min((others+1)/2, maxConfirmations)
}

// canStamp reports whether this node may write a new stamp. The disk must be in use, with
// no other stamp being written. A node that has a duplicate writes none, because the
// duplicate is the member.
func (m *Machine) canStamp() bool {
	return m.cluster != 0 && m.disk.serving && m.disk.flush == 0 && m.duplicate == nil
}

// nextStamp returns when to write the next stamp. The node first waits for a peer to
// confirm that it remembers no newer stamp, but not longer than silenceTimeout. If the
// machine was reset to a snapshot, a new stamp from the current wall clock would hide it.
func (m *Machine) nextStamp() time.Duration {
	if m.disk.lastConfirmation >= m.disk.due || len(m.peers) == 0 {
		return m.disk.due
	}
	return m.disk.due + m.silenceTimeout()
}

// stampDisk creates a new stamp when it is due.
func (m *Machine) stampDisk(now core.Now) {
	if !m.canStamp() || now.Mono < m.nextStamp() {
		return
	}
	d := &m.disk
	d.pending = max(d.stamp+max(1, uint64(now.Mono-d.madeAt)), d.remembered+1, uint64(max(now.Wall, 0)))
	d.madeAt, d.due = now.Mono, now.Mono+stampInterval
	m.dirty.stamps = true
}

// writeStamps writes the pending stamp. It also writes or removes heardRecord.
func (m *Machine) writeStamps(out *core.Out) {
	d := &m.disk
	d.flush, d.heardPending = m.lastFlush+1, !d.confirmed
	write := func(w core.Write) { out.Writes = append(out.Writes, w) }
	write(core.Write{Key: core.ControlKey(stampsRecord), Value: encodeStamps(m.newStamps())})
	switch {
	case d.heardPending && !d.heardStored:
		write(core.Write{Key: core.ControlKey(heardRecord), Value: encodeHeard(d.heard)})
	case !d.heardPending && d.heardStored:
		write(core.Write{Key: core.ControlKey(heardRecord), Delete: true})
	}
}

// stampDurable records that the pending stamp is durable. Only now may peers receive it.
func (m *Machine) stampDurable() {
	m.disk.flush, m.disk.stamp, m.disk.heardStored = 0, m.disk.pending, m.disk.heardPending
}

// stampToSend returns the stamp to send to a member. The newest one goes only to members
// that have confirmed the disk. While heardRecord exists, all members get disk.heard.
func (m *Machine) stampToSend(n id.Node) uint64 {
	if m.disk.confirmedBy[n] && m.disk.confirmed && !m.disk.heardStored {
		return m.disk.stamp
	}
	return m.disk.heard
}

// rememberedStamp returns the newest known stamp of a member's disk.
func (m *Machine) rememberedStamp(n id.Node) uint64 {
	if i, ok := m.findPeer(n); ok {
		return m.peers[i].diskStamp
	}
	return 0
}

// handleDiskStamps handles the two stamps in a member's message: that of the member's
// disk, and the one that it remembers of this node's disk. The second one counts only if
// the message was sent to this node's ID. The sender of a message to a seed's address
// does not know which node gets it.
func (m *Machine) handleDiskStamps(now core.Now, p *peer, e *core.Envelope, state *core.GossipState, out *core.Out) {
	if state.DiskStamp > maxStamp || state.Remembers > maxStamp {
		m.counters.Invalid++
		return
	}
	p.diskStamp = max(p.diskStamp, state.DiskStamp)
	if e.To != m.self.ID || m.duplicate != nil {
		return
	}
	d := &m.disk
	known := d.heard
	if m.disk.confirmedBy[p.rec.ID] {
		known = d.stamp
		if !e.Reply {
			return // only a reply would also contain the record of a duplicate of this node
		}
	}
	if state.Remembers > max(known, d.remembered) {
		if out.Failed = m.checkRemembered(p, state.Remembers, known); out.Failed != nil {
			return
		}
		d.remembered, d.due = state.Remembers, now.Mono // otherwise the next start would seem to use an old copy
	}
	d.lastConfirmation, p.stampsStart = now.Mono, p.rec.Start
	m.confirmDisk(now, p)
}

// checkRemembered handles a remembered stamp that is newer than any that the member can
// have received for this disk. It returns an error if the stamp proves that the data must
// not be used.
func (m *Machine) checkRemembered(p *peer, remembers, known uint64) error {
	tooOld := remembers-known > uint64(id.MaxDiskAge)
	kind := core.ErrOldDisk
	switch {
	case m.disk.startedEmpty && p.stampsStart != p.rec.Start:
		return nil // the stamp belongs to an earlier disk; a peer that restarts may find it on its own disk again
	case !m.disk.confirmedBy[p.rec.ID] && m.cfg.ForceServe:
		return nil // the user has chosen to ignore it
	case m.disk.confirmedBy[p.rec.ID] && m.refuted.start == 0: // no duplicate can have made the stamp
		kind = core.ErrReverted
		if tooOld {
			kind = fmt.Errorf("%w: %w", core.ErrReverted, core.ErrOldDisk)
		}
	case tooOld || m.disk.old && !m.disk.confirmed:
	default:
		return nil // the copy is recent, so no tombstones can have been removed since
	}
	return fmt.Errorf("%w: its newest disk stamp is from %s, but node %s remembers one from %s",
		kind, formatStamp(known), p.rec.ID, formatStamp(remembers))
}

// confirmDisk records that a member has confirmed the disk. When enough members have, the
// node serves it.
func (m *Machine) confirmDisk(now core.Now, p *peer) {
	if m.disk.confirmedBy[p.rec.ID] {
		return
	}
	m.disk.confirmedBy[p.rec.ID] = true
	if m.disk.confirmed {
		return
	}
	m.viewDirty = true
	if have, needed := m.countConfirmations(); have >= needed {
		m.disk.confirmed, m.disk.serving = true, true
		m.disk.due = now.Mono
	}
}

// describeUnconfirmed describes which confirmations the node waits for. The text follows
// the words "waits for".
func (m *Machine) describeUnconfirmed() string {
	have, needed := m.countConfirmations()
	return fmt.Sprintf("confirmation that its disk, last stamped at %s, is not an old copy: %d of %d other members have answered, and %d must; "+
		"--force-serve (ForceServe) skips this check", formatStamp(m.disk.stamp), have, len(m.peers), needed)
}

func formatStamp(stamp uint64) string {
	return time.Unix(0, int64(min(stamp, math.MaxInt64))).UTC().Format(time.RFC3339)
}
