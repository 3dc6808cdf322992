package sim

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// checkHealth checks in a new view that no running node is dead, unless there were faults.
func (w *world) checkHealth(p *process, v *core.View) {
	if !w.undisturbedSince(w.now) || !p.joined {
		return
	}
	for i := range v.Peers {
		q := w.nodes[peerIndex(v.Peers[i].ID)]
		if v.Peers[i].Status == core.Dead && q.up && w.now-q.born > w.recoveryTime() && w.linkWorks(p, q, w.now-w.recoveryTime()) {
			w.fail("failure detection", "for %v, %v is dead, although it runs without a fault", p.id, q.id)
		}
	}
}

// countChanges counts the changes of statuses and breakers since the previous view.
func (w *world) countChanges(p *process, v *core.View) {
	for i := range v.Peers {
		peer, s := &v.Peers[i], &w.report.Stats
		var before core.Peer
		if p.view != nil {
			before, _ = p.view.Peer(peer.ID)
		}
		s.Breakers.count(before.Circuit.State, peer.Circuit.State)
		switch {
		case peer.Status == before.Status:
		case peer.Status == core.Dead && w.nodes[peerIndex(peer.ID)].up:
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
func (w *world) detectionTimeout() time.Duration { return 28*w.plan.Gossip + time.Second }

// checkDetected checks, when a node is started again, that the others had noticed that it was
// down.
func (w *world) checkDetected(q *process) {
	since := w.now - w.detectionTimeout()
	if q.downSince > since || w.lastDisturbance > since || !q.joined {
		return // down for too short a time, or earlier messages may have been delayed
	}
	for _, p := range w.nodes {
		if p == q || !p.up || p.view == nil || !p.joined || p.born > since || p.lastStallEnd > since || !w.linkWorks(p, q, since) {
			continue
		}
		peer, known := p.view.Peer(q.id)
		if known && peer.Status != core.Dead {
			w.fail("failure detection", "for %v, %v is %v, although it has been down for %v", p.id, q.id, peer.Status, w.now-q.downSince)
		}
		w.report.Stats.Detected++
	}
}
