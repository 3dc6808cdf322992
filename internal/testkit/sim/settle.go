package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// checkOrdinaryKeys runs the checks of a cluster that has settled.
func (w *world) checkOrdinaryKeys() {
	w.waitUntilConverged()
	if w.aborted {
		return
	}
	if all := w.checkLayouts(); all != nil {
		w.emit(settled{all})
	}
	w.load.checkWatchers()
	w.readAll()
	w.checkEnd() // before further writes could hide a problem
	if w.aborted {
		return
	}
	w.checkRemovalRounds()
	w.waitUntilConverged() // owners must also be equal after removal
	w.load.checkWatchers()
	w.readAll()
	w.checkEnd()
}

// checkEnd lets the checkers look at all disks, when all faults have ended and the cluster has settled.
func (w *world) checkEnd() {
	if all := w.checkLayouts(); all != nil {
		for p := range w.members() {
			w.endIngests(p)
		}
		w.emit(allRead{all})
	}
}

// checkLayouts returns the layout that all nodes of each datacentre use. It returns nil and reports a violation if
// there is none.
func (w *world) checkLayouts() []datacentreLayout {
	if why := w.whyUnsettled(); why != "" {
		w.fail("convergence", "%v after all faults have ended: %s", w.now-w.healedAt, why)
		return nil
	}
	return w.finalLayouts()
}

// settleTimeout returns how long a healed cluster may take to settle: until the oldest message
// has arrived, hints are delivered, breakers are closed, and nodes have found each other again.
// Each node that still joins adds the layout delays of all nodes, and the gossip rounds for
// three phases.
func (w *world) settleTimeout() time.Duration {
	p := w.plan
	joins := time.Duration(p.Nodes)
	for _, o := range w.operators {
		if o.kind != Swap {
			joins += 3
		}
	}
	return 3*w.fillTimeout() + maxTransit + hintTimeout + w.breakerTimeout() + 20*p.Gossip + joins*(2*joinTimeout+time.Duration(p.Nodes+1)*p.LayoutDelay+10*p.Gossip)
}

// lateWriteTimeout returns how long after healing a write may still be executed: the oldest
// message may be a forwarded write, whose coordinator then writes to the replicas.
func (w *world) lateWriteTimeout() time.Duration { return maxTransit + 2*longestRequest }

// waitUntilSettled runs until the cluster has settled or settleTimeout has passed, and then
// until no message can change a key any more.
func (w *world) waitUntilSettled() {
	settled := false
	for end := w.now + w.settleTimeout(); w.now < end && !settled && !w.aborted; {
		w.runUntil(w.now + time.Second)
		w.crew.letJoin()
		settled = w.whyUnsettled() == "" && w.load.clientsIdle()
	}
	w.report.Stats.SettleTime = w.now - w.healedAt
	if !w.onlyGuarded() {
		w.waitUntilConverged()
	}
	w.runUntil(w.healedAt + w.lateWriteTimeout())
}

// whyUnsettled says why the cluster has not settled. It returns "" if it has.
func (w *facts) whyUnsettled() string {
	if i := slices.IndexFunc(w.nodes, w.isAway); i >= 0 {
		return fmt.Sprintf("%v has not returned", w.nodes[i].id)
	}
	var firsts [maxDatacentreIDs]*core.View
	var members [maxDatacentreIDs]int
	for p := range w.members() {
		if !p.up || p.view == nil || !p.joined {
			return fmt.Sprintf("%v is not in the cluster", p.id)
		}
		members[p.home]++
		if firsts[p.home] == nil {
			firsts[p.home] = p.view
		}
		first := firsts[p.home]
		switch stamp := p.view.Stamp(); {
		case stamp != first.Stamp():
			return fmt.Sprintf("%v uses layout %v, %v uses %v", p.id, stamp, first.Self, first.Stamp())
		case stamp.Phase != core.PhaseDone:
			return fmt.Sprintf("the change to layout %v has not ended", stamp)
		}
		if m, ok := p.view.Layouts.Live[0].Member(p.id); ok && m.Weight != p.weight {
			return fmt.Sprintf("%v has weight %d, and %d in the layout", p.id, p.weight, m.Weight)
		}
	}
	for i, first := range firsts {
		if first == nil {
			continue
		}
		if l := first.Layouts.Live[0]; len(l.Members()) != members[i] {
			return fmt.Sprintf("layout %v has %d members of %d", l.Name(), len(l.Members()), members[i])
		}
	}
	if why := w.whyUndivided(); why != "" {
		return why
	}
	return w.whyUnfinished()
}

// whyUnfinished says which node has still something to do, or returns "".
func (w *facts) whyUnfinished() string {
	for p := range w.members() {
		for _, row := range w.dataRows(p) {
			if l, key := p.view.Layouts.Live[0], kvstore.ClientKey(row.key); !l.Owns(p.id, l.At(kvstore.DataPosition(row.key))) {
				return fmt.Sprintf("%v still has %s, which it does not own", p.id, key)
			}
		}
		if p.lostDisk.kept.exist() {
			return fmt.Sprintf("%v keeps discarded records", p.id)
		}
		if p.drains() {
			return fmt.Sprintf("the datacentre of %v drains", p.id)
		}
		if p.isFilling() {
			return fmt.Sprintf("%v is not filled", p.id)
		}
		if rows := w.hintRows(p); len(rows) > 0 {
			owners, _, err := replica.StoredHint(rows[0].value)
			if err != nil {
				w.fail("store", "%v has an invalid hint record: %v", p.id, err)
			}
			return fmt.Sprintf("%v still has a hint or marker of %s for %+v", p.id, kvstore.ClientKey(rows[0].key), owners)
		}
		for _, peer := range p.view.Peers {
			if q := w.nodes[peerIndex(peer.ID)]; peer.Addr != q.addr || peer.Start != q.start {
				return fmt.Sprintf("%v has an outdated record of %v at %s, whose address is %s", p.id, peer.ID, peer.Addr, q.addr)
			}
			if peer.Status != core.Alive {
				return fmt.Sprintf("for %v, %v is %v", p.id, peer.ID, peer.Status)
			}
			if peer.Circuit.State != core.CircuitClosed {
				return fmt.Sprintf("the breaker of %v for %v is %v", p.id, peer.ID, peer.Circuit.State)
			}
		}
	}
	return ""
}

// readAll reads every key from all of its owners.
func (w *world) readAll() {
	c := w.clients[0]
	replicas := w.allOwners()
	for _, k := range w.history.keys {
		o := &operation{client: c, key: k, op: clientop.OpGet, timeout: w.plan.RequestTimeout, final: true, r: replicas}
		o.options.R, o.options.Typed = replicas, k.isTyped() || k.mixed != nil
		w.load.startOperation(o)
	}
	w.runUntil(w.now + w.plan.RequestTimeout + time.Second)
}
