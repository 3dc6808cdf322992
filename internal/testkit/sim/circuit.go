package sim

import (
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// drawCalls chooses the options for calls. In most runs there are breakers and retries.
func (p *Plan) drawCalls(rng *rand.Rand) {
	c := &p.Calls
	if rng.IntN(8) > 0 {
		p.Breaker = breaker.Default()
		p.Breaker.Failures = pick(rng, 3, 5)
		p.Breaker.Reset = pick(rng, 3*time.Second, 10*time.Second, 30*time.Second)
	}
	if rng.IntN(8) > 0 {
		c.Retry = backoff.Default()
	}
	c.Select = rng.IntN(4) > 0
	c.ProbeShare = pick(rng, 0, 0.01, 0.1)
	c.ReadAll = rng.IntN(4) == 0
	c.ReadHedge = rng.IntN(4) > 0
}

// BreakerStats counts the changes of breakers.
type BreakerStats struct {
	Opened, HalfOpened, Closed uint64
	Reopened                   uint64 // half-open breakers that opened again after a probe
}

// breakerTimeout returns how long the breaker for a healthy peer may stay open: until it is
// half-open and its probes are answered. It allows for two more tries, because probes from
// before the healing and other messages may be lost.
func (w *world) breakerTimeout() time.Duration {
	b := w.plan.Breaker
	if b.Failures == 0 {
		return 0
	}
	return 3*(b.Reset+2*w.plan.Gossip) + time.Second
}

// checkBreakers checks in a new view that the breaker for a peer closes when the peer has long
// been healthy. Runs with noise are not checked, because their probes may be lost.
func (w *world) checkBreakers(p *process, v *core.View) {
	for i := range v.Peers {
		peer := &v.Peers[i]
		q := w.nodes[peerIndex(peer.ID)]
		since := &p.breakerOpenSince[q.index]
		switch {
		case peer.Circuit.State == core.CircuitClosed:
			*since = 0
			continue
		case *since == 0:
			*since = w.now
		}
		from := w.now - w.breakerTimeout()
		if *since < from && w.undisturbedSince(from) && w.plan.Noise.Share == 0 && q.up && q.born < from && p.born < from && p.joined && q.joined && w.linkWorks(p, q, from) {
			w.fail("breaker", "the breaker of %v for the healthy node %v has not been closed for %v", p.id, q.id, w.now-*since)
		}
	}
}

// count counts a change of a breaker.
func (s *BreakerStats) count(before, after core.CircuitState) {
	switch after {
	case before:
	case core.CircuitOpen:
		s.Opened++
		if before == core.CircuitHalfOpen {
			s.Reopened++
		}
	case core.CircuitHalfOpen:
		s.HalfOpened++
	case core.CircuitClosed:
		s.Closed++
	}
}

// checkCallAllowed checks that background work does not call a peer with an open breaker.
// Requests for clients may, if no other node is left.
func (w *world) checkCallAllowed(p *process, l *loop, e *core.Envelope) {
	if e.Reply || l.shard == nil || l.view == nil {
		return
	}
	switch e.Req.Machine() {
	case core.MachineHandoff, core.MachineAntiEntropy, core.MachineForget, core.MachineLease:
	case core.MachineCoordinator, core.MachineMembership, core.MachineOutside, core.MachineGuarded:
		return
	}
	if peer, _ := l.view.Peer(e.To); peer.Circuit.State != core.CircuitClosed {
		w.fail("breaker", "%v sends %T to %v, whose breaker is %v", p.id, e.Msg, e.To, peer.Circuit.State)
	}
}
