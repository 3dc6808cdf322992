package guarded

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// proposerRole is the part of a Machine that runs rounds, for the clients of any node and for background work.
type proposerRole struct {
	rounds    map[string]*rounds             // by store key
	turns     map[string]*turn               // by store key
	blocked   map[string]*blockedKey         // by store key
	pauses    []*pause                       // the oldest first
	promises  map[ring.Partition]core.Ballot // the highest ones of the present guard that owners have reported, or short rounds have used
	memory    *admission.ByteLimiter[*rounds]
	usualRead time.Duration // for how long the questions of reads have waited lately
	proposals int
	forPeers  int           // the proposals that peers wait for
	needs     uint64        // see core.GuardedReport
	needsTill time.Duration // Mono
}

func newProposerRole(c Config) proposerRole {
	return proposerRole{
		rounds: map[string]*rounds{}, turns: map[string]*turn{}, blocked: map[string]*blockedKey{}, promises: map[ring.Partition]core.Ballot{},
		memory: admission.NewByteLimiter[*rounds](cmp.Or(c.RoundBytes, math.MaxInt)),
	}
}

// proposal is a request that waits for a round.
type proposal struct {
	*core.Propose
	start    uint64        // of the process that has sent it
	arrived  time.Duration // Mono
	deadline time.Duration // Mono; it is not executed later
	// Exactly one of these says who waits for it.
	from    *core.Envelope
	request *request
	done    func(core.Now, *clientop.GuardedValue) // of background work, which needs a whole round

	acceptedUntil time.Duration // Mono, until which a peer may accept a short round with it

	evicts *eviction // nil unless the background work is an eviction

	code     contract.Code // of its execution in the present round
	version  uint64
	admitted bool // it has come before the present reservation
	lastTry  bool // one of its rounds has failed for lack of space
	// tentative says that it is a read of this node's client, and that another node is the key's proposer. It begins no whole round.
	tentative bool
}

// isBackground reports whether background work waits for the proposal, and no client.
func (p *proposal) isBackground() bool { return p.done != nil }

// onlyReads reports whether a single question can answer the proposal.
func (p *proposal) onlyReads() bool { return p.Write == nil && !p.isBackground() && !p.Step.CleansUp() }

func (p *proposal) isPlainWrite() bool { return p.Write != nil && p.Step == nil }

func (p *proposal) endsHold() bool {
	return p.Step.Is(clientop.InstallStep) || p.Step.Is(clientop.ReleaseStep) || p.Step != nil && p.Step.Installs
}

// proposeFor takes the proposal of a peer.
func (m *Machine) proposeFor(now core.Now, e *core.Envelope, q *core.Propose, out *core.Out) {
	if l := m.view.ReadLayout(); l == nil || l.At(q.Key.Position()) != e.Partition {
		m.reply(now, e, &core.Refused{Why: core.RefusedInvalid}, 0, out)
		return
	}
	p := &proposal{Propose: q, start: e.Start, deadline: e.Deadline, from: e}
	switch {
	case q.BeginBy == 0:
	case q.Start != m.config.Start:
		p.deadline = 0
	default:
		// The limit is on the clock of this process, so a delay in the network counts. A write that a cut has held
		// back could otherwise run after its client's error, and undo that client's next write.
		p.deadline = min(p.deadline, q.BeginBy)
	}
	m.forPeers++
	m.propose(now, p, out)
}

// propose adds a proposal to the next round for its key.
func (m *Machine) propose(now core.Now, p *proposal, out *core.Out) {
	m.proposals++
	if code := m.mayPropose(now, p); code != contract.CodeOK {
		m.answer(now, p, core.Proposed{Code: code}, out)
		return
	}
	if p.arrived = now.Mono; m.holds(now, p) || m.waitsForPause(p) {
		return
	}
	m.addToRound(now, p, out)
}

// addToRound is propose for a proposal that need not wait any longer.
func (m *Machine) addToRound(now core.Now, p *proposal, out *core.Out) {
	r := m.rounds[string(p.Key.Data())]
	if r != nil {
		r.waiting = append(append(r.waiting, m.release(p)...), p)
		r.noteTransfer(now, p, out)
		return
	}
	r = &rounds{m: m, key: p.Key, name: string(p.Key.Data()), waiting: append(m.release(p), p), partition: m.partitionOf(p.Key)}
	m.rounds[r.name] = r
	r.begin(now, true, out)
}

// mayPropose returns why this node does not take a proposal, or CodeOK.
func (m *Machine) mayPropose(now core.Now, p *proposal) contract.Code {
	needed := uint64(1)
	if p.Write != nil {
		needed += core.Ballot(min(p.Write.Above, clientop.MaxRestoredVersion)).Guard()
	}
	switch {
	case p.deadline <= now.Mono:
		return contract.CodeTimeout
	case p.from != nil && m.view.Shutdown != core.ShutdownNone: // the peer asks the next owner at once
		return contract.CodeNotReady
	case m.view.Guard.NameOrZero().Number < needed:
		m.need(now, needed)
		return contract.CodeNotReady
	case m.proposals > maxRequests:
		return contract.CodeOverloaded
	case p.Write != nil && keystate.NeedsWallClock(&p.Write.Value):
		return m.clockCode(now)
	}
	return contract.CodeOK
}

// answer ends a proposal.
func (m *Machine) answer(now core.Now, p *proposal, a core.Proposed, out *core.Out) {
	invariant.Check(m.proposals > 0, "each proposal is answered once")
	m.proposals--
	if p.Write != nil && !isResult(a.Code) {
		a.AcceptedWithin = max(0, p.acceptedUntil-now.Mono)
	}
	switch {
	case p.isBackground():
		p.code = a.Code
		p.done(now, new(a.Value))
	case p.request != nil:
		m.answers = append(m.answers, ownAnswer{p.request, a})
	default:
		m.forPeers--
		a.Start, a.Clock = m.config.Start, now.Mono
		m.reply(now, p.from, new(a), 0, out)
	}
}

// selectWaiting ends the waiting proposals whose time is over, because outcomes are not kept for later ones, and those whose clients
// have gone. It also removes those that must give way to another transaction.
func (r *rounds) selectWaiting(now core.Now, out *core.Out) {
	r.waiting = slices.DeleteFunc(r.waiting, func(p *proposal) bool {
		switch {
		case p.deadline <= now.Mono, p.request != nil && p.request.wasAbandonedInFlight(now):
			r.m.answer(now, p, core.Proposed{Code: contract.CodeTimeout}, out)
		case r.m.skipsList(now, p):
			r.m.answer(now, p, core.Proposed{Code: contract.CodeConditionFailed}, out)
		default:
			return r.m.waitsOnList(now, p) || r.m.waitsForReservation(now, p)
		}
		return true
	})
}

// rank orders the proposals of a round: the end of a hold comes first, and then the writes with the most losses.
func (p *proposal) rank() uint64 {
	if p.endsHold() {
		return math.MaxUint64
	}
	return uint64(p.losses())
}

func (p *proposal) losses() uint32 {
	if p.Write == nil {
		return 0
	}
	return p.Write.Losses
}
