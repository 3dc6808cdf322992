package guarded

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const (
	// transactionPatience is for how long requests wait for one hold or reservation, beside the round trips between datacentres.
	transactionPatience = 500 * time.Millisecond

	// largePatience is that time for a large attempt, which may need a second for its holds. With less, the readers of a cache would
	// abort it again and again. With more, they would miss the default timeout.
	largePatience = 1500 * time.Millisecond

	// tripsPerTurn is the number of round trips that an attempt may need from its first read to its commit.
	tripsPerTurn = 10

	// rememberBlocked is for how long a proposer remembers a hold after the latest request that has met it.
	rememberBlocked = 5 * time.Second

	// maxReservers limits blockedKey.reservers. Each node has one attempt at a time for a key.
	maxReservers = 16
)

// blockedKey has the proposals that wait for a transaction, which holds their key or has reserved it.
//
// A reservation keeps a transaction from losing for ever. A turn could not, because the transaction must win at all its keys at
// once. Plain writes and the reads of other transactions wait for a reservation. Holds and commits do not, so a transaction never
// waits while it holds a key. They fail instead, unless their attempt has reserved the key too. Only the proposer knows a reservation,
// and safety does not depend on it.
type blockedKey struct {
	ticket
	m       *Machine
	key     kvstore.GuardedKey
	waiting []*proposal

	holder    uint64        // the attempt whose hold a round has found last
	heldSince time.Duration // Mono; that hold has existed at least since then
	deciding  bool          // this node is ending a hold

	reservedBy    *clientop.GuardedStep // nil: there is no reservation
	reservedUntil time.Duration         // Mono
	writesFrom    time.Duration         // Mono; from then on plain writes do not wait for the reservation
	reservers     []uint64              // the attempts that have reserved the key lately, the latest one last
	list          waitlist
}

// block returns the blockedKey of a key, and creates it if necessary.
func (m *Machine) block(now core.Now, key kvstore.GuardedKey) *blockedKey {
	b := m.blocked[string(key.Data())]
	if b == nil {
		b = &blockedKey{m: m, key: key}
		m.blocked[string(key.Data())] = b
		m.start(b)
		m.wakeAt(&b.ticket, now.Mono+rememberBlocked)
	}
	return b
}

func (b *blockedKey) add(now core.Now, p *proposal) {
	b.waiting = append(b.waiting, p)
	b.m.wakeAt(&b.ticket, min(b.due, max(now.Mono, p.arrived+maxHold)))
}

// patience returns for how long requests wait for one hold or reservation.
func (b *blockedKey) patience(large bool) time.Duration {
	// An attempt may run on any node, and its other keys may have any owners.
	trips := tripsPerRequest * b.m.view.LongestTrip()
	if large {
		return largePatience + trips
	}
	return transactionPatience + trips
}

// needsValue reports whether a proposal that a round has handled cannot be answered while the key is held.
func (p *proposal) needsValue() bool {
	if p.Step != nil && p.Step.Verifies {
		return false // the hold has changed the stamp
	}
	return p.onlyReads() || p.Step == nil && (p.code == keystate.CodeHeld || p.code == contract.CodeConditionFailed)
}

// holdAge returns for how long the hold in the round's state has existed, at least.
func (r *rounds) holdAge(now core.Now) time.Duration {
	if !hasHold(r.found.State, r.next.Hold.ID) {
		return 0 // this round has added the hold
	}
	return r.m.holdAge(now, r.key, r.next.Hold.ID, r.found.Age)
}

// waitForHold lets a proposal wait for a hold of some age. If the hold has lasted too long, this node has its transaction decided.
func (b *blockedKey) waitForHold(now core.Now, p *proposal, h *keystate.Hold, age time.Duration, out *core.Out) {
	b.add(now, p)
	if b.holder != h.ID {
		// The time before the first request counts too. Otherwise a client would wait anew at each key of an abandoned attempt.
		b.holder = h.ID
		b.heldSince = now.Mono - age
	}
	if b.deciding || now.Mono < b.heldSince+b.patience(h.Large)+h.Patience {
		return
	}
	b.deciding = true
	b.m.endHold(now, b.key, h, out, func(now core.Now, a *core.Proposed, out *core.Out) {
		b.deciding = false
		if a.Code == contract.CodeNoMajority {
			b.answerAll(now, core.Proposed{Code: a.Code}, out)
		}
	})
}

// waitsForReservation reports whether a proposal must wait for a reservation, and then keeps it. Otherwise the read of a
// transaction that has lost reserves the key.
func (m *Machine) waitsForReservation(now core.Now, p *proposal) bool {
	mayWait := p.Step.Is(clientop.ReadStep) || p.isPlainWrite() && !p.admitted
	if !mayWait {
		return false
	}
	if b := m.blocked[string(p.Key.Data())]; b != nil && b.isReserved(now) && !b.admits(now, p.Step) {
		b.add(now, p)
		return true
	}
	p.admitted = true
	if p.Step != nil && p.Step.Losses > 0 {
		m.block(now, p.Key).reserve(now, p.Step)
	}
	return false
}

