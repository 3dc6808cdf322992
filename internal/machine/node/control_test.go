package node_test

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/coordinator"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func controlOptions(addr string, seeds ...string) node.Options {
	return node.Options{
		Self: "n1", Start: 7, Instance: 1, Addr: addr, Weight: 1, Seed: 3, Shards: 2,
		Partitions: 8, N: 3,
		GossipInterval: time.Second,
		TombstoneTTL:   time.Hour, TombstoneInterval: time.Minute,
		LayoutDelay: time.Second, LayoutAuto: true, Seeds: seeds,
		Admit: true, Admission: admission.DefaultLimits(),
		Coordinator: coordinator.Config{R: 2, W: 2, PeerTimeout: 300 * time.Millisecond},
	}
}

// drain runs one drain with one input, and makes its writes durable.
func drain(c *node.Control, d *coretest.Store, input func(core.Now, *core.Out)) {
	now := core.Now{Mono: time.Second}
	var out, later core.Out
	input(now, &out)
	batch := c.EndBatch()
	if len(out.Writes) > 0 {
		d.Commit(out.Writes)
		c.Durable(now, batch, &later)
	}
}

func TestControlServesAfterRestart(t *testing.T) {
	d := coretest.NewStore()
	c, err := node.NewControl(controlOptions("a:1"), d)
	if err != nil {
		t.Fatal(err)
	}
	if c.View() != nil {
		t.Error("there is a view before the first start")
	}
	drain(c, d, c.Begin)
	formed := c.View()
	if formed == nil || !c.Status().Serving {
		t.Fatalf("there is no view of the new cluster: %+v", c.Status())
	}
	if c.View() != nil {
		t.Error("View returns the same view again")
	}
	for shard := range 2 {
		r := core.ShardReport{Shard: shard, Stamp: formed.Stamp(), Synced: formed.Stamp().Layout}
		drain(c, d, func(now core.Now, out *core.Out) { c.Shard(now, r, out) })
	}
	if own := c.Status().Members[0]; own.Stamp != formed.Stamp() || own.State != core.Active {
		t.Errorf("own record %+v; want stamp %v", own, formed.Stamp())
	}

	again, err := node.NewControl(controlOptions("b:1", "silent:1"), d)
	if err != nil {
		t.Fatal(err)
	}
	drain(again, d, again.Begin)
	if v := again.View(); v == nil || v.Cluster != formed.Cluster || v.Stamp() != formed.Stamp() {
		t.Errorf("view %+v after a restart; want %v of cluster %x", v, formed.Stamp(), formed.Cluster)
	}
}

func TestControlWaitsForItsSeeds(t *testing.T) {
	d := coretest.NewStore()
	c, err := node.NewControl(controlOptions("a:1", "b:1"), d)
	if err != nil {
		t.Fatal(err)
	}
	drain(c, d, c.Begin)
	drain(c, d, c.Tick)
	if s := c.Status(); s.Serving || s.WaitsFor != "seeds b:1 to answer" || c.View() != nil {
		t.Errorf("status %+v; want it to wait for b:1", s)
	}
	if at, ok := c.Next(); !ok || at <= time.Second {
		t.Errorf("Next = %v, %v; want the time of the next attempt", at, ok)
	}
}

func TestControlRefusesDamagedRecord(t *testing.T) {
	d := coretest.NewStore()
	d.Commit([]kvstore.Write{{Key: kvstore.ControlKey("identity"), Value: []byte("?")}})
	if _, err := node.NewControl(controlOptions("a:1"), d); err == nil {
		t.Error("no error for a damaged record")
	}
}

// A node that loses a hint says so in its record, also after a restart.
func TestControlAnnouncesLostHints(t *testing.T) {
	d := coretest.NewStore()
	var announced uint64
	for start := range 2 {
		c, err := node.NewControl(controlOptions("a:1"), d)
		if err != nil {
			t.Fatal(err)
		}
		drain(c, d, c.Begin)
		if start == 0 {
			drain(c, d, func(now core.Now, out *core.Out) {
				c.Damaged(now, core.Damage{Keys: [][]byte{newKey("k").Hint()}}, out)
			})
			announced = c.Status().Members[0].LostHints
		}
		if got := c.Status().Members[0].LostHints; got == 0 || got != announced {
			t.Errorf("start %d: LostHints is %d, and was %d after the loss", start, got, announced)
		}
	}
}

// If the disk loses records of Control, a running node writes them again, so that the next start finds
// them. Lost replicas do not matter to Control.
func TestControlRestoresLostRecords(t *testing.T) {
	for _, lost := range []core.Damage{{Keys: [][]byte{newKey("k").Data(), kvstore.ControlKey("layouts")}}, {More: true}} {
		d := coretest.NewStore()
		c, err := node.NewControl(controlOptions("a:1"), d)
		if err != nil {
			t.Fatal(err)
		}
		drain(c, d, c.Begin)
		formed := c.View()
		records := d.Len()
		*d = *coretest.NewStore() // the disk has lost them
		drain(c, d, func(now core.Now, out *core.Out) {
			c.Damaged(now, core.Damage{Keys: [][]byte{newKey("k").Data()}}, out)
		})
		if n := d.Len(); n != 0 {
			t.Errorf("%d records of Control are written, though none was lost", n)
		}
		drain(c, d, func(now core.Now, out *core.Out) { c.Damaged(now, lost, out) })
		if lost.More { // it may include hints, which the node announces and stores
			records++
		}
		if n := d.Len(); n != records || !c.Status().Serving {
			t.Errorf("%d records are written; want %d", n, records)
		}
		again, err := node.NewControl(controlOptions("a:1"), d)
		if err != nil {
			t.Fatal(err)
		}
		drain(again, d, again.Begin)
		if v := again.View(); v == nil || v.Cluster != formed.Cluster || v.Stamp() != formed.Stamp() {
			t.Errorf("view %+v after a restart; want %v of cluster %x", v, formed.Stamp(), formed.Cluster)
		}
	}
}
