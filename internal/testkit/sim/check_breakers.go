package sim

import "github.com/dynamo-kv/dynamo/internal/model/core"

// breakerChecker checks that open breakers stop background work, and close again.
type breakerChecker struct{ *facts }

func (c breakerChecker) observe(e event) {
	switch e := e.(type) {
	case viewChanges:
		c.checkBreakers(e.of, e.view)
	case sent:
		if !e.held {
			c.checkCallAllowed(e.by, e.loop, e.envelope)
		}
	}
}

// checkBreakers checks in a new view that the breaker for a peer closes when the peer has long
// been healthy. Runs with noise are not checked, because their probes may be lost.
func (c breakerChecker) checkBreakers(p *process, v *core.View) {
	for i := range v.Peers {
		peer := &v.Peers[i]
		q := c.nodes[peerIndex(peer.ID)]
		since := &p.breakerOpenSince[q.index]
		switch {
		case peer.Circuit.State == core.CircuitClosed:
			*since = 0
			continue
		case *since == 0:
			*since = c.now
		}
		from := c.now - c.breakerTimeout()
		if *since < from && c.undisturbedSince(from) && c.plan.Noise.Share == 0 && q.up && q.born < from && p.born < from && p.joined && q.joined && c.linkWorks(p, q, from) {
			c.fail("breaker", "the breaker of %v for the healthy node %v has not been closed for %v", p.id, q.id, c.now-*since)
		}
	}
}

// checkCallAllowed checks that background work does not call a peer with an open breaker.
// Requests for clients may, if no other node is left.
func (c breakerChecker) checkCallAllowed(p *process, l *loop, e *core.Envelope) {
	if e.Reply || l.shard == nil || l.view == nil {
		return
	}
	switch e.Req.Machine() {
	case core.MachineHandoff, core.MachineAntiEntropy, core.MachineRemoval, core.MachineLease, core.MachineBarrier:
	case core.MachineCoordinator, core.MachineMembership, core.MachineOutside, core.MachineGuarded:
		return
	}
	if peer, _ := l.view.Peer(e.To); peer.Circuit.State != core.CircuitClosed {
		c.fail("breaker", "%v sends %T to %v, whose breaker is %v", p.id, e.Msg, e.To, peer.Circuit.State)
	}
}
