package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// injector begins and ends the faults of a plan.
type injector struct {
	*world
	waitingFaults  []int                // indexes of faults that wait for their triggers
	faultStarted   []bool               // by index of the fault
	diskCopies     map[int]*diskCopy    // copies that faults will restore, by index of the fault
	damagedRanges  map[int]kvstore.Lost // by index of the fault
	latestReceiver int                  // index of the node to which the latest write was sent that triggers faults; see onForward
}

// scheduleFault starts a fault, or lets it wait for its trigger.
func (w *injector) scheduleFault(i int) {
	f := &w.plan.Faults[i]
	if f.On == noTrigger {
		w.startFault(i)
		return
	}
	w.waitingFaults = append(w.waitingFaults, i)
	w.queue.push(w.now+f.On.maxWait(), func() {
		if f.On != onBystander {
			w.startFault(i)
			return
		}
		w.waitingFaults = slices.DeleteFunc(w.waitingFaults, func(n int) bool { return n == i })
	})
}

// fireTrigger starts the faults that wait for t, after a random delay up to within. Only the phases of a layout change
// and an agreement trigger the faults of other nodes than p.
func (w *injector) fireTrigger(t trigger, p *process, within time.Duration) {
	w.waitingFaults = slices.DeleteFunc(w.waitingFaults, func(i int) bool {
		f := &w.plan.Faults[i]
		if f.On != t || t != onCopy && t != onMoved && t != onAgreement && !p.isIn(f.Nodes) {
			return false
		}
		if f.Kind == Away { // before the node can send its unowned keys to their owners
			within = min(within, w.plan.Latency)
		}
		w.queue.push(w.now+drawTime(w.rng, within), func() { w.startFault(i) })
		return true
	})
}

// startFault starts a fault, unless it has begun before. The fault counts only if it affects a
// node.
func (w *injector) startFault(i int) {
	f := &w.plan.Faults[i]
	if w.healing || w.faultStarted[i] {
		return
	}
	w.faultStarted[i] = true
	w.waitingFaults = slices.DeleteFunc(w.waitingFaults, func(n int) bool { return n == i })
	changing := w.layoutChanging()
	affected := w.applyFault(i, f)
	w.trace.printf(w.now, "fault %v, affects nodes: %v", f, affected)
	if !affected {
		return
	}
	w.noteDisturbance(f)
	s := &w.report.Stats
	s.Faults[f.Kind]++
	if changing {
		s.FaultsInLayoutChange++
	}
	if f.Kind == Grow {
		if len(w.activeFaults) > 0 {
			s.NodesAddedUnderFault++
		}
		return
	}
	w.activeFaults = append(w.activeFaults, i)
	w.updateNetwork()
	for _, p := range w.nodes {
		if f.Kind == Full && p.isIn(f.Nodes) {
			w.sendSpaceReport(p)
		}
	}
	w.queue.push(w.now+f.For, func() { w.healFault(i) })
}

// applyFault applies the effect of a fault to the nodes, and reports whether it affects any.
// updateNetwork applies the effects on the network.
func (w *injector) applyFault(i int, f *Fault) (affected bool) {
	if f.Kind.changesCluster() && w.hasOldPair() || w.plan.spoilsTrial(f) {
		return false
	}
	switch f.Kind {
	case Loss, Duplicate, Reorder, Cut:
		return true
	case Disrupt:
		if withGuarded {
			w.guarded.beginDisruption(i)
		}
		return true
	case Leave, Remove, Cancel, Divide:
		return w.crew.startOperator(i, f)
	case Limit:
		w.crew.addOperator(&operator{fault: i, kind: Limit, fallbacks: f.Count})
		return true
	case Swap:
		return w.crew.startSwap(i, f)
	case Upgrade:
		return w.upgrade(i, f.Nodes)
	case Lose:
		return w.crew.loseDatacentre(i, f)
	case Grow:
		for range f.Count {
			affected = w.startNextNode() || affected
		}
	default:
		for p := range w.membersIn(f.Nodes) {
			affected = w.applyToNode(i, f, p) || affected
		}
	}
	return affected
}

