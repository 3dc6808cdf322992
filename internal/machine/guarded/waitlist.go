package guarded

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// waitlist lets the attempts that compete for a key reserve it one after the other, the oldest transaction first. With priorities
// alone, they would take the reservation from each other halfway, and the proposer's own node would get it most often.
//
// An attempt on the list has no hold and no reservation, so it cannot be part of a deadlock. Safety does not depend on the list.
type waitlist struct {
	// places outlast their proposals, because a distant sender is repeating its request for most of the time.
	places []place
	// busy says that the present reservation has come from the list. The first place waits for no other reservation, because
	// attempts from the lists of other keys could follow each other for ever.
	busy bool
}

// place is an attempt on a waitlist.
type place struct {
	attempt uint64
	since   time.Duration // Mono; when its oldest transaction began
	until   time.Duration // Mono; its node may have failed if it has not asked again by then
	hasTurn bool          // the attempt has been told that its turn has come
}

// join adds an attempt or renews its place, and reports whether that is the first one.
func (l *waitlist) join(attempt uint64, since, until time.Duration) bool {
	i := slices.IndexFunc(l.places, func(p place) bool { return p.attempt == attempt })
	if i < 0 {
		// In the order of arrival, a node whose transactions need several turns would wait for all other nodes before each turn.
		// An attempt that has its turn keeps its place, because it is about to reserve the key.
		i = len(l.places)
		for i > 0 && !l.places[i-1].hasTurn && l.places[i-1].since > since {
			i--
		}
		l.places = slices.Insert(l.places, i, place{attempt: attempt, since: since})
	}
	l.places[i].until = until
	return i == 0
}

// leave removes an attempt, and reports whether it had a place.
func (l *waitlist) leave(attempt uint64) bool {
	before := len(l.places)
	l.places = slices.DeleteFunc(l.places, func(p place) bool { return p.attempt == attempt })
	return len(l.places) < before
}

func (l *waitlist) expire(now core.Now) {
	l.places = slices.DeleteFunc(l.places, func(p place) bool { return p.until <= now.Mono })
}

// waitsOnList reports whether a clientop.WaitStep must wait for other attempts, and then keeps it.
func (m *Machine) waitsOnList(now core.Now, p *proposal) bool {
	if !p.Step.Is(clientop.WaitStep) {
		return false
	}
	b := m.block(now, p.Key)
	b.list.expire(now)
	age := time.Duration(p.Step.Losses) * clientop.TimePerLoss
	isFirst := b.list.join(p.Step.ID, now.Mono-age, now.Mono+b.patience(false))
	b.list.busy = b.list.busy && b.isReserved(now)
	if isFirst && !b.list.busy {
		b.list.places[0].hasTurn = true
		return false
	}
	b.add(now, p)
	return true
}

// skipsList reports whether a proposal is the read of an attempt that reserves nothing, while other attempts compete for the key.
// It would lose against them later, or make them lose.
func (pr *proposerRole) skipsList(now core.Now, p *proposal) bool {
	if !p.Step.Is(clientop.ReadStep) || p.Step.Losses > 0 {
		return false
	}
	b := pr.blocked[string(p.Key.Data())]
	return b != nil && !pr.hasReservation(p) && b.isContended(now)
}

// isContended reports whether an attempt has reserved the key, or waits on its list.
func (b *blockedKey) isContended(now core.Now) bool {
	b.list.expire(now)
	return b.isReserved(now) || len(b.list.places) > 0
}
