package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// The excuses loss-accepted, too-few-filled and session-stale cover only what the plan has made unavoidable. So they depend on what the
// simulator has done to the disks. What a node believes is not enough, because a bug can make it believe in a loss.

// votingNames has the instances, and their renewals, with which a node has voted on guarded keys.
type votingNames struct {
	used []uint64
	lost []uint64 // the names whose votes a fault has destroyed
}

// loseVotes notes that a fault destroys the votes on a node's disk.
func (p *process) loseVotes() {
	p.votes.lost = append(slices.Clone(p.votes.used), p.instance)
}

// hasVotes reports whether a disk of a guard still has all its votes, and belongs to the cluster.
func (w *crew) hasVotes(d decision.Disk) bool {
	p := w.nodes[peerIndex(d.Node)]
	exists := d.Instance == p.instance || slices.Contains(p.votes.used, d.Instance)
	isRemoved := w.datacentres[p.home].gone || w.isDiskRemoved(p.instance)
	return exists && !isRemoved && !slices.Contains(p.votes.lost, d.Instance)
}

// excuseAcceptedLoss ends the histories of the keys whose partitions have lost too many disks, while a forced guard is the newest one.
// All other keys must survive the accepted loss.
func (g *guardedRun) excuseAcceptedLoss(guard *decision.Guard) {
	g.excuseLostPartitions(guard)
	if len(g.disks.excused) == 0 {
		g.w.fail("guard", "an operator has had to accept a loss in guard %v, although each partition has enough disks", guard.Name)
	}
}

// excuseForgottenGuard is excuseAcceptedLoss for a guard that follows one which no remaining disk knows. The operator has then accepted
// the loss of all voters, and no guard is forced.
func (g *guardedRun) excuseForgottenGuard(at *process, before, next *decision.Guard) {
	hasAcceptedLoss := len(at.ctl.control.Status().Decisions.Line) > 0
	if before != nil && hasAcceptedLoss && !next.IsChanging() && !next.Live[0].Equal(before.Newest()) {
		g.excuseLostPartitions(before)
	}
}

// excuseLostPartitions ends the histories of the keys whose owners in a guard have lost most of their disks.
func (g *guardedRun) excuseLostPartitions(guard *decision.Guard) {
	old, d := guard.Live[0], &g.disks
	var lost []ring.Partition
	for p := range ring.Partition(guard.Partitions()) {
		gone := slices.DeleteFunc(slices.Clone(old.Owners(p)), g.w.crew.hasVotes)
		if len(gone) >= old.Majority(p) && !slices.Contains(d.excused, p) {
			lost = append(lost, p)
		}
	}
	d.excused = append(d.excused, lost...)
	if len(lost) > 0 {
		g.w.report.Stats.Excuses[lossAccepted]++
		g.replaceKeys(func(key kvstore.Key) bool { return slices.Contains(lost, guard.At(key.Position())) })
	}
}

// mustRefill reports whether the plan has forced a node to refill a partition at a time: a fault has destroyed its data, and the refill
// has not had enough undisturbed time since.
func (w *facts) mustRefill(p *process, partition ring.Partition, at time.Duration) bool {
	owns := slices.ContainsFunc(p.viewsSince(at), func(v *core.View) bool { return v.Layouts.Owns(p.id, partition) })
	return owns && p.lostDisk.hasLostData && !w.hadTimeToRecover(at)
}

// hadTimeToRecover reports whether all nodes could have refilled their disks and found their voters before a time.
func (w *facts) hadTimeToRecover(at time.Duration) bool {
	const silentMember = 2 * time.Minute // for which a refill waits for a member outside its layout
	return w.undisturbedSince(at - silentMember - 3*w.fillTimeout())
}

// holdersOfSeen returns the nodes that durably have all that a get must cover, as bits.
func (w *facts) holdersOfSeen(o *operation) (nodes uint32) {
	for p := range w.members() {
		if has := p.durableClock(o.key.index); has.Join(o.seen.clock).Equal(has) {
			nodes |= 1 << p.index
		}
	}
	return nodes
}
