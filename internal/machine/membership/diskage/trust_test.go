package diskage_test

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/diskage"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/testkit/membertest"
)

// confirm gives the disk the answers of peers that remember its stamp.
func confirm(d *diskage.Disk, verified bool, peers ...*roster.Peer) {
	for _, p := range peers {
		state := &core.GossipState{Remembers: stamp, Unverified: !verified}
		d.HandleStamps(core.Now{}, p, &core.Envelope{To: "a", Reply: true}, true, state, new(core.Out))
	}
	d.Advance(core.Now{}, false)
}

// After a power failure, half of the nodes serve without an operator. They tell no new stamp until the last member has answered.
func TestDisksAreVerifiedByAllMembersAfterAnOutage(t *testing.T) {
	d, n := start(t, time.Hour)
	told := func() uint64 {
		d.WriteStamp(core.Now{}, new(core.Out))
		d.StampDurable()
		own, _ := d.StampsFor("b")
		return own
	}
	confirm(d, false, n.Roster.Peers[:2]...)
	if own := told(); !d.Serving || d.Verified || own != stamp || !slices.Equal(d.Untrusted(), []id.Node{"d", "e"}) {
		t.Fatalf("after two answers: serving %t, verified %t, untrusted %v, and b gets the stamp %d", d.Serving, d.Verified, d.Untrusted(), own)
	}
	confirm(d, false, n.Roster.Peers[2:]...)
	if own := told(); !d.Verified || own <= stamp || d.Untrusted() != nil {
		t.Errorf("after all answers: verified %t, untrusted %v, and b gets the stamp %d", d.Verified, d.Untrusted(), own)
	}
}

// A node that restarts beside running nodes does not wait for a dead member.
func TestAVerifiedPeerVerifiesADisk(t *testing.T) {
	d, n := start(t, 0)
	if confirm(d, true, n.Roster.Peers[0]); d.Verified {
		t.Fatal("one of four peers has verified the disk")
	}
	if confirm(d, false, n.Roster.Peers[1]); !d.Verified || !d.Trusts("e") {
		t.Errorf("after two answers: verified %t, untrusted %v", d.Verified, d.Untrusted())
	}
}

// The doubts of a node that has set its data aside outlast its restarts, and end with its refill.
func TestWhoWaitsForVerifiedPeers(t *testing.T) {
	for name, c := range map[string]struct {
		cfg     diskage.Config
		filling bool
		want    []id.Node
	}{
		"a disk that replaces an old copy": {diskage.Config{HasSetAside: true}, true, []id.Node{"c"}},
		"such a disk after its refill":     {diskage.Config{HasSetAside: true}, false, nil},
		"such a disk with ForceServe":      {diskage.Config{HasSetAside: true, ForceServe: true}, true, nil},
		"any other empty disk":             {diskage.Config{}, true, nil},
	} {
		n := membertest.Start(t, "a", "b", "c")
		s := &stored.State{Cluster: 1, Stamp: stamp, Fill: stored.Fill{Filling: c.filling}}
		d := diskage.New(c.cfg, s, n.Roster, n.Health, n.Counters)
		d.Begin(core.Now{Wall: time.Duration(stamp)})
		confirm(d, true, n.Roster.Peers[0])
		if confirm(d, false, n.Roster.Peers[1]); !slices.Equal(d.Untrusted(), c.want) {
			t.Errorf("%s does not trust %v; want %v", name, d.Untrusted(), c.want)
		}
	}
}
