package guarded

import (
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
)

// erasure waits for the remaining votes on an empty state. With those of all owners, no older state exists any more.
type erasure struct {
	ticket
	poll
	m     *Machine
	erase *core.Erase
}

// eraseLater takes over the question of a round that has decided an empty state.
func (m *Machine) eraseLater(now core.Now, r *rounds, out *core.Out) {
	if !r.next.IsEmpty() || r.guard.IsChanging() {
		return
	}
	e := &erasure{ticket: r.ticket, poll: r.poll, m: m, erase: &core.Erase{Guard: r.guard.Name, Key: r.key, Ballot: r.last}}
	r.ticket, r.voters = ticket{}, nil
	m.tasks[e.id] = e
	m.wakeAt(&e.ticket, now.Mono+peercall.AnswerTime)
	e.settle(now, out)
}

func (e *erasure) deliver(now core.Now, from *core.Envelope, out *core.Out) {
	if a, ok := from.Msg.(*core.Accepted); ok && a.Granted && e.find(from.From) != nil {
		*e.find(from.From) = voter{node: from.From, answer: granted, disk: a.Disk}
		e.settle(now, out)
	}
}

// settle tells the owners to erase the record, when all of them have accepted the empty state.
func (e *erasure) settle(now core.Now, out *core.Out) {
	allAccepted := e.count(e.guard.Live[0], hasVoted) >= len(e.voters)
	if !allAccepted {
		// A majority is not enough. An owner that has missed the delete would have the only record, and bring the
		// value back.
		return
	}
	for _, v := range e.voters {
		invariant.Require(v.answer == granted, "a record is erased only when all owners have accepted the empty state")
		e.m.send(e.id, v.node, e.partition, now.Mono+peercall.AnswerTime, e.erase, out)
	}
	e.m.end(&e.ticket)
}

func (e *erasure) sendFailed(core.Now, *core.Envelope, *core.Out) { e.m.end(&e.ticket) }
func (e *erasure) wake(core.Now, *core.Out)                       { e.m.end(&e.ticket) }
