package roster

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Merge merges the records in a member's message.
func (r *Roster) Merge(now core.Now, sender *core.Member, state *core.GossipState) {
	for _, rec := range state.Members {
		own := rec.ID == sender.ID
		isOfThirdNode := !own && rec.ID != r.Self.ID
		if isOfThirdNode && r.topology.MayHaveMissedRemoval(sender, state, rec.ID) {
			// The record may be of an earlier disk, which the removal does not name. The removed node would return as a
			// dead member, and layout changes would wait for it.
			continue
		}
		r.mergeRecord(now, rec, own)
	}
}

// mergeRecord merges a record of any node. own says that it is the sender's.
func (r *Roster) mergeRecord(now core.Now, rec core.Member, own bool) {
	switch {
	case Check(rec) != nil || rec.Incarnation == 0 || !r.plausibleRecord(&rec):
		r.counters.Invalid++
	case rec.ID == r.Self.ID:
		r.handleOwnRecord(now, rec)
	default:
		r.mergePeer(now, rec, own)
	}
}

// plausibleRecord reports whether the numbers of a record are not too far above the known ones.
func (r *Roster) plausibleRecord(rec *core.Member) bool {
	known, _ := r.Record(rec.ID)
	return r.topology.PlausibleStamp(rec.Stamp) &&
		!topology.TooFarAhead(rec.Incarnation, known.Incarnation) && !topology.TooFarAhead(max(rec.Heartbeat, rec.Changed), known.Heartbeat)
}

// mergePeer takes another member's record if it is newer than the known one, or if it completes that one.
// own says that the member itself has sent it.
func (r *Roster) mergePeer(now core.Now, rec core.Member, own bool) {
	if r.topology.IsRemoved(&rec) {
		return
	}
	if rec.HomeID == r.Self.HomeID {
		r.topology.NoteLayoutNumber(rec.Stamp)
	}
	switch p, found := r.Peer(rec.ID); {
	case !found:
		r.addPeer(now, rec)
	case !rec.Newer(p.Record) && (!own || !completes(rec, p.Record)):
		if rec.Start == p.Record.Start && rec.Incarnation == p.Record.Incarnation && rec.Heartbeat > p.Record.Heartbeat {
			r.setHeartbeat(now, hashedMember{record: &p.Record, health: p.Health}, rec.Heartbeat)
		}
	case r.MayReplace(now, p, rec):
		r.replaceRecord(now, p, rec)
	default:
		r.counters.Taken++
	}
}

// completes reports whether two records are of the same change, and differ. Then the known one came through a
// node of the previous release, which passes on only the fields that it knows.
func completes(rec, known core.Member) bool {
	rec.Heartbeat = known.Heartbeat
	return rec.Start == known.Start && rec.Incarnation == known.Incarnation && rec.Changed == known.Changed && rec != known
}

// MayReplace reports whether this node accepts a record for a peer's ID. A record of another
// instance is accepted if the address is the same or the current instance has been silent for
// long enough.
func (r *Roster) MayReplace(now core.Now, p *Peer, rec core.Member) bool {
	return rec.Instance == p.Record.Instance || rec.Addr == p.Record.Addr || r.health.IsSilent(now, p.Health)
}

// AtLimit reports whether a cluster with so many peers has no room for another one, and counts it.
func (r *Roster) AtLimit(peers int) bool {
	full := peers+1 >= id.MaxMembers
	if full {
		r.Full++
	}
	return full
}

func (r *Roster) addPeer(now core.Now, rec core.Member) {
	if r.AtLimit(len(r.Peers)) {
		return
	}
	p := &Peer{Record: rec}
	if rec.HomeID == r.Self.HomeID {
		p.Stamp = rec.Stamp
	}
	p.Health = r.health.Add(now, &p.Record, r.topology.Decisions.HasRemoved(rec.ID))
	i, _ := r.index(rec.ID)
	r.Peers = slices.Insert(r.Peers, i, p)
	hashed := p.hashed()
	r.byHash = slices.Insert(r.byHash, r.hashIndex(hashed.hash), hashed)
	r.queueUpdate(p)
	r.membersChanged()
	r.Revision.News++
}

