package admission

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/timeshare"
)

// What background work costs in addition to its bytes. Without it, small keys would cost less
// than the time that they take.
const (
	// MessageCost is for a message with its answer, a read and a write of the store. They take
	// about as long as moving this number of bytes.
	MessageCost = 2 << 10
	// ItemCost is for one of many keys in a message or a scan.
	ItemCost = 256
)

// maxDebt is the unpaid cost at which a slot pauses, as time at the rate of the slot. It is
// the time of many keys, because a pause after each key would cost more than the key.
const maxDebt = 5 * time.Millisecond

// MaxPause is the longest pause that a node asks of a peer that copies from it. It is the floor of such a copy.
const MaxPause = time.Second

// Slot is the permission for one kind of background work of one machine. The zero value holds
// nothing. The machine keeps its Slot when the work ends, because the Slot remembers the cost
// that is not yet paid.
type Slot struct {
	state    slotState
	paidAt   time.Duration // when the rate has covered the whole cost
	restedAt time.Duration // when the rest after its latest step ends
	paused   bool          // until readyAt
	round    uint64        // of the pool, when the slot was offered
	remote   int64         // the rate in the latest answer of a peer; 0: none
}

// readyAt returns when the work has paid for its bytes and for its time.
func (s *Slot) readyAt() time.Duration { return max(s.paidAt, s.restedAt) }

// RestUntil lets the work pause, because a peer has asked for that or the shard has used its share of the time.
func (s *Slot) RestUntil(at time.Duration) {
	s.restedAt = max(s.restedAt, at)
	s.paused = true
}

// minRemoteRate is the lowest rate that a peer can demand, in bytes a second.
const minRemoteRate = 1 << 10

// SetRemoteRate limits ChargeRemote to the rate in a peer's answer. The rate is 0 if the answer has none.
func (s *Slot) SetRemoteRate(rate int64) {
	s.remote = 0
	if rate > 0 {
		s.remote = max(rate, minRemoteRate)
	}
}

type slotState uint8

const (
	idle    slotState = iota
	waiting           // in the pool's queue
	offered           // reserved until MayStep takes it; EndRound takes it back
	held
	resting // MayStep has refused it for its rate; it joins the queue when its cost is paid
	unpaid  // released, but its cost is not yet paid
)

// SlotPool has the background slots of one shard and gives them to its machines in turn. The
// zero value has no limit.
type SlotPool struct {
	limited bool
	slots   int
	rate    int64   // of one slot, in bytes per second
	remote  int64   // the highest rate for ChargeRemote of a slot that has none of its own; 0: rate
	queue   []*Slot // waiting, the first one first
	taken   []*Slot // offered, held and unpaid
	round   uint64  // the number of EndRound calls
	waits   uint64
	charged int64 // bytes, since the start

	budget timeshare.Budget
	share  float64 // of the shard's time; 0: no limit
	weight Weight  // of the shard's present step; 0: it has done no background work

	servedUntil time.Duration // when the rate has covered what Serve has added
}

// Limit sets the number of slots and the rate of each in bytes per second. If there are fewer
// slots than before, the work that already runs keeps its slots until it ends or can hand them
// over. Unpaid cost is paid at the new rate.
func (p *SlotPool) Limit(now time.Duration, slots int, rate int64) {
	for _, s := range p.taken {
		if s.paidAt > now && rate > 0 {
			s.paidAt = now + time.Duration(float64(s.paidAt-now)*float64(p.rate)/float64(rate))
		}
	}
	p.limited, p.slots, p.rate = true, slots, rate
	p.update(now)
}

// LimitRemote sets the highest rate of a slot for ChargeRemote, while no peer has named one.
func (p *SlotPool) LimitRemote(rate int64) { p.remote = rate }

// LimitTime sets the share of the shard's time that background work may take. 0 means no limit.
func (p *SlotPool) LimitTime(share float64) { p.share = share }

// Weight says how many times the time of a step counts.
type Weight int

const (
	// Urgent work restores lost copies or frees disk space.
	Urgent Weight = 1
	// Patient work lists or restores keys for a client, or compares those that a node has given away.
	Patient Weight = 2
	// Compressing is the work of a backup. All nodes do it at once, each step takes long, and it can wait.
	Compressing Weight = 6
)

// NoteStep says that the shard's present step is background work. MayStep, Charge and Serve say so by themselves.
func (p *SlotPool) NoteStep(w Weight) { p.weight = max(p.weight, w) }

