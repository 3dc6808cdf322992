package sim

import (
	"math/bits"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// availabilityChecker checks that each request is answered in time. It must succeed if its node and a quorum of others have worked
// and have reached each other throughout, whatever has happened to the remaining nodes.
type availabilityChecker struct{ *facts }

func (c availabilityChecker) observe(e event) {
	switch e := e.(type) {
	case answered:
		c.checkAvailable(e.by, e.attempt, e.result)
		c.checkReduced(e.by, e.attempt, e.result)
	case timedOut:
		c.checkDeadline(e.attempt)
	case burstBegan:
		c.checkServing()
	}
}

// clockComparison is how long a node may wait for the clocks of its peers: 10 s, and a round of gossip.
const clockComparison = 15 * time.Second

// reach is what a request could use. Its sets of nodes are bits.
type reach struct {
	coordinator     *process
	partition       ring.Partition
	layouts         []*ring.Layout // that are live at its node, or at one to which it was forwarded
	owners, members uint32         // in these layouts, and in the whole cluster
	working         uint32
	stopped         uint32 // an owner that has only stopped in order, so it has answered each forward
}

func (c availabilityChecker) checkAvailable(p *process, a *attempt, r *clientop.Result) {
	o, stats := a.operation, &c.report.Stats.Availability
	stats.Answers++
	// Background work may wait for a slot until its deadline. But it must not say that it lacks a quorum.
	mayWait := o.op == clientop.OpList && r.Code != contract.CodeQuorum || o.isSliced()
	if !withPlans || c.manual || a.view == nil || mayWait {
		return
	}
	at := c.reachOf(p, a)
	if !c.mustSucceed(a, at) {
		return
	}
	stats.Judged++
	if at.owners&^at.working != 0 {
		stats.WithoutOwner++
	}
	if o.write != nil && o.write.forwardedTo&at.stopped != 0 {
		stats.ToStopping++
	}
	wrongType := r.Code == contract.CodeWrongType && (o.key.isTyped() || o.key.mixed != nil)
	changed := r.Code == contract.CodeConditionFailed && o.write.transaction() != nil // see transactionChecker
	if succeeded(r) || changed || r.Code == contract.CodeTooManySiblings || wrongType || c.mayLackOwner(a, at, r) {
		return
	}
	c.verify(func() {
		if !c.mayFail(a, at, r.Code) {
			c.fail("availability", "%v answers request %d, %v of %s, with %v (%d of %d votes) after %v of %v; of the owners %07b, the nodes %07b have worked",
				p.id, a.number, o.op, o.key.key, r.Code, r.Acknowledged, r.Required, c.now-a.began, o.timeout, at.owners, at.working)
		}
	})
}

func (c availabilityChecker) reachOf(p *process, a *attempt) reach {
	at := reach{coordinator: p, partition: c.partitionOf(a.operation.key.position())}
	for _, q := range c.nodes {
		// The node that executes a write may already have a newer layout, whose owners must also vote.
		if wr := a.operation.write; q == p || wr != nil && q.isIn(wr.forwardedTo) && q.view != nil && p.view.Stamp().Older(q.view.Stamp()) {
			at.layouts = append(at.layouts, q.view.Layouts.Live...)
		}
	}
	for _, l := range at.layouts {
		at.owners |= bitsOf(l.Owners(at.partition))
	}
	for i := range p.view.Peers {
		at.members |= 1 << peerIndex(p.view.Peers[i].ID)
	}
	if a.operation.isEach() {
		// The request also waits for a datacentre that is removed before it ends.
		at.members |= foreignOwners(a.view, at.partition) | foreignOwners(p.view, at.partition)
	}
	nodes := slices.Concat([]*process{p}, slices.Collect(c.membersIn(at.owners)), c.nodes)
	at.working = c.trouble.working(nodes, a.began, func(d delay) bool { return d.machine == core.MachineCoordinator && d.partition == at.partition })
	at.stopped = c.trouble.stoppedInOrder(at.owners|1<<p.index, at.working, a.began)
	return at
}

// foreignOwners returns the owners of a partition in the other datacentres, as bits. A removed node is not a peer, but it is an owner
// until its layout has ended.
func foreignOwners(v *core.View, partition ring.Partition) (set uint32) {
	for i := range v.OtherDatacentres {
		for _, l := range v.OtherDatacentres[i].Layouts.Live {
			set |= bitsOf(l.Owners(partition))
		}
	}
	return set
}

func bitsOf(nodes []id.Node) (set uint32) {
	for _, n := range nodes {
		set |= 1 << peerIndex(n)
	}
	return set
}

// mustSucceed reports whether enough nodes have worked for a request, and it had the time to find them. It does not look at the result.
func (c availabilityChecker) mustSucceed(a *attempt, at reach) bool {
	o, p := a.operation, at.coordinator
	failed := at.owners &^ at.working
	switch {
	case !p.isIn(at.working), o.isEach() && at.members&^at.working != 0:
		return false
	case o.write != nil && !c.forwardsWork(a, at):
		return false
	case slices.ContainsFunc(viewsWithoutVoters(c.nodes, p, o), func(v *core.View) bool { return knowsTooFewMembers(v, o) }):
		return false // the coordinator does not reach W nodes, and cannot know that the cluster has fewer
	}
	for _, l := range at.layouts {
		voters := bitsOf(l.Owners(at.partition))
		need := min(c.votesFor(o), l.OwnerCount())
		if bits.OnesCount32(voters&at.working) < need && !o.needsOwners() && c.plan.HintBytes == unlimitedHints {
			fallbacks := bitsOf(l.AppendPreference(nil, at.partition, -1)) // all members, unless fallbacks are limited
			failed |= fallbacks &^ at.working
			voters |= fallbacks &^ c.leaving()
		}
		if max(o.options.R, o.options.W) > l.OwnerCount() || bits.OnesCount32(voters&at.working) < need {
			return false
		}
	}
	return c.timeNeeded(a, at, failed)+c.holderTime(a, at) < c.timeAfterWait(p, a.began, o.timeout-a.reserve)
}

// leaving returns the nodes that leave the cluster, as bits. They store no hints.
func (c availabilityChecker) leaving() (set uint32) {
	for _, p := range c.nodes {
		if p.view != nil && p.view.Leaving {
			set |= 1 << peerIndex(p.id)
		}
	}
	return set
}

// votesFor returns the largest quorum that an operation needs.
func (c availabilityChecker) votesFor(o *operation) int {
	switch {
	case o.options.Partial: // it waits for each node that looks alive
		return c.plan.N
	case o.mustBeComplete() && o.options.ForWrite:
		return max(o.r, c.plan.W, enoughOwners(c.plan.N, c.plan.W))
	case o.mustBeComplete():
		return max(o.r, enoughOwners(c.plan.N, c.plan.W))
	case o.write == nil:
		return o.r
	case o.op == clientop.OpUpdate, o.write.overwrite, o.attempts > 1, bits.OnesCount32(o.write.forwardedTo) > 1: // these also read
		return max(o.r, o.write.required)
	}
	return o.write.required
}

// forwardsWork reports whether each node that was asked to coordinate a write has worked, has stopped in order, or has
// never got it.
func (c availabilityChecker) forwardsWork(a *attempt, at reach) bool {
	return !slices.ContainsFunc(c.nodes, func(q *process) bool {
		return q.isIn(a.operation.write.forwardedTo&^at.working&^at.stopped) && (q.up || q.downSince >= a.began)
	})
}

// timeNeeded returns how long an operation may wait for failed nodes and for the link between datacentres. A write has up to three
// steps: it is forwarded, reads and writes.
func (c availabilityChecker) timeNeeded(a *attempt, at reach, failed uint32) time.Duration {
	o, step := a.operation, time.Duration(bits.OnesCount32(failed))*c.plan.PeerTimeout
	var views []*core.View
	for p := range c.membersIn(at.working) {
		if p == at.coordinator || o.write != nil && p.isIn(o.write.forwardedTo) {
			views = append(views, p.viewsSince(a.began)...)
		}
	}
	for q := range c.membersIn(failed) {
		step += longestTrip(views, q.id)
	}
	if o.isEach() || o.seen != nil || c.writeSearches(a, at) || !c.isApart(at.coordinator) {
		step += 6 * c.plan.Link.Latency
	}
	if o.write == nil && o.options.Repair != clientop.RepairBlocking {
		return 2 * step
	}
	if o.write != nil && failed != 0 { // a working node that waits for failed ones answers too late, and then the failed ones are asked
		return 3*step + time.Duration(bits.OnesCount32(o.write.forwardedTo&at.working))*c.plan.PeerTimeout
	}
	return 3 * step
}

// writeSearches reports whether a write answers with what it finds, and no working owner has all that its client has seen or written.
// It then asks all members, as a get with a context does.
func (c availabilityChecker) writeSearches(a *attempt, at reach) bool {
	o := a.operation
	if o.op != clientop.OpUpdate && !o.options.Previous {
		return false
	}
	for p := range c.membersIn(at.owners & at.working) {
		if p.durableClock(o.key.index).Dominates(a.known) {
			return false
		}
	}
	return true
}

// longestTrip returns the longest round trip that some nodes have measured to a peer. They add it to their timeouts.
func longestTrip(views []*core.View, to id.Node) (trip time.Duration) {
	for _, v := range views {
		peer, _ := v.Peer(to)
		trip = max(trip, peer.Trip)
	}
	return trip
}

// mayFail reports whether there is an excuse for a request that has failed although enough nodes have worked.
func (c availabilityChecker) mayFail(a *attempt, at reach, code contract.Code) bool {
	o, recently := a.operation, a.began-c.recoveryTime()
	anyNode := func(holds func(*process) bool) bool { return slices.ContainsFunc(c.nodes, holds) }
	anyFailed := at.members&^at.working != 0
	switch code {
	case contract.CodeTimeout:
		// The failed node may answer so late in the search that the read has no time left to end.
		if c.excusedIf(o.write == nil && o.seen != nil && a.seenAt&at.working == 0 && anyFailed, sessionStale) {
			return true
		}
	case contract.CodeStale:
		keeps := func(p *process) bool { return p.lostDisk.keptAt > recently && keepsPartition(p.lostDisk.lastKept, at) }
		lacksVoters := func(p *process) bool { // they are members that do not answer
			return p.isIn(at.working) && slices.ContainsFunc(p.viewsSince(a.began), func(v *core.View) bool { return v.VotersLost })
		}
		failed := func(q core.Peer) bool { return !c.nodes[peerIndex(q.ID)].isIn(at.working) } // even if it was removed during the search
		mayMissMembers := anyFailed || slices.ContainsFunc(a.view.Peers, failed) || anyNode(lacksVoters) && !c.hadTimeToRecover(a.began)
		// A working node may have handed its hint to an owner that does not work, before the search has asked it.
		outOfReach := a.seenAt&at.working == 0 || o.seen != nil && c.holdersOfSeen(o)&at.working == 0
		return c.excusedIf(outOfReach && mayMissMembers, sessionStale) || c.excusedIf(anyNode(keeps), keptTables)
	case contract.CodeOverloaded:
		if c.excusedIf(c.hasLongQueue(at.coordinator, at.partition), longQueue) {
			return true
		}
	default:
	}
	if wr := o.write; wr != nil && wr.numbering == numberedByClient && code == contract.CodeTimeout && wr.forwardedTo != 0 && anyFailed {
		return true // the client's next attempt goes to the next owner; see the scenario next-attempt-next-owner
	}
	sharedFallback := !o.strict && o.write != nil && len(a.view.Layouts.Live) > 1 && bits.OnesCount32(at.owners&^at.working) > 1
	lostForward := o.write != nil && o.write.onlyOnce() && o.write.forwardedTo&^at.working&^at.stopped != 0
	return c.excusedIf(lostForward, incrementUnknown) || c.excusedIf(o.needsOwners() && c.lacksFilled(a, at), tooFewFilled) ||
		c.excusedIf(sharedFallback, twoLayouts) || c.mayRefuseByClock(code, a.began, o.timeout, at.working)
}

// mayRefuseByClock reports whether a clock excuses the failure of a request that has used some nodes.
func (w *facts) mayRefuseByClock(code contract.Code, began, timeout time.Duration, nodes uint32) bool {
	since := max(0, began-clockComparison)
	started := func(p *process) bool { return p.isIn(nodes) && max(p.servesSince, p.joinedAt, p.lastStallEnd) >= since }
	uncompared := slices.ContainsFunc(w.nodes, started) || w.trouble.clockJumped > since
	// A request must wait for the comparison for three quarters of its time, unless a clock is set meanwhile.
	gaveUp := uncompared && w.now-began >= 3*timeout/4 || w.trouble.clockJumped >= began
	anyWrong := slices.ContainsFunc(w.nodes, func(p *process) bool { return w.trouble.hadWrongClock(p, since) })
	return w.excusedIf(code == contract.CodeWrongClock && anyWrong, clockRefusal) ||
		w.excusedIf(code == contract.CodeNotReady && gaveUp, clockUncompared)
}

// keepsPartition reports whether discarded ranges have replicas or hints of a request's partition.
func keepsPartition(kept kvstore.Lost, at reach) bool {
	first, last := at.coordinator.view.ReadLayout().Range(at.partition)
	return kept.Overlaps(kvstore.DataRange(first, last)) || kept.Overlaps(kvstore.HintRange(first, last))
}

// lacksFilled reports whether lost disks have left fewer filled working owners during a request than a strict read needs.
func (c availabilityChecker) lacksFilled(a *attempt, at reach) bool {
	l := at.coordinator.view.ReadLayout()
	filled, unfilled := 0, 0
	for p := range c.membersIn(at.working) {
		switch shard := p.shards[int(at.partition)%len(p.shards)]; {
		case (shard.filling || shard.filledAt >= a.began) && c.mustRefill(p, at.partition, a.began):
			if a.operation.write != nil && c.refusedStrictWrites(p, a) {
				return true
			}
			unfilled++
		case l.Owns(p.id, at.partition):
			filled++
		}
	}
	answers := a.operation.r
	if a.operation.mustBeComplete() {
		answers = c.votesFor(a.operation)
	}
	return unfilled > 0 && (a.operation.isEach() || filled < min(answers, l.OwnerCount()-l.WriteQuorum(c.plan.W)+1))
}

// checkReduced checks an answer when it leaves the node. A quorum is reduced only if the client has not
// chosen it, and only while some nodes cannot be reached.
func (c availabilityChecker) checkReduced(p *process, a *attempt, r *clientop.Result) {
	if !isReduced(r) {
		return
	}
	o := a.operation
	if !c.mayReduce(o) || r.Acknowledged == 0 {
		c.fail("reduced quorum", "%v answers %v of %s with %d of %d votes", p.id, o.op, o.key.key, r.Acknowledged, r.Required)
	}
	// A cut between datacentres is no disturbance, but disks may remain unverified until it ends.
	since := a.began - c.breakerTimeout()
	avoided := slices.ContainsFunc(c.nodes, func(q *process) bool { return q.avoidsPeers() || q.lostDisk.avoidedPeersUntil > max(0, since) })
	if c.plan.Noise.Share == 0 && p.joinedAt+c.recoveryTime() < a.began && c.undisturbedSince(since) && !avoided {
		c.fail("reduced quorum", "%v answers %v of %s with %d of %d votes without a fault", p.id, o.op, o.key.key, r.Acknowledged, r.Required)
	}
}

// checkServing checks that nodes which have started long ago serve, also while their datacentre is cut off.
func (c availabilityChecker) checkServing() {
	since := c.now - c.recoveryTime()
	if !c.apart || !c.undisturbedSince(since) {
		return
	}
	for _, p := range c.nodes {
		if p.up && p.joined && p.born < since && p.view == nil {
			c.fail("availability", "%v does not serve: it waits for %s", p.id, p.ctl.control.Status().WaitsFor)
		}
	}
}

// checkDeadline reports a node that was up all the time, and has not answered when its client gives up.
func (c availabilityChecker) checkDeadline(a *attempt) {
	p := a.node
	if a.sent && !a.answered && p.up && p.gen == a.gen && p.lastStallEnd < a.deadline-a.operation.timeout {
		c.fail("deadline", "%v has not answered %v of %s, request %d, by its deadline", p.id, a.operation.op, a.operation.key.key, a.number)
	}
}
