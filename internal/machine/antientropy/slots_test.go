package antientropy

import (
	"strconv"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// setSlots sets the number of background slots of each shard.
func (c *cluster) setSlots(slots int) {
	for _, h := range c.nodes {
		for _, s := range h.shards {
			s.pool.Limit(c.Now, slots, slotRate)
		}
	}
}

func TestBuildingHoldsASlot(t *testing.T) {
	const keys = 4 * 2 * buildKeys // two steps for each tree
	c := newCluster(t, 4, 2, 1, 1)
	scatter(c, keys)
	c.run(2 * interval)
	h := c.nodes[0]
	c.start(h, 1) // without saved trees, as after a crash
	c.setSlots(0)
	before := h.shards[0].local.Trees().Building
	c.run(2 * interval)
	if left := h.shards[0].local.Trees().Building; left == 0 || left != before {
		t.Errorf("%d of %d trees are not built; want all of them, without a slot", left, before)
	}
	c.setSlots(1)
	c.run(2 * interval)
	if left := h.shards[0].local.Trees().Building; left != 0 || h.shards[0].pool.InUse() != 0 {
		t.Errorf("%d trees are not built, and %d slots are held; want 0 and 0", left, h.shards[0].pool.InUse())
	}
	c.requireEqual(keys)
}

// An exchange sends no request without a slot, and releases the slot at its end.
func TestExchangesHoldASlot(t *testing.T) {
	c := newCluster(t, 4, 2, 1, 1)
	c.run(time.Second) // until the trees are built
	c.put(0, "key", "x")
	c.setSlots(0)
	asked := 0
	c.onSend = func(e *core.Envelope) {
		if e.Reply {
			return
		}
		asked++
		if held := c.host(e.From).shards[0].pool.InUse(); held != 1 {
			t.Errorf("%v sends a request with %d slots; want 1", e.From, held)
		}
	}
	c.run(2 * interval)
	if asked != 0 {
		t.Fatalf("%d requests are sent without a slot", asked)
	}
	c.setSlots(1)
	c.run(2 * interval)
	c.requireEqual(1)
	for _, h := range c.nodes {
		if held := h.shards[0].pool.InUse(); asked == 0 || held != 0 {
			t.Errorf("%d requests are sent, and %v still holds %d slots", asked, h.id, held)
		}
	}
}

// Repairs keep the rate that the peer names, whether it gets the keys or sends them.
func TestRepairsKeepTheRateOfThePeer(t *testing.T) {
	const windows, perWindow = 5, time.Second
	for holder := range 2 {
		c := newCluster(t, 1, 2, 1, 1)
		c.run(time.Second) // until the trees are built
		c.rate = windowKeys * admission.MessageCost
		for i := range windows * windowKeys {
			c.put(holder, strconv.Itoa(i), "x")
		}
		var sent []time.Duration
		c.onSend = func(e *core.Envelope) {
			if !core.KeyOf(e.Msg).IsZero() {
				sent = append(sent, c.Now)
			}
		}
		c.run(3 * interval)
		c.requireEqual(windows * windowKeys)
		if took := sent[len(sent)-1] - sent[0]; took < (windows-2)*perWindow {
			t.Errorf("%d windows of repairs from %v took %v; want %v for each but the first", windows, nodeName(holder), took, perWindow)
		}
	}
}
