package guarded

import (
	"bytes"
	"cmp"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// A read has an allowance, and gets only the size of a larger value. Its single question needs no more either.
//
// All other rounds keep the whole state of their key until they end, even if they only delete it. So the proposer reserves memory for a
// large state, and the round waits if there is none. That also limits what the other owners load, send and store for it. They never
// wait for memory before they answer, so a round that runs always ends.

// allowance returns Propose.Allowance for the request.
func allowance(q *clientop.Request) int {
	if q.Options.Fetch == clientop.FetchHead {
		return clientop.HeadBytes(q.Allowance)
	}
	return q.Allowance
}

// endsRead tells the limiter of reads about the result of a request. It reports false if the request will run again.
func (m *Machine) endsRead(q *clientop.Request, v *clientop.GuardedValue) bool {
	switch {
	case q.Allowance == 0:
	case v == nil || q.Options.Fetch == clientop.FetchHead:
		m.config.Reads.End(q, 0)
	case v.Omitted > 0 && q.Options.Fetch == clientop.FetchValue:
		m.config.Reads.Repeat(q, v.Size())
		return false
	default:
		m.config.Reads.End(q, v.Size())
	}
	return true
}

// Refuse answers a client's request that has waited for memory.
func (m *Machine) Refuse(q *clientop.Request, code contract.Code, out *core.Out) {
	m.finish(q, clientop.NotExecuted(code), out)
}

// limitRead leaves out the data that none of the waiting reads may have, here and at the other owners.
func (r *rounds) limitRead() {
	largest := 0
	for _, p := range r.waiting {
		largest = max(largest, cmp.Or(p.Allowance, clientop.AnyBytes))
	}
	r.known, r.omitted = stateWithin(r.known, largest)
	r.question.Allowance = largest
}

// stateWithin returns an encoded state without its data if that exceeds an allowance, and the size of what is left out.
func stateWithin(state []byte, allowance int) (_ []byte, omitted int) {
	if !clientop.Exceeds(len(state), allowance) {
		return state, 0
	}
	s, err := keystate.DecodeWithoutSenders(state)
	if omitted = s.Value.Within(allowance).Omitted; err != nil || omitted == 0 {
		return state, 0
	}
	return bytes.Clone(state[:len(state)-omitted]), omitted
}

// roundMemory is the memory of a key's rounds.
type roundMemory struct {
	reservation *admission.Reservation // nil: the round has a small state, or waits
	granted     bool                   // the next round has waited for the reservation
	mayRead     bool                   // the argument of begin for the round that waits
}

// reserveKnown reserves the memory for this node's state, and reports whether the round may go on. Otherwise it begins again later.
func (r *rounds) reserveKnown(now core.Now, mayRead bool, out *core.Out) bool {
	m, size := r.m, len(r.known)
	if r.memory.granted {
		r.memory.granted = false
		return true
	}
	r.releaseMemory() // a hot key must not keep the others waiting
	if size <= m.config.SmallBytes {
		return true
	}
	if r.memory.reservation = m.memory.TryReserve(now.Mono, size); r.memory.reservation != nil {
		return true
	}
	r.step = pausing
	r.known, r.next = nil, keystate.State{}
	r.memory.mayRead = mayRead
	m.start(r)
	m.memory.Wait(r, size, core.Never)

	// The requests must wait as for a transfer. At other proposers, their rounds would compete with this one.
	_, backlog := m.memory.Waiting()
	r.transferBytes = max(backlog, clientop.SmallGuardedBytes+1)
	r.transferUntil = now.Mono + id.TransferTime(r.transferBytes)
	for _, p := range r.waiting {
		r.noteTransfer(now, p, out)
	}
	return false
}

func (r *rounds) releaseMemory() {
	r.m.memory.Release(r.memory.reservation)
	r.memory.reservation = nil
}

// admitRounds begins the waiting rounds for which there is memory.
func (m *Machine) admitRounds(now core.Now, out *core.Out) {
	for r, reservation, ok := m.memory.Next(now.Mono); ok; r, reservation, ok = m.memory.Next(now.Mono) {
		r.memory.reservation, r.memory.granted = reservation, true
		r.begin(now, r.memory.mayRead, out)
	}
}
