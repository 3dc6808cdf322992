package removal

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
)

// maxCredit limits the work that writes can pay for in advance, to about 3,000 small keys.
const maxCredit = 1 << 20

// credit is the work that writes have paid for, in the units of admission.SlotPool. The last step may make it negative.
type credit int

func (c *credit) earn(cost int) { *c = min(*c+credit(cost), credit(max(maxCredit, cost))) }

// budget decides when a step may run. A step needs a background slot, or credit.
type budget struct {
	pool     *admission.SlotPool
	slot     admission.Slot
	credit   *credit
	onCredit bool // the current step uses the credit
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
		return true
	}
	return b.pool.MayStep(now, &b.slot)
}

// charge adds the cost of work at this node.
func (b *budget) charge(now time.Duration, cost int) {
	if b.onCredit {
		*b.credit -= credit(cost)
	} else {
		b.pool.Charge(now, &b.slot, cost)
	}
}

// chargeRemote adds the cost of work that peers do too.
func (b *budget) chargeRemote(now time.Duration, cost int) {
	if b.onCredit {
		*b.credit -= credit(cost)
	} else {
		b.pool.ChargeRemote(now, &b.slot, cost)
	}
}

func (b *budget) release(now time.Duration) { b.pool.Release(now, &b.slot) }

// allowedAt returns when a step that is due at some time should be tried.
func (b *budget) allowedAt(due time.Duration) time.Duration {
	if b.hasCredit() {
		return due
	}
	return max(due, b.pool.RetryAt(&b.slot))
}
