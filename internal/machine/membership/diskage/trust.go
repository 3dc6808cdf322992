package diskage

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// noteVerified records that a member, which has confirmed this node's disk, has a verified disk.
func (d *Disk) noteVerified(p *roster.Peer) {
	d.hasWitness = d.hasWitness || !p.Record.Fill.IsFilling() || bug.On(bug.EmptyWitness)
	if d.replacesOld && !d.verifiedPeers[p.Record.ID] {
		d.verifiedPeers[p.Record.ID] = true
		d.Revision++
	}
}

// verify ends the doubts about this node's disk, and about the disks of its peers. Old copies confirm each other, so a disk
// is verified only if a verified and filled member is among those that have confirmed it, or if all members have.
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
	return !slices.ContainsFunc(d.roster.Peers, func(p *roster.Peer) bool { return !set[p.Record.ID] })
}

// needsAnswers reports whether there may be members that this node does not trust.
func (d *Disk) needsAnswers() bool { return !d.Verified || d.replacesOld && d.roster.Cluster != 0 }

// keepsProof reports whether peers get only the stamp that the disk had before it was served without being verified.
func (d *Disk) keepsProof() bool {
	return !d.Verified && (!d.Confirmed || !bug.On(bug.OverwriteProof))
}

// Trusts reports whether this node may exchange data with a member.
func (d *Disk) Trusts(n id.Node) bool {
	if d.replacesOld && !d.verifiedPeers[n] {
		return false
	}
	return d.Verified || d.confirmedBy[n] || bug.On(bug.ServeBeforeConfirmation) || d.Confirmed && bug.On(bug.TrustUnverified)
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
