package coordinator

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// leave makes the node of the bench one that leaves the cluster.
func (b *bench) leave() {
	v := *b.Coordinator.view
	v.Leaving = true
	b.SetView(b.now, &v, &b.out)
	b.collect()
}

// TestLeavingNodeStoresNoHints checks that a node that leaves does not write into its hints,
// because it may be stopped at any time. A fallback does it.
func TestLeavingNodeStoresNoHints(t *testing.T) {
	b := newBench(t, "f", 6)
	b.leave()
	r := b.put(false)
	owners, fallbacks := b.preference(r.Key.Name())
	b.believe(core.Dead, owners...)
	b.submit(r)
	e := b.take(fallbacks[0])
	if m, ok := e.Msg.(*core.Forward); !ok || !m.Fallback {
		t.Fatalf("the fallback gets %+v", e.Msg)
	}
	b.answer(e, &core.Forwarded{Result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written}})
	if got := b.result(); got.Outcome != clientop.Written {
		t.Errorf("%+v", got)
	}
	if kept := b.hintOwners(r.Key.Name()); kept != nil {
		t.Errorf("hints for %+v", kept)
	}
}

// TestWriteFailsWithoutFallbacks checks that a write fails if only a node that leaves can be
// reached.
func TestWriteFailsWithoutFallbacks(t *testing.T) {
	b := newBench(t, "f", 6)
	b.leave()
	r := b.put(false)
	owners, fallbacks := b.preference(r.Key.Name())
	b.believe(core.Dead, owners...)
	b.believe(core.Dead, fallbacks...)
	b.submit(r)
	for range owners { // they are asked last, because they may be alive
		b.refuse(b.take(b.sent[0].To))
	}
	if got := b.result(); got.Code != contract.CodeQuorum || got.Outcome != clientop.NotWritten {
		t.Errorf("%+v", got)
	}
	if kept := b.hintOwners(r.Key.Name()); kept != nil {
		t.Errorf("hints for %+v", kept)
	}
}

// TestLeavingNodeRefusesToBeAFallback checks that other nodes cannot forward writes to the hints
// of a node that leaves.
func TestLeavingNodeRefusesToBeAFallback(t *testing.T) {
	b := newBench(t, "f", 6)
	b.leave()
	m := b.forwardOf()
	m.Key, m.Fallback, m.Options.Quorum = newKey(b.key(false)), true, clientop.QuorumSloppy
	b.forward(m, 1)
	if r, ok := b.take("e").Msg.(*core.Refused); !ok || r.Why != core.RefusedHintsFull {
		t.Errorf("the answer is %+v", r)
	}
	if kept := b.hintOwners(m.Key.Name()); kept != nil {
		t.Errorf("hints for %+v", kept)
	}
}

// TestDeleteEndsWhenTheNodeLeaves checks a delete that reads before it writes, at a fallback that
// begins to leave meanwhile.
func TestDeleteEndsWhenTheNodeLeaves(t *testing.T) {
	b := newBench(t, "f", 6)
	r := b.put(false)
	r.Op, r.Options.Overwrite = clientop.OpDelete, true
	m := b.forwardOf()
	m.Key, m.Op, m.Fallback, m.Options.Quorum, m.Options.Overwrite = r.Key, clientop.OpDelete, true, clientop.QuorumSloppy, true
	owners, _ := b.preference(r.Key.Name())
	b.forward(m, 1)
	b.leave()
	for _, n := range owners {
		for _, to := range b.targets() {
			if to == n {
				b.answer(b.take(n), &core.ReadReply{})
			}
		}
	}
	answer, ok := b.take("e").Msg.(*core.Forwarded)
	if !ok || answer.Result.Outcome != clientop.NotWritten {
		t.Errorf("the answer is %+v", answer)
	}
	if kept := b.hintOwners(r.Key.Name()); kept != nil {
		t.Errorf("hints for %+v", kept)
	}
}

// TestLeavingNodeStoresNoMarkers checks a write that an owner has missed, at a node that leaves while the
// write waits for this owner. The node gives its copy to all owners before it has left. Nobody would wait
// for the delivery of a marker after that.
func TestLeavingNodeStoresNoMarkers(t *testing.T) {
	b := newBench(t, "a", 3)
	r := b.put(true)
	b.submit(r)
	b.commit()
	b.answer(b.take("b"), &core.Applied{})
	if got := b.result(); got.Outcome != clientop.Written {
		t.Fatalf("%+v", got)
	}
	l, err := ring.Form(benchPartitions, 3, []ring.Member{{ID: "b", Weight: 1}, {ID: "c", Weight: 1}, {ID: "d", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	b.view(l)
	b.leave()
	b.pass(5 * time.Second)
	if b.Active() != 0 {
		t.Fatal("the write has not ended")
	}
	if kept := b.hintOwners(r.Key.Name()); kept != nil {
		t.Errorf("hints or markers for %+v", kept)
	}
}