// reserve gives the reservation to the attempt of a read, or renews it.
func (b *blockedKey) reserve(now core.Now, read *clientop.GuardedStep) {
	b.reservedBy = read
	b.noteReserver(read.ID)
	b.writesFrom = now.Mono + b.patience(read.Large) + read.Patience
	// Other attempts wait for the whole turn. If turns overlapped, their holds would make each other lose again and again.
	b.reservedUntil = b.writesFrom + (tripsPerTurn-tripsPerRequest)*b.m.view.LongestTrip()
	if b.list.leave(read.ID) {
		b.list.busy = true
	}
}

func (b *blockedKey) noteReserver(attempt uint64) {
	if !slices.Contains(b.reservers, attempt) {
		b.reservers = append(b.reservers[max(0, len(b.reservers)+1-maxReservers):], attempt)
	}
}

// breaksReservation reports whether a proposal is the hold or commit of an attempt that has read the key without a reservation, before
// another attempt has reserved it.
func (pr *proposerRole) breaksReservation(now core.Now, p *proposal) bool {
	if p.Write == nil || p.Step == nil || p.Step.Installs {
		return false
	}
	// An attempt that has only lost its reservation may go on. Otherwise two attempts could take it from each other for ever.
	b := pr.blocked[string(p.Key.Data())]
	return b != nil && b.isReserved(now) && !slices.Contains(b.reservers, p.Step.ID)
}

func (b *blockedKey) isReserved(now core.Now) bool {
	return b.reservedBy != nil && now.Mono < b.reservedUntil
}

// admits reports whether a step belongs to the attempt with the reservation, or goes before it. nil stands for a plain write.
func (b *blockedKey) admits(now core.Now, s *clientop.GuardedStep) bool {
	if s == nil {
		return now.Mono >= b.writesFrom // its timeout need not allow for a whole turn
	}
	return s.ID == b.reservedBy.ID || comparePriority(s, b.reservedBy) > 0
}

// comparePriority orders the reads of attempts in the same way at all keys, so that no two wait for each other. nil is the highest.
func comparePriority(a, b *clientop.GuardedStep) int {
	plain := &clientop.GuardedStep{Losses: math.MaxUint32}
	a, b = cmp.Or(a, plain), cmp.Or(b, plain)
	return cmp.Or(cmp.Compare(a.Losses, b.Losses), cmp.Compare(a.ID, b.ID))
}

// hasReservation reports whether a proposal belongs to the attempt that has reserved its key.
func (pr *proposerRole) hasReservation(p *proposal) bool {
	if p.Step == nil {
		return false
	}
	b := pr.blocked[string(p.Key.Data())]
	return b != nil && b.reservedBy != nil && b.reservedBy.ID == p.Step.ID
}

// endReservation ends a reservation when its attempt has held the key, has committed, has checked its read, or gives up.
func (pr *proposerRole) endReservation(p *proposal) {
	if p.Step == nil || p.Step.Is(clientop.WaitStep) || p.Step.Losses > 0 || p.code == contract.CodeConditionFailed {
		return
	}
	b := pr.blocked[string(p.Key.Data())]
	if b == nil {
		return
	}
	b.list.leave(p.Step.ID)
	if pr.hasReservation(p) {
		b.reservedBy = nil
		b.list.busy = false
	}
}

// unblock adds the proposals that wait for a transaction to the next round. Plain requests come before the next reservation.
func (r *rounds) unblock() {
	if b := r.m.blocked[string(r.key.Data())]; b != nil && len(b.waiting) > 0 {
		slices.SortStableFunc(b.waiting, func(p, q *proposal) int { return comparePriority(q.Step, p.Step) })
		r.waiting, b.waiting = append(b.waiting, r.waiting...), nil
	}
}

func (b *blockedKey) answerAll(now core.Now, a core.Proposed, out *core.Out) {
	for _, p := range b.waiting {
		b.m.answer(now, p, a, out)
	}
	b.waiting = nil
}

// wake has the senders of the waiting proposals repeat them, because another proposer may have ended the hold.
func (b *blockedKey) wake(now core.Now, out *core.Out) {
	if len(b.waiting) == 0 && !b.deciding && !b.isContended(now) {
		b.m.end(&b.ticket)
		delete(b.m.blocked, string(b.key.Data()))
		return
	}
	b.answerAll(now, core.Proposed{Code: contract.CodeOverloaded, Again: true}, out)
	b.m.wakeAt(&b.ticket, now.Mono+rememberBlocked)
}

func (*blockedKey) deliver(core.Now, *core.Envelope, *core.Out)    {}
func (*blockedKey) sendFailed(core.Now, *core.Envelope, *core.Out) {}
