package guarded

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// An attempt that only reads succeeds only if none of its keys changes while it reads them. With many keys, that rarely happens by
// chance. So after a failure, its reads ask the proposers to hold back new writes until it has ended. Unlike a reservation, such a pause
// costs no round, and readers do not wait for each other. Safety does not depend on it.

// maxPauses limits the pauses of a shard. Each write looks at all of them.
const maxPauses = 64

// pause has the keys that an attempt has read at this shard, and the proposals that wait for it.
type pause struct {
	ticket
	m         *Machine
	attempt   uint64
	positions map[ring.Position]bool // two keys with the same one only make a write wait in vain
	until     time.Duration          // Mono; the attempt's node may have failed
	waiting   []*proposal
}

func (m *Machine) findPause(attempt uint64) int {
	return slices.IndexFunc(m.pauses, func(p *pause) bool { return p.attempt == attempt })
}

// pauseKey adds a key to the pause of an attempt.
func (m *Machine) pauseKey(now core.Now, attempt uint64, key kvstore.GuardedKey) {
	i := m.findPause(attempt)
	if i < 0 && len(m.pauses) < maxPauses {
		p := &pause{m: m, attempt: attempt, positions: map[ring.Position]bool{}}
		p.until = now.Mono + transactionPatience + tripsPerRequest*m.view.LongestTrip()
		m.start(p)
		m.wakeAt(&p.ticket, p.until)
		i, m.pauses = len(m.pauses), append(m.pauses, p)
	}
	if i >= 0 {
		m.pauses[i].positions[key.Position()] = true
	}
}

// pauseOf returns the oldest pause with a key, or nil.
func (pr *proposerRole) pauseOf(key kvstore.GuardedKey) *pause {
	for _, p := range pr.pauses {
		if p.positions[key.Position()] {
			return p
		}
	}
	return nil
}

// waitsForPause reports whether a new proposal must wait for a pause, and then keeps it.
func (m *Machine) waitsForPause(p *proposal) bool {
	// A transaction waits at its first read. If its holds waited, the reader could be waiting for another one of them.
	mayWriteLater := p.Step.Is(clientop.ReadStep) && !p.Step.Passive
	if !p.isPlainWrite() && !mayWriteLater {
		return false
	}
	// The proposal waits only for the oldest pause. So overlapping readers cannot keep it out for ever, and the oldest one succeeds.
	oldest := m.pauseOf(p.Key)
	if oldest != nil {
		oldest.waiting = append(oldest.waiting, p)
		m.wakeAt(&oldest.ticket, min(oldest.due, p.arrived+maxHold))
	}
	return oldest != nil
}

// resume ends the pause of an attempt, if there is one.
func (m *Machine) resume(now core.Now, attempt uint64, out *core.Out) {
	i := m.findPause(attempt)
	if i < 0 {
		return
	}
	p := m.pauses[i]
	m.pauses = slices.Delete(m.pauses, i, i+1)
	m.end(&p.ticket)
	for _, waiting := range p.waiting {
		m.addToRound(now, waiting, out)
	}
}

// resumeAtProposer tells the proposer of a request's key that the request's attempt has ended, and answers the request.
func (m *Machine) resumeAtProposer(now core.Now, q *clientop.Request, out *core.Out) {
	if g := m.view.Guard; g != nil {
		p := g.At(q.Position())
		if proposer := m.readerOf(g.Live[0].Owners(p)[0]); proposer.disk.Node == m.config.Self {
			m.resume(now, q.Guarded.Step.ID, out)
		} else if proposer.shards > 0 {
			m.questionFor(now, proposer, p, questionAddress{pause: q.Guarded.Step.ID, resume: true}, out)
		}
	}
	result := clientop.Result{Code: contract.CodeOK, Outcome: clientop.NotWritten, Guarded: &clientop.GuardedValue{}}
	m.endsRead(q, nil)
	out.Replies = append(out.Replies, clientop.Reply{Request: q, Result: result})
}

// wake has the senders of the oldest proposals repeat them. Otherwise they would ask another node.
func (p *pause) wake(now core.Now, out *core.Out) {
	m := p.m
	if now.Mono >= p.until {
		m.resume(now, p.attempt, out)
		return
	}
	for len(p.waiting) > 0 && p.waiting[0].arrived+maxHold <= now.Mono {
		m.answer(now, p.waiting[0], core.Proposed{Code: contract.CodeOverloaded, Again: true}, out)
		p.waiting = p.waiting[1:]
	}
	due := p.until
	if len(p.waiting) > 0 {
		due = min(due, p.waiting[0].arrived+maxHold)
	}
	m.wakeAt(&p.ticket, due)
}

func (*pause) deliver(core.Now, *core.Envelope, *core.Out)    {}
func (*pause) sendFailed(core.Now, *core.Envelope, *core.Out) {}
