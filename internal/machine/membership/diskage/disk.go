package diskage

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/health"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

const (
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

// Config has the settings of a Disk, as in membership.Config.
type Config struct {
	GossipInterval time.Duration
	ForceServe     bool
	HasSetAside    bool
}

// Disk is what a node knows about the age of its disk. Only its methods change the fields.
type Disk struct {
	// Serving says that the shards use the data. Confirmed says that enough members have
	// answered and none has proved that the disk is an old copy, or that there are no
	// other members.
	Serving, Confirmed bool
	// Verified says that the confirmations cannot all have come from other old copies; see verify. Until then the node
	// exchanges data only with members that have confirmed the disk, and keeps the proof of the disk's age.
	Verified bool
	// Reverted says that the disk is a recent copy: a peer remembers a newer stamp or vote. Its ordinary keys are still served.
	Reverted bool
	Revision uint64 // counts the changes of what the view shows

	cfg      Config
	roster   *roster.Roster
	health   *health.Monitor
	counters *telemetry.GossipCounters

	stamps
	votes
	sources
	peerStamps numbers                 // the newest ones that this node has received
	answeredBy map[*roster.Peer]uint64 // the peer's process that has last answered a request of this process

	// confirmedBy has the members that have confirmed the disk, and so get the newest stamp. One that is removed
	// stays in it: it may join again, and remember a stamp that it got before this node heard of the removal.
	confirmedBy map[id.Node]bool
	// hasWitness says that one of these members has a verified disk, and is filled. An empty disk remembers no stamps.
	hasWitness bool
	// replacesOld says that this disk is being filled in place of one that was set aside, and that some members are not
	// known to be verified. They may run on old copies too, and this disk remembers no stamps that would expose them.
	replacesOld   bool
	verifiedPeers map[id.Node]bool // the members that have called their disks verified, while replacesOld is set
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

// stamps has the stamps of this node's disk. They only grow. They are Unix nanoseconds, but
// grow by at least the time that has passed, even if the wall clock does not.
type stamps struct {
	stamp      uint64        // newest durable stamp; 0: none
	pending    uint64        // newest stamp; above stamp while it is being written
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
}

// New returns the Disk with the stamps that a store has.
func New(cfg Config, s *stored.State, r *roster.Roster, h *health.Monitor, counters *telemetry.GossipCounters) *Disk {
	d := &Disk{cfg: cfg, roster: r, health: h, counters: counters, confirmedBy: map[id.Node]bool{}, verifiedPeers: map[id.Node]bool{}}

	// A node that has set an old copy aside takes data only from verified disks. Its peers may have been restored from
	// old copies too, and it would get the deleted values back from them.
	needsRefill := s.Cluster == 0 || s.Fill.Filling
	d.replacesOld = cfg.HasSetAside && !cfg.ForceServe && needsRefill

	d.peerStamps = numbers{}
	d.answeredBy = map[*roster.Peer]uint64{}
	maps.Copy(d.peerStamps, s.Remembers)
	d.stamps = stamps{stamp: s.Stamp, pending: s.Stamp, heard: s.Stamp, heardStored: s.HasHeard}
	d.votes = newVotes(s)
	d.sources = newSources(s)
	if s.HasHeard {
		d.heard = s.Heard
	}
	return d
}

// Begin decides at the start whether peers must confirm the disk.
func (d *Disk) Begin(now core.Now) {
	d.due = now.Mono
	d.madeAt = now.Mono
	d.lastConfirmation = now.Mono
	d.askAt = now.Mono
	age := now.Wall - time.Duration(min(d.stamp, math.MaxInt64))
	d.old = age > id.MaxDiskAge
	d.startedEmpty = d.roster.Cluster == 0
	d.Clock.Number = max(d.Clock.Number, uint64(min(max(now.Wall-now.Steady(), 0), core.MaxVoteNumber/8*7))) // above the numbers of earlier disks
	d.Confirmed = !d.needsConfirmation()
	d.Serving = d.Confirmed
	d.Verified = d.Confirmed
	d.serveAt = now.Mono + confirmTimeout
	if d.old {
		d.serveAt = core.Never
	}
}

// needsConfirmation reports whether a starting node must ask its peers whether its disk is an old copy.
func (d *Disk) needsConfirmation() bool {
	if d.startedEmpty || d.cfg.ForceServe {
		return false
	}

	// An old copy may have values whose tombstones are gone, and would bring deleted keys back. A recent stamp proves
	// nothing, because the wall clock may be wrong, or restored together with the disk. So the age of the stamp only
	// decides what happens if no peer answers.
	return len(d.roster.Peers) > 0
}

// StartEmpty notes that this node changes its cluster without any keys. remembers is the stamp
// that the new cluster remembers of this node, or 0.
func (d *Disk) StartEmpty(remembers uint64) {
	d.startedEmpty, d.Confirmed, d.Serving, d.Verified = true, true, true, true
	d.remembered = max(d.remembered, min(remembers, maxStamp))
	clear(d.peerStamps) // the new cluster may use the same names
	clear(d.voted)
	d.setSources(nil)
	d.Revision++
}

// Advance serves a disk that does not look old when the peers have not answered in time, so
// that writes stay possible. guarded says that the cluster has guarded keys.
func (d *Disk) Advance(now core.Now, guarded bool) {
	d.guarded = guarded
	d.verify(now)
	d.advanceChecks(now)
	d.advanceVotes(now)
	if !d.Serving && d.roster.Duplicate == nil && now.Mono >= d.serveAt {
		d.Serving, d.due, d.lastConfirmation = true, now.Mono, now.Mono
		d.Revision++
	}
}

// Next returns when Advance, WriteStamp, WriteVoted or ToAsk is due.
func (d *Disk) Next() time.Duration {
	next := min(d.nextStamp(), d.nextVoted())
	if !d.Serving && d.roster.Duplicate == nil {
		next = min(next, d.serveAt)
	}
	if d.AwaitsChecks() {
		next = min(next, d.checksEnd)
	}
	if (d.needsAnswers() || d.guarded && !d.MayVote) && d.roster.CanSend() {
		next = min(next, d.askAt)
	}
	return next
}

// ToAsk returns the members that this node does not trust, or that have not confirmed its votes, when it is time to ask them again.
// In a large cluster it returns twice as many as must answer. asked tells those that have just got a request.
func (d *Disk) ToAsk(now core.Now, rng *rand.Rand, asked func(*roster.Peer) bool) (ask []*roster.Peer) {
	if !d.needsAnswers() && !d.guarded || now.Mono < d.askAt {
		return nil
	}
	d.askAt = now.Mono + min(confirmInterval, d.cfg.GossipInterval)
	if d.needsAnswers() && (now.Mono >= d.serveAt || d.old) || d.MayVote {
		d.askAt = now.Mono + d.cfg.GossipInterval
	}
	peers, first := d.roster.Peers, 0
	if len(peers) > 2*maxConfirmations {
		first = rng.IntN(len(peers))
	}
	for i := 0; i < len(peers) && len(ask) < 2*maxConfirmations; i++ {
		p := peers[(first+i)%len(peers)]
		if (!d.Trusts(p.Record.ID) || d.awaitsAnswer(now.Mono, p)) && !asked(p) {
			ask = append(ask, p)
		}
	}
	return ask
}

// countConfirmations returns how many members of this datacentre have confirmed the disk, and how many must: half of the
// others, but at most maxConfirmations.
func (d *Disk) countConfirmations() (have, needed int) {
	others := 0
	for _, p := range d.roster.Peers {
		if p.Record.HomeID != d.roster.Self.HomeID {
			// Another datacentre may be cut off for long. If its members counted, a restarted node might not serve until
			// the link is back.
			continue
		}
		others++
		if d.confirmedBy[p.Record.ID] {
			have++
		}
	}
	return have, min((others+1)/2, maxConfirmations)
}

// StampSoon makes a new stamp due.
func (d *Disk) StampSoon(now core.Now) { d.due = now.Mono }

// DuplicateEnded notes that this node has its ID back.
func (d *Disk) DuplicateEnded(now core.Now) {
	d.due = now.Mono
	d.askAt = now.Mono
	if !d.Serving {
		// Answers did not count while the ID was in use, so the time for them begins again. Otherwise an old copy would
		// serve its deleted values before any peer could expose it.
		d.serveAt = max(d.serveAt, now.Mono+confirmTimeout)
	}
}

// nextStamp returns when to write the next stamp. The disk must be in use, with no other stamp
// being written. A node that has a duplicate writes none, because the duplicate is the member.
//
// The node first waits for a peer to confirm that it remembers no newer stamp, but not longer
// than health.Monitor.SilenceTimeout. If the machine was reset to a snapshot, a new stamp from
// the current wall clock would hide it.
func (d *Disk) nextStamp() time.Duration {
	switch r := d.roster; {
	case r.Cluster == 0 || !d.Serving || d.pending != d.stamp || r.Duplicate != nil:
		return core.Never
	case d.lastConfirmation >= d.due || len(r.Peers) == 0:
		return d.due
	}
	return d.due + d.health.SilenceTimeout()
}

// WriteStamp writes a new stamp if one is due, and reports whether it did. It also writes or
// removes stored.HeardRecord.
func (d *Disk) WriteStamp(now core.Now, out *core.Out) bool {
	if now.Mono < d.nextStamp() {
		return false
	}
	d.pending = max(d.stamp+max(1, uint64(now.Mono-d.madeAt)), d.remembered+1, uint64(max(now.Wall, 0)))
	d.madeAt, d.due, d.heardPending = now.Mono, now.Mono+stampInterval, d.keepsProof()
	maps.DeleteFunc(d.answeredBy, func(p *roster.Peer, _ uint64) bool { return p.Health.Status == core.NoStatus })
	maps.DeleteFunc(d.established, func(_ decision.Disk, at time.Duration) bool { return now.Mono-at > id.MaxMessageAge })
	d.peerStamps.trim(d.roster)
	stored.Write(out, stored.StampsRecord, stored.EncodeStamps(stored.Stamps{Own: d.pending, Peers: d.peerStamps}))
	switch {
	case d.heardPending && !d.heardStored:
		stored.Write(out, stored.HeardRecord, stored.EncodeHeard(d.heard))
	case !d.heardPending && d.heardStored:
		out.Writes = append(out.Writes, kvstore.Write{Key: kvstore.ControlKey(stored.HeardRecord), Delete: true})
	}
	return true
}

// StampDurable records that the pending stamp is durable. Only now may peers receive it.
func (d *Disk) StampDurable() { d.stamp, d.heardStored = d.pending, d.heardPending }

// StampsFor returns the two stamps for a message to a member: that of this node's disk, and the
// newest known one of the member's disk. This node's newest stamp goes only to members that have
// confirmed the disk. While stored.HeardRecord exists, all members get the one in it.
func (d *Disk) StampsFor(n id.Node) (own, remembers uint64) {
	if d.confirmedBy[n] && !d.keepsProof() && !d.heardStored {
		return d.stamp, d.peerStamps[n]
	}
	return d.heard, d.peerStamps[n]
}

// HandleStamps handles the two stamps in a member's message: that of the member's
// disk, and the one that it remembers of this node's disk. The second one counts only if
// the message was sent to this node's ID. The sender of a message to a seed's address
// does not know which node gets it. answers says that it is the reply to a request of this process. Any other
// message may be older than the last stamp of an earlier disk.
func (d *Disk) HandleStamps(now core.Now, p *roster.Peer, e *core.Envelope, answers bool, state *core.GossipState, out *core.Out) {
	if state.DiskStamp > maxStamp || state.Remembers > maxStamp {
		d.counters.Invalid++
		return
	}
	d.peerStamps[p.Record.ID] = max(d.peerStamps[p.Record.ID], state.DiskStamp)
	if e.To != d.roster.Self.ID || d.roster.Duplicate != nil {
		return
	}
	known := d.heard
	if d.confirmedBy[p.Record.ID] {
		known = d.stamp
		if !e.Reply {
			return // only a reply would also contain the record of a duplicate of this node
		}
	}
	if state.Remembers > max(known, d.remembered) {
		if out.Failed = d.checkRemembered(p, state.Remembers, known); out.Failed != nil {
			return
		}
		d.remembered, d.due = state.Remembers, now.Mono // otherwise the next start would seem to use an old copy
	}
	if d.lastConfirmation = now.Mono; answers {
		d.answeredBy[p] = p.Record.Start
	}
	d.confirmDisk(now, p)
	if !state.Unverified {
		d.noteVerified(p)
	}
}

// checkRemembered handles a remembered stamp that is newer than any that the member can
// have received for this disk. It returns an error if the stamp proves that the data must
// not be used.
func (d *Disk) checkRemembered(p *roster.Peer, remembers, known uint64) error {
	tooOld := remembers-known > uint64(id.MaxDiskAge)
	kind := core.ErrOldDisk
	switch {
	case d.startedEmpty && d.answeredBy[p] != p.Record.Start:
		return nil // the stamp belongs to an earlier disk; a peer that restarts may find it on its own disk again
	case !d.confirmedBy[p.Record.ID] && d.cfg.ForceServe:
		return nil // the user has chosen to ignore it
	case d.confirmedBy[p.Record.ID] && !d.roster.HasRefuted(): // no duplicate can have made the stamp
		kind = core.ErrReverted
		if tooOld {
			kind = fmt.Errorf("%w: %w", core.ErrReverted, core.ErrOldDisk)
		}
	case tooOld || d.old && !d.Confirmed:
	default:
		d.Reverted = true
		return nil // the copy is recent, so no tombstones can have been removed since
	}
	return fmt.Errorf("%w: its newest disk stamp is from %s, but node %s remembers one from %s",
		kind, formatStamp(known), p.Record.ID, formatStamp(remembers))
}

// confirmDisk records that a member has confirmed the disk. When enough members have, the
// node serves it.
func (d *Disk) confirmDisk(now core.Now, p *roster.Peer) {
	if d.confirmedBy[p.Record.ID] {
		return
	}
	d.confirmedBy[p.Record.ID] = true
	if d.Confirmed {
		return
	}
	d.Revision++
	if have, needed := d.countConfirmations(); have >= needed {
		d.Confirmed, d.Serving = true, true
		d.due = now.Mono
	}
}

// DescribeUnconfirmed describes which confirmations the node waits for. The text follows
// the words "waits for".
func (d *Disk) DescribeUnconfirmed() string {
	have, needed := d.countConfirmations()
	return fmt.Sprintf("confirmation that its disk, last stamped at %s, is not an old copy: %d of %d other members have answered, and %d must; "+
		"--force-serve (ForceServe) skips this check", formatStamp(d.stamp), have, len(d.roster.Peers), needed)
}

func formatStamp(stamp uint64) string {
	return time.Unix(0, int64(min(stamp, math.MaxInt64))).UTC().Format(time.RFC3339)
}
