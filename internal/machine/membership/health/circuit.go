package health

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

func (h *Monitor) breakersEnabled() bool { return h.cfg.Breaker.Failures > 0 }

// Circuit returns the state of the peer's breaker, for the view and the status.
func (p *Peer) Circuit() core.Circuit {
	return core.Circuit{State: core.CircuitState(p.breaker.State()), Generation: p.breaker.Generation()}
}

// recordCalls counts the results of a shard's calls to a peer. Failures do not count
// shortly after this node has stalled.
func (h *Monitor) recordCalls(now core.Now, p *Peer, c core.Calls) {
	if !h.breakersEnabled() || c == (core.Calls{}) {
		return
	}
	if now.Mono < h.ignoreFailuresUntil {
		c.Failed = 0
	}
	before := p.breaker.Generation()
	p.breaker.Record(now.Mono, c.Generation, int(c.OK), int(c.Failed))
	h.noteBreakerChange(now, p, before)
}

// resetBreaker closes a peer's breaker after the peer has restarted.
func (h *Monitor) resetBreaker(p *Peer) {
	if !h.breakersEnabled() {
		return
	}
	p.breaker.Forget()
	p.probeDeadline = 0
	h.Revision++
}

// peerReturned handles the return of a peer that was suspected or dead. Its breaker and
// the transport try it again at once.
func (h *Monitor) peerReturned(now core.Now, p *Peer) {
	h.reached = append(h.reached, p.record.Addr)
	if !h.breakersEnabled() {
		return
	}
	before := p.breaker.Generation()
	p.breaker.Expect(now.Mono)
	h.noteBreakerChange(now, p, before)
}

// noteBreakerChange publishes a change of a breaker, and schedules its next step.
func (h *Monitor) noteBreakerChange(now core.Now, p *Peer, before uint32) {
	if p.breaker.Generation() == before {
		return
	}
	p.probeDeadline = 0
	h.Revision++
	switch at, open := p.breaker.Due(); {
	case open:
		h.BreakersDue = min(h.BreakersDue, at)
	case p.breaker.State() == breaker.HalfOpen:
		h.BreakersDue = now.Mono
	}
}

// AdvanceBreakers makes breakers half-open whose reset time is over, and opens one again if a
// probe got no answer in time. It returns the receiver of each probe to send. A breaker gets all
// its probes at once, so that a single lost message does not decide.
func (h *Monitor) AdvanceBreakers(now core.Now, timeout time.Duration) (probes []id.Node) {
	if now.Mono < h.BreakersDue {
		return nil
	}
	due := core.Never
	for _, p := range h.peers {
		before := p.breaker.Generation()
		p.breaker.Advance(now.Mono)
		h.noteBreakerChange(now, p, before)
		switch {
		case p.breaker.State() != breaker.HalfOpen:
		case p.probeDeadline == 0:
			p.probeDeadline = now.Mono + timeout
			for _, ok := p.breaker.Allow(now.Mono); ok; _, ok = p.breaker.Allow(now.Mono) {
				probes = append(probes, p.record.ID)
			}
		case p.probeDeadline <= now.Mono:
			h.Probed(now, p, false)
		}
		if at, open := p.breaker.Due(); open {
			due = min(due, at)
		} else if p.probeDeadline > 0 {
			due = min(due, p.probeDeadline)
		}
	}
	h.BreakersDue = due
	return probes
}

// Probed counts the result of a probe, if the breaker waits for one.
func (h *Monitor) Probed(now core.Now, p *Peer, ok bool) {
	if p.probeDeadline == 0 {
		return
	}
	before := p.breaker.Generation()
	var successes, failures int
	if ok {
		// Requests avoid a peer whose breaker is open, so only probes can close it. Otherwise this node would avoid a
		// peer that has recovered for ever.
		successes = 1
	} else {
		failures = 1
	}
	p.breaker.Record(now.Mono, before, successes, failures)
	h.noteBreakerChange(now, p, before)
}
