package guarded

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

const (
	// maxTurn limits a turn, and for how long a loser is remembered. A loser may never come back, and the writes that wait
	// for it must not time out.
	maxTurn = 500 * time.Millisecond

	// turnSlack is added to twice the time that the loser has needed for its latest try.
	turnSlack = 5 * time.Millisecond

	// manyLosses is more than a write usually has if only the nodes compete, each with one write for all its commands.
	manyLosses = 5

	// maxHold is for how long a write is held before its sender is told to repeat it. Otherwise it would ask another node.
	maxHold = minPatience / 2
)

// turn keeps a change that reads first from losing for ever, because it is slower than others. When its write has lost
// twice, the proposer knows how long it takes to come back, and holds writes with fewer losses for about so long.
type turn struct {
	ticket
	m      *Machine
	key    string
	losses uint32        // of the loser's latest write
	lost   time.Duration // Mono, when this was answered
	until  time.Duration // Mono, the end of the turn
	held   []*proposal
	// crowdedUntil is maxTurn after the Mono at which a write with manyLosses has last failed.
	crowdedUntil time.Duration
}

// holds reports whether a proposal must wait for the turn of another write, and then keeps it.
func (m *Machine) holds(now core.Now, p *proposal) bool {
	t := m.turns[string(p.Key.Data())]
	if t == nil || p.losses() > t.losses || now.Mono >= t.until {
		return false
	}
	if beginsTransaction := p.Step.Is(clientop.ReadStep) && !m.hasReservation(p); !beginsTransaction && !p.isPlainWrite() {
		return false
	}
	t.held = append(t.held, p)
	m.wakeAt(&t.ticket, min(t.due, t.until, p.arrived+maxHold))
	return true
}

// endsTurn reports whether a write is the loser's next try, or has lost even more often.
func (pr *proposerRole) endsTurn(p *proposal) bool {
	t := pr.turns[string(p.Key.Data())]
	return t != nil && p.losses() > t.losses
}

// release returns the held writes, if a proposal ends the turn.
func (pr *proposerRole) release(p *proposal) (held []*proposal) {
	if pr.endsTurn(p) {
		t := pr.turns[string(p.Key.Data())]
		held, t.held, t.until = t.held, nil, 0
	}
	return held
}

// noteOutcome follows the write with the most losses.
func (m *Machine) noteOutcome(now core.Now, p *proposal) {
	if p.losses() == 0 {
		return
	}
	t := m.turns[string(p.Key.Data())]
	switch {
	case t != nil && p.losses() <= t.losses, t == nil && p.code != contract.CodeConditionFailed:
		return
	case p.code != contract.CodeConditionFailed:
		t.losses, t.until = 0, 0
		return
	case t == nil:
		t = &turn{m: m, key: string(p.Key.Data())}
		m.turns[t.key] = t
		m.start(t)
		m.wakeAt(&t.ticket, now.Mono+maxTurn)
	case t.losses != 0 && p.losses() == t.losses+1 && p.arrived > t.lost:
		t.until = now.Mono + min(2*(p.arrived-t.lost)+turnSlack, maxTurn)
	}
	t.losses, t.lost = p.losses(), now.Mono
	if t.losses >= manyLosses {
		t.crowdedUntil = now.Mono + maxTurn
	}
}

// wake has the senders of the held writes repeat them. The turn is forgotten if the loser has not come back.
func (t *turn) wake(now core.Now, out *core.Out) {
	for _, p := range t.held {
		t.m.answer(now, p, core.Proposed{Code: contract.CodeOverloaded, Again: true}, out)
	}
	if t.held = nil; now.Mono < t.lost+maxTurn {
		t.m.wakeAt(&t.ticket, t.lost+maxTurn)
		return
	}
	t.m.end(&t.ticket)
	delete(t.m.turns, t.key)
}

func (*turn) deliver(core.Now, *core.Envelope, *core.Out)    {}
func (*turn) sendFailed(core.Now, *core.Envelope, *core.Out) {}
