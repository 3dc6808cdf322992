package diskage

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// noteVerified records that a member, which has confirmed this node's disk, has a verified disk.
func (d *Disk) noteVerified(p *roster.Peer) {
	// A member with a new disk has forgotten this node's stamps, and confirms any disk. As a witness it would verify an
	// old copy, whose deleted values would then spread.
	if !p.Record.Fill.IsFilling() {
		d.hasWitness = true
	}
	if d.replacesOld && !d.verifiedPeers[p.Record.ID] {
		d.verifiedPeers[p.Record.ID] = true
		d.Revision++
	}
}

// verify marks this node's confirmed disk as verified. Old disks confirm each other, so that needs the confirmation of a verified
// and filled member, or of all members. If the disk replaces an old one, verify also notes when the disks of all peers are verified.
func (d *Disk) verify(now core.Now) {
	if !d.Verified && d.Confirmed && (d.hasWitness || d.hasAllPeers(d.confirmedBy)) {
		d.Verified, d.due = true, now.Mono
		d.Revision++
	}
	if d.replacesOld && d.roster.Cluster != 0 && d.hasAllPeers(d.verifiedPeers) {
		d.replacesOld, d.verifiedPeers = false, nil
		d.Revision++
	}
}

func (d *Disk) hasAllPeers(set map[id.Node]bool) bool {
	if slices.ContainsFunc(d.roster.Peers, func(p *roster.Peer) bool { return !set[p.Record.ID] }) {
		return false
	}

	// The news of a removal can arrive before the record of the member's replacement, which may be the only node that would
	// expose an old copy.
	return !d.roster.MayLackMembers()
}

// needsAnswers reports whether there may be members that this node does not trust.
func (d *Disk) needsAnswers() bool {
	return !d.Verified || d.replacesOld && d.roster.Cluster != 0 || d.hasUncheckedPeers()
}

// keepsProof reports whether the node keeps the stamp with which its disk was found, and tells its peers no newer stamp.
func (d *Disk) keepsProof() bool {
	// A confirmation is not enough, because old copies confirm each other. With new stamps they would look current after
	// a restart, and a member that returns would take their deleted values instead of exposing them.
	return !d.Verified
}

// Trusts reports whether this node may exchange data with a member.
func (d *Disk) Trusts(n id.Node) bool {
	if d.replacesOld && !d.verifiedPeers[n] {
		// The member may run on an old copy, like the one that this node has set aside.
		return false
	}
	if d.awaitsCheck(n) {
		// The member may know that a source of this disk was removed. Or it may have been removed itself, and is not yet
		// among the sources.
		return false
	}

	// Until it is verified, this disk may be an old copy that only other old copies have confirmed. A read repair could
	// bring its deleted values to the other members before gossip exposes it.
	return d.Verified || d.confirmedBy[n]
}

// Untrusted returns the members with which this node exchanges no data, sorted.
func (d *Disk) Untrusted() (members []id.Node) {
	if !d.needsAnswers() {
		return nil
	}
	for _, p := range d.roster.Peers {
		if !d.Trusts(p.Record.ID) {
			members = append(members, p.Record.ID)
		}
	}
	return members
}
