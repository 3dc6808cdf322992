package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// healthChecker checks that nodes notice failures and recoveries.
type healthChecker struct{ *facts }

func (c healthChecker) observe(e event) {
	switch e := e.(type) {
	case viewChanges:
		c.countChanges(e.of, e.view)
		c.checkHealth(e.of, e.view)
	case outageEnds:
		c.checkDetected(e.of)
	}
}

// checkHealth checks in a new view that no running node is dead, unless there were faults.
func (c healthChecker) checkHealth(p *process, v *core.View) {
	if !c.undisturbedSince(c.now) || !p.joined {
		return
	}
	for i := range v.Peers {
		q := c.nodes[peerIndex(v.Peers[i].ID)]
		if p.lostDisk.hasSetAside && slices.Contains(v.Untrusted, q.id) {
			continue // the view calls a peer dead until its disk is verified, whatever the failure detector says
		}
		if v.Peers[i].Status == core.Dead && q.up && c.now-q.born > c.recoveryTime() && c.linkWorks(p, q, c.now-c.recoveryTime()) {
			c.fail("failure detection", "for %v, %v is dead, although it runs without a fault", p.id, q.id)
		}
	}
}

// countChanges counts the changes of statuses and breakers since the previous view.
func (c healthChecker) countChanges(p *process, v *core.View) {
	for i := range v.Peers {
		peer, s := &v.Peers[i], &c.report.Stats
		var before core.Peer
		if p.view != nil {
			before, _ = p.view.Peer(peer.ID)
		}
		s.Breakers.count(before.Circuit.State, peer.Circuit.State)
		switch {
		case peer.Status == before.Status:
		case peer.Status == core.Dead && c.nodes[peerIndex(peer.ID)].up:
			s.DeadButUp++
		case peer.Status == core.Dead:
			s.DeadAndDown++
		case peer.Status == core.Suspected:
			s.Suspected++
		case before.Status != core.NoStatus:
			s.AliveAgain++
		}
	}
}

// detectionTimeout returns how long a node that is down may count as alive without other
// faults. A peer with few heartbeats is dead after 15 gossip intervals, and one with the
// longest heartbeat intervals that count after 26. Its last heartbeat needs 2 to reach all
// nodes.
func (c healthChecker) detectionTimeout() time.Duration { return 28*c.plan.Gossip + time.Second }

// checkDetected checks, when a node is started again, that the others had noticed that it was
// down.
func (c healthChecker) checkDetected(q *process) {
	since := c.now - c.detectionTimeout()
	if q.downSince > since || c.lastDisturbance > since || !q.joined {
		return // down for too short a time, or earlier messages may have been delayed
	}
	for _, p := range c.nodes {
		if p == q || !p.up || p.view == nil || !p.joined || p.born > since || p.lastStallEnd > since || !c.linkWorks(p, q, since) {
			continue
		}
		peer, known := p.view.Peer(q.id)
		if known && peer.Status != core.Dead {
			c.fail("failure detection", "for %v, %v is %v, although it has been down for %v", p.id, q.id, peer.Status, c.now-q.downSince)
		}
		c.report.Stats.Detected++
	}
}
