package removal

import (
	"fmt"
	"testing"
	"time"
)

// Without credit, searches and rounds need a slot.
func TestRemovalsNeedASlot(t *testing.T) {
	c := newDeleted(t)
	c.owners[0].tracker.roundCredit = 0
	slots := func(n int) {
		for _, m := range c.members {
			m.budget.pool.Limit(c.Now, n, 0)
		}
	}
	slots(0)
	c.run(2 * (ttl + interval))
	if len(c.log) > 0 {
		t.Fatalf("%d messages are sent without a slot", len(c.log))
	}
	c.expect("without a slot", "ooo")
	slots(1)
	c.run(2 * (ttl + interval))
	c.expect("with a slot", "---")
	for _, m := range c.members {
		if m.budget.pool.InUse() != 0 {
			t.Errorf("%s still holds %d slots after the removal", m.id, m.budget.pool.InUse())
		}
	}
}

// A node keeps its slot between two steps that follow each other. If the second one is no longer due, refills and hints need the slot.
func TestIdleExpiryHoldsNoSlot(t *testing.T) {
	c := newCluster(t)
	m := c.owners[0]
	for i := range 40 * dropKeys {
		m.replica.Apply(newKey(fmt.Sprint("late-", i)), c.expiring(i, time.Hour), &m.out)
		c.collect(m)
	}
	m.tracker.expiryCredit, m.skew = 0, 2*time.Hour
	c.view()
	for m.replica.DroppedValues() == 0 || m.replica.NextExpiry() <= 1 {
		m.expiry.Tick(c.at(m), &m.out)
		c.collect(m)
	}
	held := m.budget.pool.InUse()
	m.skew = 0
	c.view()
	if left := m.budget.pool.InUse(); held != 1 || left != 0 {
		t.Errorf("the node holds %d slots between two steps, and %d after its clock was set back; want 1 and 0", held, left)
	}
}