// EndStep ends a step of the shard, and reports whether it was background work. Only then its time counts.
func (p *SlotPool) EndStep(now, took time.Duration) bool {
	if p.weight == 0 {
		return false
	}
	p.budget.Worked(now, took, p.share/float64(p.weight))
	p.weight = 0
	return true
}

// Rest returns how long work that has done a step must wait for its next one. All work rests for the steps before its own, so
// it takes turns, and the requests of peers cannot keep it waiting for ever.
func (p *SlotPool) Rest(now time.Duration) time.Duration { return p.budget.Rest(now) }

// Unlimit removes all limits.
func (p *SlotPool) Unlimit(now time.Duration) {
	p.limited = false
	p.share = 0
	p.update(now)
}

// MayStep reports whether the work of s may do its next step. A machine calls it only where
// the work can pause: if others wait, a holder gives up its slot and waits for the next one.
// Work without a slot starts to wait for one. Work that was refused need not call Release if
// it is no longer needed.
func (p *SlotPool) MayStep(now time.Duration, s *Slot) bool {
	p.update(now)
	switch s.state {
	case unpaid: // it gives up the slot when the cost is paid
		s.state, s.paused = held, s.paused || p.Contended()
	case held:
		if !p.isPaused(now, s) && p.Contended() {
			p.free(s)
			p.enqueue(now, s)
		}
	case idle:
		p.enqueue(now, s)
	case waiting, offered, resting:
	}
	if s.state == offered {
		s.state = held
	}
	if s.state == held && p.isPaused(now, s) {
		s.state = resting
	}
	if s.state == held {
		p.NoteStep(Urgent)
	}
	return s.state == held
}

// MayContinue reports whether the work of s may go on between two calls of MayStep: it holds a
// slot, is not ahead of its rate, and nobody waits for a slot.
func (p *SlotPool) MayContinue(now time.Duration, s *Slot) bool {
	return s.state == held && !p.isPaused(now, s) && !p.Contended()
}

// Release gives back the slot of s, or its place in the queue. The slot becomes free when its
// cost is paid.
func (p *SlotPool) Release(now time.Duration, s *Slot) {
	switch s.state {
	case held, resting:
		s.state = unpaid
		if s.readyAt() <= now || !p.hasRate() {
			p.free(s)
		}
	case offered:
		p.free(s)
	case waiting:
		p.queue = slices.DeleteFunc(p.queue, func(q *Slot) bool { return q == s })
		s.state = idle
	case idle, unpaid:
	}
	p.update(now)
}

// Charge adds a cost in bytes to the slot of s.
func (p *SlotPool) Charge(now time.Duration, s *Slot, cost int) { p.charge(now, s, cost, p.rate) }

// ChargeRemote is Charge for work that makes peers write. It also keeps their rate, because this node does not see how it
// slows their clients.
func (p *SlotPool) ChargeRemote(now time.Duration, s *Slot, cost int) {
	p.charge(now, s, cost, min(p.rate, cmp.Or(s.remote, p.remote, p.rate)))
}

func (p *SlotPool) charge(now time.Duration, s *Slot, cost int, rate int64) {
	if !p.hasRate() {
		return
	}
	p.charged += int64(cost)
	s.paidAt = max(s.paidAt, now) + timeFor(cost, rate)
	s.paused = s.paused || s.paidAt-now >= maxDebt
	p.NoteStep(Urgent)
	if rest := p.Rest(now); rest > 0 {
		s.RestUntil(now + rest)
	}
}

// Serve adds the cost of an answer to a peer's background work, which needs no slot here. It returns how long the peer
// should wait before its next request, so that all answers together keep this shard's rate and its share of the time.
func (p *SlotPool) Serve(now time.Duration, cost int) (pause time.Duration) {
	if !p.hasRate() {
		return 0
	}
	pause = min(max(p.servedUntil-now, 0)+timeFor(cost, p.rate)/time.Duration(p.slots), MaxPause)
	p.servedUntil = now + pause
	if pause < maxDebt {
		pause = 0
	}
	p.NoteStep(Urgent)
	return max(pause, p.Rest(now))
}

// RateForPeer returns the rate that a peer must keep when it sends or reads single keys, or 0 without a limit. A pause would
// not do, because the peer would then send a whole window of keys at once, and clients would wait behind them.
func (p *SlotPool) RateForPeer(now time.Duration) int64 {
	switch {
	case !p.hasRate():
		return 0
	case p.Rest(now) > 0:
		return min(p.rate, cmp.Or(p.remote, p.rate))
	}
	return p.rate
}

