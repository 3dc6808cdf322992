package forget

import "testing"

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
