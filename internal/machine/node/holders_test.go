package node_test

import (
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// A node stores nothing of a partition that it does not hold, unless the sender has newer layouts of the same datacentre.
func TestOnlyHoldersStore(t *testing.T) {
	l, err := newLayout(t, "n1", "n2", "n3", "n4", "n5", "n6", "n7").WithFallbackLimit(1)
	if err != nil {
		t.Fatal(err)
	}
	key := []byte("k")
	for i := 0; l.IsHolder("n1", l.Partition(key)); i++ {
		key = fmt.Append(nil, i)
	}
	set := versionOf("n2", []byte("v"))
	options := controlOptions("a:1")
	options.MaxHintBytes = 1 << 20
	for _, c := range []struct {
		datacentre string
		ahead      uint64
		stored     bool
	}{{"", 0, false}, {"", 1, true}, {"us", 1, false}} {
		for _, m := range []core.Message{&core.Apply{Key: newKey(key), Set: set}, &core.Hint{Key: newKey(key), Owner: "n3", Set: set}} {
			b, v := newTestShard(options, l), stableView("n1", l)
			v.OtherDatacentres = []core.Datacentre{core.NewDatacentre("us", stableView("u1", newLayout(t, "u1")).Layouts)}
			v.Peers = append(v.Peers, core.Peer{ID: "u1", HomeID: c.datacentre, Status: core.Alive})
			b.SetView(b.now, v, &b.out)
			e := b.request("u1", key, m)
			e.Stamp.Layout.Number += c.ahead
			var out core.Out
			b.Deliver(b.now, e, &out)
			if stored := len(out.Writes) > 0; stored != c.stored || len(out.Sends)+len(out.SendsHeld) != 1 {
				t.Errorf("%+v, %T: %d writes, and the answers %+v %+v", c, m, len(out.Writes), out.Sends, out.SendsHeld)
			}
		}
	}
}

// A node knows the holders in a datacentre with a limit only if it reaches a majority there, which has allowed no later layout.
func TestKnowsHolders(t *testing.T) {
	limited, err := newLayout(t, "u1", "u2", "u3", "u4").WithFallbackLimit(1)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		dead             int
		superseded, want bool
	}{{0, false, true}, {1, false, true}, {2, false, false}, {0, true, false}} {
		inside, outside := stableView("u4", limited), stableView("e1", limited)
		for i := range c.dead {
			inside.Peers[i].Status, outside.Peers[i].Status = core.Dead, core.Dead
		}
		dc, plan := core.NewDatacentre("us", inside.Layouts), limited.Name()
		if c.superseded {
			plan.Number++
		}
		dc.Decisions = dc.Decisions.WithPlan(plan)
		inside.Superseded = c.superseded
		outside.OtherDatacentres, outside.Layouts = []core.Datacentre{dc}, stableView("e1", newLayout(t, "e1")).Layouts
		if inside.KnowsHolders() != c.want || outside.KnowsHolders() != c.want {
			t.Errorf("%+v: %v in the datacentre, and %v in another one", c, inside.KnowsHolders(), outside.KnowsHolders())
		}
	}
}
