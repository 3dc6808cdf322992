package forget

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// Scans and removals need a slot. A removal holds it while it waits for answers.
func TestRemovalsHoldASlot(t *testing.T) {
	c := newDeleted(t)
	slots := func(n int) {
		for _, m := range c.members {
			m.pool.Limit(c.Now, n, 0)
		}
	}
	slots(0)
	c.run(2 * (ttl + interval))
	if len(c.log) > 0 {
		t.Fatalf("%d messages are sent without a slot", len(c.log))
	}
	c.expect("without a slot", "ooo")
	c.Drop = func(e *core.Envelope) bool {
		if from := c.member(e.From); !e.Reply && from.pool.InUse() != 1 {
			t.Errorf("%s sends a request to %s with %d slots; want 1", e.From, e.To, from.pool.InUse())
		}
		return false
	}
	slots(1)
	c.run(2 * (ttl + interval))
	c.expect("with a slot", "---")
	for _, m := range c.members {
		if m.pool.InUse() != 0 {
			t.Errorf("%s still holds %d slots after the removal", m.id, m.pool.InUse())
		}
	}
}
