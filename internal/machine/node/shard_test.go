package node_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// startPut starts n1, one of three owners, and submits a put without a context. It returns the shard and
// the requests to its peers.
func startPut(t *testing.T, start uint64, w int) (*testShard, []core.Envelope) {
	t.Helper()
	o := controlOptions("a:1")
	o.Start = start
	b := newTestShard(o, newLayout(t, "n1", "n2", "n3"))
	b.Submit(b.now, &clientop.Request{
		Req: 5, Op: clientop.OpPut, Key: newKey("k"), Value: []byte("v"), Deadline: b.now.Mono + time.Second,
		Options: clientop.Options{W: w, WriteID: version.WriteID{1}},
	}, &b.out)
	sent := slices.Clone(b.out.Sends)
	b.commit()
	if len(b.out.Replies)+len(b.out.RepliesHeld) > 0 {
		t.Fatalf("a put with W=%d is answered after one copy: %+v", w, b.out.Replies)
	}
	return b, sent
}

// Each start of a process uses the same request IDs again. So a late acknowledgement of an earlier start
// can have the ID of a current put.
func TestReplyToAnEarlierStart(t *testing.T) {
	_, before := startPut(t, 7, 2)
	b, sends := startPut(t, 8, 2)
	late, due := before[0], sends[0]
	if late.Req != due.Req {
		t.Fatalf("request IDs %v and %v differ; the test needs equal ones", late.Req, due.Req)
	}
	peer := stableView(due.To, b.layout)
	deliver := func(e core.Envelope) core.Out {
		var out core.Out
		answer := peer.Answer(&e, id.MaxMessageAge, &core.Applied{})
		b.Deliver(b.now, &answer, &out)
		return out
	}
	if out := deliver(late); len(out.Replies) > 0 {
		t.Errorf("an acknowledgement for an earlier start counts as a vote: %+v", out.Replies)
	}
	if out := deliver(due); len(out.Replies) != 1 || out.Replies[0].Result.Code != contract.CodeOK {
		t.Errorf("after the acknowledgement the client gets %+v; want one ok", out.Replies)
	}
}

// Scenario read-gap-stamp: a node that already uses a newer layout for reads refuses a put by the old
// layout, because the write quorum would not overlap with new read quorums. It refuses reads too
// (scenario read-gap-retire). The answer has the newer stamp, so that the sender gets the layout.
func TestReadGapStamp(t *testing.T) {
	if bad := readGapStamp(t); bad != "" {
		t.Error(bad)
	}
}

// readGapStamp plays the scenario. It returns the failure, or an empty string.
func readGapStamp(t *testing.T) string {
	t.Helper()
	old := newLayout(t, "n1", "n2", "n3")
	next, err := old.Plan(2, newLayout(t, "n1", "n2", "n3", "n4").Members(), 3)
	if err != nil {
		t.Fatal(err)
	}
	live := []*ring.Layout{old, next}
	phases := []core.Stamp{
		{Layout: old.Name(), Phase: core.PhaseDone},
		{Layout: next.Name(), Phase: core.PhaseCopy},
		{Layout: next.Name(), Phase: core.PhaseMoved},
		{Layout: next.Name(), Phase: core.PhaseDone},
	}
	key := []byte("k")
	for i, own := range phases {
		for j, sender := range phases {
			view := &core.View{Self: "n1", Cluster: cluster, Layouts: core.LayoutState{Live: live, Phase: own.Phase}}
			switch i {
			case 0:
				view.Layouts.Live = live[:1]
			case 3:
				view.Layouts.Live = live[1:]
			}
			b := newTestShard(controlOptions("a:1"), old)
			b.SetView(b.now, view, &b.out)
			for _, m := range []core.Message{&core.Apply{Key: newKey(key), Set: versionOf("n2", []byte("v"))}, &core.Read{Key: newKey(key)}} {
				e := b.request("n2", key, m)
				e.Stamp = sender
				var out core.Out
				b.Deliver(b.now, e, &out)
				answers := append(out.Sends, out.SendsHeld...)
				if len(answers) != 1 || answers[0].Stamp != own {
					t.Fatalf("%T with stamp %v at %v is answered with %+v", m, sender, own, answers)
				}
				refused, ok := answers[0].Msg.(*core.Refused)
				if stale := j < i; ok != stale || ok && refused.Why != core.RefusedStale || stale && len(out.Writes) > 0 {
					return fmt.Sprintf("%T with stamp %v at %v is answered with %T and %d writes", m, sender, own, answers[0].Msg, len(out.Writes))
				}
			}
		}
	}
	return ""
}