// applyToNode applies a fault to one of its nodes, and reports whether it affects the node.
func (w *injector) applyToNode(i int, f *Fault, p *process) bool {
	switch f.Kind {
	case Crash, Blackout, Away:
		if !p.up {
			return false
		}
		w.crash(p)
		p.downBy = i
	case Restart, Reweigh:
		if !p.up {
			return false
		}
		w.stop(p)
		if f.Kind == Reweigh {
			p.weight = p.weight%maxWeight + 1
		}
		p.downBy = i
	case Shutdown:
		return w.beginShutdown(i, p)
	case Wipe, Restore:
		return w.loseDisk(i, f, p)
	case Damage:
		return w.damageDisk(i, p)
	case SlowDisk:
		p.slowDisk += f.By
		p.changedBy = append(p.changedBy, i)
	case Skew:
		p.skew += f.By
		p.changedBy = append(p.changedBy, i)
		w.skewCount++
	case Stall, Pause:
		if f.Kind == Pause {
			p.pausedUntil = max(p.pausedUntil, w.now+f.For)
		}
		p.stalledUntil = max(p.stalledUntil, w.now+f.For)
		p.lastStallEnd = p.stalledUntil
		if f.For >= core.MinStandstill {
			p.resumed = p.stalledUntil - p.born
		}
		if f.For >= core.MinPause {
			p.paused = p.stalledUntil - p.born
		}
	case Misjudge:
		w.setFalseStatuses(p, f)
	default: // startFault updates the network, and the free space
	}
	return true
}

// recoveryTime returns how long after a fault requests may still fail: the longest delays and
// timeouts, two rounds of gossip, and the time in which a restarted node finds the others.
func (w *facts) recoveryTime() time.Duration { return maxTransit + 2*w.plan.Gossip + joinTimeout }

// noteDisturbance records that a fault begins or ends. New nodes do not count, because they
// must not disturb anybody.
func (w *injector) noteDisturbance(f *Fault) {
	if f.Kind != Grow && !w.isLinkFault(f) {
		w.lastDisturbance = w.now
	}
}

// undisturbedSince reports whether no fault can have had an effect since a point in time.
func (w *facts) undisturbedSince(since time.Duration) bool {
	if w.manual {
		return false // the faults are in no plan
	}
	if w.plan.Datacentres != nil && !w.areDatacentresApart() {
		return false // requests cross the link, which loses messages
	}
	disturbs := func(i int) bool { return !w.isLinkFault(&w.plan.Faults[i]) }
	return !slices.ContainsFunc(w.activeFaults, disturbs) && !w.operatorsActive() && (w.lastDisturbance == 0 || w.lastDisturbance+w.recoveryTime() < since)
}

// healFault ends a fault.
func (w *injector) healFault(i int) {
	f := &w.plan.Faults[i]
	at := slices.Index(w.activeFaults, i)
	if at < 0 {
		return // heal has ended all faults
	}
	w.emit(faultEnds{})
	w.activeFaults = slices.Delete(w.activeFaults, at, at+1)
	for _, p := range w.nodes {
		if !p.up && p.created && p.downBy == i {
			w.emit(outageEnds{p})
		}
	}
	w.noteDisturbance(f)
	if f.Kind == Cut {
		w.linkHealed = w.now
	}
	w.trace.printf(w.now, "fault ends: %v", f)
	w.updateNetwork()
	for _, p := range w.nodes {
		p.undo(i, f)
	}
	for p := range w.membersIn(f.Nodes) {
		switch f.Kind {
		case Crash, Blackout, Away, Restart, Reweigh, Wipe, Restore, Damage, Upgrade, Shutdown, Disrupt:
			if !p.up && p.downBy == i && !w.isAway(p) {
				w.restart(p)
			}
		case Misjudge:
			p.falseStatuses = [maxNodes]core.Status{}
			w.sendView(p)
		case Full:
			w.sendSpaceReport(p)
		default:
		}
	}
}

// undo takes back what a fault has done to the clock or the disk of this node. The node may have left the cluster since.
func (p *process) undo(i int, f *Fault) {
	at := slices.Index(p.changedBy, i)
	if at < 0 {
		return
	}
	p.changedBy = slices.Delete(p.changedBy, at, at+1)
	if f.Kind == Skew {
		p.skew -= f.By
	} else {
		p.slowDisk -= f.By
	}
}

// setFalseStatuses draws wrong statuses of some peers.
func (w *injector) setFalseStatuses(p *process, f *Fault) {
	for i := range p.falseStatuses {
		if w.rng.Float64() < f.Share {
			p.falseStatuses[i] = pick(w.rng, core.Suspected, core.Dead, core.Dead, core.Alive)
		}
	}
	w.sendView(p)
}