// membersChanged raises the revisions after a peer was added or removed.
func (r *Roster) membersChanged() {
	r.Revision.Records++
	r.Revision.Stored++
	r.Revision.Members++
}

// replaceRecord stores a newer record of a peer.
func (r *Roster) replaceRecord(now core.Now, p *Peer, rec core.Member) {
	old := p.Record
	p.Record = rec
	if rec.Start == old.Start && rec.Incarnation == old.Incarnation {
		p.Record.Heartbeat = max(rec.Heartbeat, old.Heartbeat)
	}
	r.queueUpdate(p)
	switch {
	case rec.HomeID != r.Self.HomeID:
		if rec.Instance != old.Instance || rec.HomeID != old.HomeID {
			p.Stamp, p.Decided = core.Stamp{}, 0 // what it knows of this datacentre, it says itself
		}
	case rec.Instance != old.Instance || rec.HomeID != old.HomeID || p.Stamp.Older(rec.Stamp):
		p.Stamp = rec.Stamp
	}
	r.Revision.Records++
	if rec.Addr != old.Addr || rec.Start != old.Start || rec.State != old.State ||
		rec.HomeID != old.HomeID || rec.Zone != old.Zone || rec.Weight != old.Weight || rec.LostHints != old.LostHints {
		r.Revision.Members++
	}
	learntOfChange := rec.Stamp != old.Stamp && rec.Stamp.Phase == core.PhaseCopy
	if rec.Fill.IsFilling() != old.Fill.IsFilling() || learntOfChange {
		r.Revision.Copies++
	}
	r.noteHints(&old, &rec)
	if PersistentPart(rec) != PersistentPart(old) {
		r.Revision.Stored++
	}
	r.health.Replaced(now, p.Health, &old)
}

// PersistentPart returns the record without the fields that are not persisted.
func PersistentPart(rec core.Member) core.Member {
	rec.Heartbeat, rec.Changed, rec.Stamp, rec.Synced = 0, 0, core.Stamp{}, ring.Name{}
	rec.Renewed, rec.Copied, rec.Lag, rec.Fill, rec.Compared = 0, 0, core.Lag{}, core.Fill{}, 0
	rec.LostHints = 0
	rec.AcceptsLoss = false
	rec.DiskHangs = false
	rec.DiskFull = false
	rec.CacheLimits = ""
	rec.RedisDatabase0 = 0
	rec.IP = ""
	rec.Undelivered = core.Undelivered{}
	rec.Redis = core.RedisOffer{}
	return rec
}

// Obey forgets the peers that new decisions have removed. The programs of the others may be too old by now. newly has the
// nodes of the new removals.
func (r *Roster) Obey(now core.Now, s *decision.State, newly []id.Node) {
	r.removePeers(func(p *Peer) bool {
		if topology.Removes(s, &p.Record) {
			return true
		}

		// This node may have missed a replacement, and know a removed node by an earlier disk. That record would stay as
		// a dead member, and layout changes would wait for it. So the node is forgotten with any disk, unless it runs.
		runs := p.Health.EverHeard && p.Health.Status == core.Alive
		return slices.Contains(newly, p.Record.ID) && !runs
	})
	r.health.Recheck(now)
}

// removePeers forgets some peers.
func (r *Roster) removePeers(remove func(p *Peer) bool) {
	before := len(r.Peers)
	r.Peers = slices.DeleteFunc(r.Peers, func(p *Peer) bool {
		if !remove(p) {
			return false
		}
		r.health.Remove(p.Health)
		return true
	})
	if len(r.Peers) < before {
		r.updates = slices.DeleteFunc(r.updates, remove)
		r.sortByHash()
		r.membersChanged()
	}
}

// RefuseOlder notes that a member runs a program that is too old. It gets no answer. When it runs a newer one,
// it has a new start, and is accepted.
func (r *Roster) RefuseOlder(now core.Now, sender *core.Member, f core.Format) {
	p, ok := r.Peer(sender.ID)
	if ok && (sender.Start == p.Record.Start || sender.Newer(p.Record) && r.MayReplace(now, p, *sender)) {
		r.health.Refuse(now, p.Health, f)
	}
}