// timeFor returns how long a cost takes at a rate.
func timeFor(cost int, rate int64) time.Duration {
	return time.Duration(float64(cost) / float64(rate) * float64(time.Second))
}

// BytesIn returns what one slot may move in some time, so that steps can be larger at a high rate. It returns 0 without a
// rate, and while clients are present, who would wait for such steps.
func (p *SlotPool) BytesIn(d time.Duration) int {
	if !p.hasRate() || p.share != 0 {
		return 0
	}
	return int(min(float64(p.rate)*d.Seconds(), math.MaxInt32))
}

// RetryAt returns when MayStep can succeed for s. It is never while s waits: then Next wakes
// the shard when a slot is offered.
func (p *SlotPool) RetryAt(s *Slot) time.Duration {
	if at := p.PausedUntil(s); at != never || s.state == waiting {
		return at
	}
	return 0
}

// PausedUntil returns when the pause of s for its rate ends, or never if s is not paused.
func (p *SlotPool) PausedUntil(s *Slot) time.Duration {
	if s.state == resting || s.state == held && s.paused && p.hasRate() {
		return s.readyAt()
	}
	return never
}

// Contended reports whether holders of slots should soon reach a point at which they can give
// them up.
func (p *SlotPool) Contended() bool {
	return len(p.queue) > 0 || p.limited && len(p.taken) > p.slots
}

// Next returns when the shard must call its machines: at once while a slot is offered, else
// when the cost of a slot is paid.
func (p *SlotPool) Next() time.Duration {
	at := never
	for _, s := range p.taken {
		switch s.state {
		case offered:
			return 0
		case unpaid, resting:
			at = min(at, s.readyAt())
		case idle, waiting, held:
		}
	}
	return at
}

// EndRound is called after all machines had the chance to take the slots that were offered
// before the previous call. It takes back those that are still offered, because their machines
// have nothing to do any more.
func (p *SlotPool) EndRound(now time.Duration) {
	p.taken = slices.DeleteFunc(p.taken, func(s *Slot) bool {
		if s.state != offered || s.round == p.round {
			return false
		}
		s.state = idle
		return true
	})
	p.round++
	p.update(now)
}

// InUse returns the number of slots that are not free, including unpaid ones.
func (p *SlotPool) InUse() int { return len(p.taken) }

// Demand returns the number of slots that the shard has work for.
func (p *SlotPool) Demand() int {
	n := len(p.queue)
	for _, s := range p.taken {
		if s.state != unpaid {
			n++
		}
	}
	return n
}

// WaitCount returns how often work had to wait for a slot.
func (p *SlotPool) WaitCount() uint64 { return p.waits }

// Charged returns the cost of all work that had a rate, in bytes.
func (p *SlotPool) Charged() int64 { return p.charged }

// hasRate reports whether slots have a limited rate.
func (p *SlotPool) hasRate() bool { return p.limited && p.rate > 0 }

// isPaused reports whether s pauses for its rate, and ends the pause when the cost is paid.
func (p *SlotPool) isPaused(now time.Duration, s *Slot) bool {
	s.paused = s.paused && p.hasRate() && s.readyAt() > now
	return s.paused
}

// enqueue puts s into the queue. If a slot is free, it is offered at once.
func (p *SlotPool) enqueue(now time.Duration, s *Slot) {
	s.state = waiting
	p.queue = append(p.queue, s)
	p.update(now)
	if s.state == waiting {
		p.waits++
	}
}

// update frees slots whose cost is paid, and offers free slots to those that wait. Work that has rested waits like
// any other, so EndRound takes its slot back if it does not go on.
func (p *SlotPool) update(now time.Duration) {
	for i := 0; i < len(p.taken); {
		s := p.taken[i]
		if s.state != unpaid && s.state != resting || s.readyAt() > now && p.hasRate() {
			i++
			continue
		}
		p.taken = slices.Delete(p.taken, i, i+1)
		if s.paused = false; s.state == resting {
			s.state, p.queue = waiting, append(p.queue, s)
		} else {
			s.state = idle
		}
	}
	for len(p.queue) > 0 && (!p.limited || len(p.taken) < p.slots) {
		s := p.queue[0]
		p.queue = slices.Delete(p.queue, 0, 1)
		s.state, s.round = offered, p.round
		p.taken = append(p.taken, s)
	}
}

// free returns the slot of s to the pool, paid or not.
func (p *SlotPool) free(s *Slot) {
	p.taken = slices.DeleteFunc(p.taken, func(h *Slot) bool { return h == s })
	s.state = idle
}