// sendView sends the shards of a process its view, with the wrong statuses of a fault.
func (w *world) sendView(p *process) {
	if p.view == nil || !p.up {
		return
	}
	v := *p.view
	v.Peers = slices.Clone(v.Peers)
	for i := range v.Peers {
		if status := p.falseStatuses[peerIndex(v.Peers[i].ID)]; status != 0 {
			v.Peers[i].Status = status
			v.Revision = 0 // the view differs from Control's
		}
	}
	for i := range p.shards {
		w.input(p, i, &v)
	}
}

// restart starts a node again. In some runs one node sometimes gets a new address, as
// containers do. Only one node does, so that nodes which were separated can find each other.
func (w *world) restart(p *process) {
	if p.index == w.movingNode && w.allJoined() && w.rng.IntN(2) == 0 {
		delete(w.net.addrs, p.addr)
		p.port++
		p.addr = address(p)
		w.report.Stats.AddressChanges++
	}
	w.report.Stats.Restarts++
	w.start(p)
}

// allJoined reports whether no node is joining. A joining node knows its seeds only by their
// first addresses.
func (w *facts) allJoined() bool {
	return !slices.ContainsFunc(w.nodes, func(p *process) bool { return p.created && !p.joined })
}

// startNextNode starts the next node and reports whether there was one.
func (w *world) startNextNode() bool {
	if w.startedNodes == len(w.nodes) {
		return false
	}
	p := w.nodes[w.startedNodes]
	w.startedNodes++
	w.start(p)
	if p.index > 0 && w.plan.Seeds[p.index] == joinByCall {
		w.queue.push(w.now+drawTime(w.rng, time.Second), func() { w.callJoin(p) })
	}
	return true
}

// layoutChanging reports whether any node has two live layouts.
func (w *facts) layoutChanging() bool {
	return slices.ContainsFunc(w.nodes, func(p *process) bool { return p.view != nil && len(p.view.Layouts.Live) > 1 })
}

// updateNetwork applies the effects of all active faults to the network.
func (w *injector) updateNetwork() {
	n := &w.net
	for _, from := range w.nodes {
		for _, to := range w.nodes {
			n.cut[from.index][to.index] = w.trouble.isCut(from, to)
		}
	}
	n.loss, n.duplicate, n.duplicateDelay = w.plan.Noise.Share/2, w.plan.Noise.Share, w.plan.Noise.By
	n.reorder, n.reorderDelay = 0, 0
	if w.healing {
		n.loss, n.duplicate = 0, 0
	}
	for _, i := range w.activeFaults {
		f := &w.plan.Faults[i]
		switch f.Kind {
		case Loss:
			n.loss = max(n.loss, f.Share)
		case Duplicate:
			n.duplicate, n.duplicateDelay = max(n.duplicate, f.Share), max(n.duplicateDelay, f.By)
		case Reorder:
			n.reorder, n.reorderDelay = max(n.reorder, f.Share), max(n.reorderDelay, f.By)
		default:
		}
	}
}

// cuts reports whether a fault cuts the link from one node to another.
func (p *Plan) cuts(f *Fault, from, to int) bool {
	inside := func(node int) bool { return f.Nodes&(1<<node) != 0 }
	switch f.Kind {
	case Halves, Isolate:
		return inside(from) != inside(to)
	case OneWay:
		return inside(from) && !inside(to)
	default:
		return f.Kind == Cut && p.datacentreOf(from) != p.datacentreOf(to)
	}
}

// heal ends all faults. No new ones begin.
func (w *injector) heal() {
	w.healing, w.healedAt = true, w.now
	w.trace.printf(w.now, "all faults end")
	if len(w.activeFaults) > 0 {
		w.lastDisturbance = w.now // a fault that has waited for its trigger may be active until now
	}
	w.emit(faultEnds{})
	w.activeFaults = nil
	w.upgrade(-1, 1<<maxNodes-1)
	w.updateNetwork()
	for _, p := range w.nodes {
		p.slowDisk, p.skew, p.changedBy = 0, 0, nil
	}
	for p := range w.members() {
		p.stalledUntil, p.pausedUntil = 0, 0
		p.resumed = min(p.resumed, w.mono(p))
		p.paused = min(p.paused, w.mono(p))
		p.falseStatuses = [maxNodes]core.Status{}
		w.sendView(p)
		if w.plan.HasSpare && p.index == spareNode && p.up {
			w.stop(p) // it starts again as an ordinary node
			w.lastDisturbance = w.now
		}
		if !p.up && !w.isAway(p) {
			w.restart(p)
		} else if p.up {
			w.sendSpaceReport(p)
		}
	}
}