// An inspection shows this node's replica when it is durable, and asks no other node.
func TestInspectWaitsUntilDurable(t *testing.T) {
	b := newTestShard(controlOptions("a:1"), newLayout(t, "n1", "n2", "n3"))
	inspect := func() (now, held []clientop.Reply) {
		b.out.Reset()
		b.Submit(b.now, &clientop.Request{Req: 1, Op: clientop.OpInspect, Key: newKey("k")}, &b.out)
		if len(b.out.Sends) > 0 {
			t.Errorf("an inspection sends %+v", b.out.Sends)
		}
		return b.out.Replies, b.out.RepliesHeld
	}
	if now, _ := inspect(); len(now) != 1 || now[0].Result.Code != contract.CodeNotFound {
		t.Errorf("a missing key is answered with %+v", now)
	}
	b.Submit(b.now, &clientop.Request{Req: 5, Op: clientop.OpPut, Key: newKey("k"), Value: []byte("v"), Deadline: b.now.Mono + time.Second}, &b.out)
	if now, held := inspect(); len(now) != 0 || len(held) != 1 || len(held[0].Result.Set.Versions) != 1 {
		t.Errorf("before the batch a key is answered with %+v, held %+v; want one held answer", now, held)
	}
}

// A node that has given its partitions away may be stopped at any time. So it stores nothing more: a
// coordinator may still call it as a former owner.
func TestLeavingNodeStoresNothing(t *testing.T) {
	l := newLayout(t, "n2", "n3", "n4")
	b := newTestShard(controlOptions("a:1"), l)
	b.SetView(b.now, &core.View{Self: "n1", Cluster: cluster, Layouts: core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone}, Leaving: true}, &b.out)
	key := []byte("k")
	set := versionOf("n2", []byte("v"))
	for _, m := range []core.Message{&core.Apply{Key: newKey(key), Set: set}, &core.Hint{Key: newKey(key), Owner: "n3", Set: set}} {
		e := b.request("n2", key, m)
		e.Stamp = core.Stamp{Layout: l.Name(), Phase: core.PhaseDone}
		var out core.Out
		b.Deliver(b.now, e, &out)
		answers := append(out.Sends, out.SendsHeld...)
		if len(answers) != 1 || len(out.Writes) > 0 {
			t.Fatalf("%T: %d writes, and the answers %+v", m, len(out.Writes), answers)
		}
		if _, refused := answers[0].Msg.(*core.Refused); !refused {
			t.Errorf("%T is answered with %+v", m, answers[0].Msg)
		}
	}
}

// An owner says which writes were replaced within the last minute.
func TestOwnerNamesReplacedWrites(t *testing.T) {
	b := newTestShard(controlOptions("a:1"), newLayout(t, "n1", "n2", "n3"))
	key := newKey("k")
	ask := func(m core.Message) core.Message {
		var out core.Out
		b.Deliver(b.now, b.request("n2", key.Name(), m), &out)
		return append(out.Sends, out.SendsHeld...)[0].Msg
	}
	put := func(set version.Siblings, n id.Node, write byte) version.Siblings {
		set, _ = set.Put(set.Clock, version.Actor{Node: n, Epoch: version.Epoch{Start: 1, Seq: 1}}, version.Write{ID: version.WriteID{write}})
		return set
	}
	first := put(version.Siblings{}, "n2", 1)
	second := put(first, "n2", 2)
	for _, set := range []version.Siblings{first, second, second} {
		if got, ok := ask(&core.Apply{Key: key, Set: set}).(*core.Applied); !ok {
			t.Errorf("a set is answered with %+v", got)
		}
	}
	replaced := func(write byte) bool {
		return ask(&core.Read{Key: key, Write: version.WriteID{write}}).(*core.ReadReply).Replaced != nil
	}
	for minute, want := range []bool{true, false} {
		b.now.Mono += id.MaxMessageAge
		b.Tick(b.now, &b.out)
		if replaced(1) != want || replaced(2) || replaced(4) {
			t.Errorf("after %d minutes, replaced are: first %t, second %t, unknown %t", minute+1, replaced(1), replaced(2), replaced(4))
		}
	}
}
