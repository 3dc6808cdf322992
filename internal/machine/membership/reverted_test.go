package membership_test

import (
	"errors"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// deliverStamp delivers an answer of a member that remembers this stamp of the node's
// disk. It returns the error with which the node stops.
func deliverStamp(n *node, from core.Member, stamp uint64) (failed error) {
	e := n.gossip(from, core.LayoutState{})
	state := e.Msg.(*core.Gossip).State
	state.Remembers = stamp
	e.Reply, e.Msg = true, &core.GossipReply{State: state}
	n.step(func(now core.Now, out *core.Out) {
		n.machine.Deliver(now, e, out)
		failed = out.Failed
	})
	return failed
}

// A virtual machine that is reset to a snapshot with its memory does not notice it. But
// its peers remember disk stamps that this process has not made yet.
func TestResetMachineIsDetected(t *testing.T) {
	for _, tt := range []struct {
		name  string
		ahead time.Duration
		want  []error
		not   error
	}{
		{"to a recent state", time.Minute, []error{core.ErrReverted}, core.ErrOldDisk},
		{"to a state that is too old", id.MaxDiskAge + time.Minute, []error{core.ErrReverted, core.ErrOldDisk}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w, nodes := growCluster(t, 3)
			w.run(10 * time.Minute)
			n, other := nodes[0], nodes[1].machine.Status().Members[1].Member
			if err := deliverStamp(n, other, uint64(w.now-2*time.Minute)); err != nil {
				t.Fatalf("a stamp that the node has made is refused: %v", err)
			}
			err := deliverStamp(n, other, uint64(w.now+tt.ahead))
			for _, want := range tt.want {
				if !errors.Is(err, want) {
					t.Errorf("error %v; want %v", err, want)
				}
			}
			if tt.not != nil && errors.Is(err, tt.not) {
				t.Errorf("error %v; the data is not too old", err)
			}
		})
	}
}

// After such a reset, peers have a newer record of this very process. The process must
// use a higher incarnation, or they would ignore it.
func TestNewerOwnRecordIsRefuted(t *testing.T) {
	w, nodes := growCluster(t, 2)
	later := nodes[0].machine.Status().Members[0].Member
	later.Changed += 1000
	later.Heartbeat = later.Changed
	e := nodes[1].gossip(later, core.LayoutState{})
	nodes[1].deliver(e)
	w.run(2 * time.Second)
	own, seen := nodes[0].machine.Status().Members[0], nodes[1].machine.Status().Members[0]
	if own.Incarnation != later.Incarnation+1 || seen.Incarnation != own.Incarnation {
		t.Errorf("the node has incarnation %d, and is known with %d; want %d", own.Incarnation, seen.Incarnation, later.Incarnation+1)
	}
}

// Peers may remember a stamp of the disk that a node had before. It is no proof against
// the new disk, nor against a restart right after the peers have sent it.
func TestStampOfEarlierDiskIsHarmless(t *testing.T) {
	w, nodes := growCluster(t, 3)
	n := nodes[2]
	n.crash()
	n.store, n.cluster = newStore(), 0
	n.cfg.Instance++
	earlier := uint64(w.now + time.Hour)
	w.sending = func(e *core.Envelope) {
		if e.To == "n3" && e.From == "n2" { // the node joins through n1, not n2
			stateOf(e).Remembers = max(stateOf(e).Remembers, earlier)
		}
	}
	w.run(time.Minute)
	for _, when := range []string{"with the new disk", "after a restart"} {
		if err := n.begin(); err != nil {
			t.Fatal(err)
		}
		w.run(10 * time.Second)
		if n.machine == nil {
			t.Fatalf("the node has stopped %s", when)
		}
		n.crash()
	}
}

// A member that was removed can join again so soon that it gets a node's newest stamp before that node has heard of the
// removal. The stamp is no proof against the disk then.
func TestMemberThatJoinsAgainRemembersANewStamp(t *testing.T) {
	w, nodes := growCluster(t, 4)
	n, again := nodes[0], nodes[3]
	n.restart(t)
	w.run(2 * id.MaxDiskAge)
	var newest uint64
	w.sending = func(e *core.Envelope) {
		switch {
		case e.From == "n1" && e.To == "n4":
			newest = max(newest, stateOf(e).DiskStamp)
		case e.From == "n4" && e.To == "n1":
			stateOf(e).Remembers = max(stateOf(e).Remembers, newest)
		}
	}
	w.run(time.Minute)
	again.crash()
	w.run(time.Minute)
	n.request(clientop.Change{Kind: clientop.RemoveNodes, Nodes: []id.Node{"n4"}})
	w.run(3 * time.Second)
	if n.lists("n4") {
		t.Fatal("n4 is not removed")
	}
	again.beginEmpty(t, n)
	w.run(10 * time.Second)
	if n.failed != nil || !n.lists("n4") {
		t.Errorf("n4 has not joined again, or n1 has stopped: %v", n.failed)
	}
}
