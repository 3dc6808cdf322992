package removal

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
)

// maxCredit limits the work that writes can pay for in advance, to about 3,000 small keys.
const maxCredit = 1 << 20

const (
	// behindAfter is for how long work must have used up its share of the time to count as behind.
	behindAfter = time.Minute
	// caughtUpAfter is for how long it must have stayed within that share to have caught up.
	caughtUpAfter = time.Second
)

// credit is the work that writes have paid for, in the units of admission.SlotPool. The last step may make it negative.
type credit int

func (c *credit) earn(cost int) { *c = min(*c+credit(cost), credit(max(maxCredit, cost))) }

// budget decides when a step may run. A step needs a background slot, or credit.
type budget struct {
	pool     *admission.SlotPool
	slot     admission.Slot
	credit   *credit
	onCredit bool // the current step uses the credit

	restedAt time.Duration // Mono, before which no step uses the credit
	// From pressedSince until pressedUntil, steps on credit have used up the share of the time again and again.
	pressedSince, pressedUntil time.Duration
}

// hasCredit reports whether writes have paid for a step, which then needs no background slot.
func (b *budget) hasCredit() bool {
	// A busy node lowers the rate of its slots. Without credit, clients could write keys faster than the node removes
	// them, and expired keys would fill the disk.
	return *b.credit > 0
}

// mayStep reports whether a step may run. The caller must then charge its cost.
func (b *budget) mayStep(now time.Duration) bool {
	if b.onCredit = b.hasCredit(); b.onCredit {
		b.release(now)
		return now >= b.restedAt
	}
	return b.pool.MayStep(now, &b.slot)
}

// charge adds the cost of work at this node.
func (b *budget) charge(now time.Duration, cost int) {
	if b.onCredit {
		b.spend(now, cost)
	} else {
		b.pool.Charge(now, &b.slot, cost)
	}
}

// chargeRemote adds the cost of work that peers do too.
func (b *budget) chargeRemote(now time.Duration, cost int) {
	if b.onCredit {
		b.spend(now, cost)
	} else {
		b.pool.ChargeRemote(now, &b.slot, cost)
	}
}

// spend pays for a step with credit. That frees it from slots and rates, but it rests like other work.
func (b *budget) spend(now time.Duration, cost int) {
	*b.credit -= credit(cost)
	b.pool.NoteStep(admission.Urgent)
	rest := b.pool.Rest(now)
	if rest == 0 {
		return
	}
	if now >= b.pressedUntil {
		b.pressedSince = now
	}
	b.pressedUntil = now + caughtUpAfter
	if now-b.pressedSince >= behindAfter {
		// Clients write more than the share of the time can remove. With further rests the disk would fill.
		return
	}
	b.restedAt = now + rest
}

func (b *budget) release(now time.Duration) { b.pool.Release(now, &b.slot) }

// allowedAt returns when a step that is due at some time should be tried.
func (b *budget) allowedAt(due time.Duration) time.Duration {
	if b.hasCredit() {
		return max(due, b.restedAt)
	}
	return max(due, b.pool.RetryAt(&b.slot))
}
