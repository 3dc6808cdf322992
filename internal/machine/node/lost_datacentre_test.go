package node_test

import (
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// After the removal of a datacentre, the messages of its disks restore nothing, also if nobody knows them.
func TestRemovedStranger(t *testing.T) {
	if bad := removedStranger(t); bad != "" {
		t.Error(bad)
	}
}

// removedStranger plays the scenario. It returns the failure, or an empty string.
func removedStranger(t *testing.T) string {
	t.Helper()
	key := []byte("k")
	b := newTestShard(controlOptions("a:1"), newLayout(t, "n1", "n2", "n3"))
	v := stableView("n1", b.layout)
	v.MembersOnly, v.Peers[0].Instance = true, 5
	b.SetView(b.now, v, &b.out)
	b.commit()
	set := versionOf("n9", []byte("deleted long ago"))
	for _, m := range []core.Message{
		&core.Relay{Key: newKey(key), Set: set}, &core.Apply{Key: newKey(key), Set: set}, &core.Hint{Key: newKey(key), Set: set, Owner: "n3"},
	} {
		for _, sender := range []core.Envelope{{From: "n9", Instance: 4}, {From: "n2", Instance: 4}} {
			e := b.request(sender.From, key, m)
			e.Instance = sender.Instance
			e.Stamp.Layout.Number += 10 // the layouts of a datacentre have numbers of their own
			b.Deliver(b.now, e, &b.out)
			if b.commit(); b.store.Len() > 0 {
				return fmt.Sprintf("a %T of the removed disk of %s is stored", m, sender.From)
			}
		}
	}
	e := b.request("n2", key, &core.Apply{Key: newKey(key), Set: set})
	e.Instance = 5
	b.Deliver(b.now, e, &b.out)
	if b.commit(); b.store.Len() == 0 {
		t.Error("the set of a member is not stored")
	}
	return ""
}

// A node returns with the layout from before the division. The others are in two datacentres by now, and must not answer its reads.
func TestReadGapDivision(t *testing.T) {
	if bad := readGapDivision(t); bad != "" {
		t.Error(bad)
	}
}

// readGapDivision plays the scenario. It returns the failure, or an empty string.
func readGapDivision(t *testing.T) string {
	t.Helper()
	undivided := newLayout(t, "n1", "n2", "n3")
	home, err := undivided.Plan(2, newLayout(t, "n1", "n2").Members(), 2)
	if err != nil {
		t.Fatal(err)
	}
	b := newTestShard(controlOptions("a:1"), undivided)
	v := stableView("n1", undivided)
	v.HomeID = "us"
	v.OtherDatacentres = []core.Datacentre{core.NewDatacentre("", core.LayoutState{Live: []*ring.Layout{home}, Phase: core.PhaseDone})}
	b.SetView(b.now, v, &b.out)
	b.commit()
	for _, l := range []*ring.Layout{undivided, home} {
		e := b.request("n2", []byte("k"), &core.Read{Key: newKey([]byte("k"))})
		e.Stamp.Layout = l.Name()
		var out core.Out
		b.Deliver(b.now, e, &out)
		if _, refused := out.Sends[0].Msg.(*core.Refused); refused != (l == undivided) {
			return fmt.Sprintf("a read by layout %v, while the sender's datacentre uses %v, is answered with %T", l.Name(), home.Name(), out.Sends[0].Msg)
		}
	}
	return ""
}
