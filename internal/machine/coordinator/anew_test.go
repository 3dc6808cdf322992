package coordinator

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// move gives the coordinator a view with these live layouts in this phase.
func (b *bench) move(phase core.Phase, live ...*ring.Layout) {
	b.setView(&core.View{Self: b.shard.Self, Cluster: 1, Layouts: core.LayoutState{Live: live, Phase: phase}})
}

// A fallback answers a read with its hints only. After it has become an owner, it must be asked
// again for its own copy, which may have more.
func TestFallbackThatBecomesAnOwnerIsAskedAgain(t *testing.T) {
	b := newBench(t, "a", 4)
	old := b.Coordinator.view.ReadLayout()
	next, err := old.Plan(2, slices.DeleteFunc(slices.Clone(old.Members()), func(m ring.Member) bool { return m.ID == "c" }), 3)
	if err != nil {
		t.Fatal(err)
	}
	b.view(old, next)
	var key []byte
	for i := 0; key == nil; i++ {
		k := []byte{'k', byte(i)}
		if p := old.Partition(k); old.Owns("a", p) && !old.Owns("d", p) {
			key = k
		}
	}
	b.believe(core.Dead, "b", "c")
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(key)})
	hints := b.take("d")
	b.move(core.PhaseMoved, old, next)
	own := b.take("d")
	if !hints.Msg.(*core.Read).Hints || own.Msg.(*core.Read).Hints {
		t.Fatalf("d gets %+v, then %+v; want a read of its hints, then of its own copy", hints.Msg, own.Msg)
	}
	b.answer(hints, &core.ReadReply{})
	b.silent()
	b.answer(own, &core.ReadReply{Set: versionOf("b", 1, version.Clock{}, false)})
	if got := b.result(); got.Code != contract.CodeOK || got.Acknowledged != 2 {
		t.Errorf("%+v; want the version of d", got)
	}
}

// without returns the next layout after a node has left.
func without(t *testing.T, l *ring.Layout, n id.Node) *ring.Layout {
	t.Helper()
	next, err := l.Plan(l.Name().Number+1, slices.DeleteFunc(slices.Clone(l.Members()), func(m ring.Member) bool { return m.ID == n }), 3)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

// gained returns a key that n comes to own when another owner leaves, that owner, and the next
// layout. This node does not own the key in the old layout.
func (b *bench) gained(n id.Node) (key kvstore.Key, replaced id.Node, next *ring.Layout) {
	b.t.Helper()
	old := b.Coordinator.view.ReadLayout()
	for i := range 1000 {
		key := newKey(fmt.Append(nil, i))
		p := old.At(key.Position())
		for _, owner := range old.Owners(p) {
			if next := without(b.t, old, owner); !old.Owns(b.shard.Self, p) && !old.Owns(n, p) && next.Owns(n, p) {
				return key, owner, next
			}
		}
	}
	b.t.Fatal("no such key")
	return kvstore.Key{}, "", nil
}

// strictPut returns a strict put of a key that n gains, see gained.
func (b *bench) strictPut(n id.Node) (r clientop.Request, replaced id.Node, next *ring.Layout) {
	b.t.Helper()
	r = b.put(false)
	r.Options.Quorum = clientop.QuorumStrict
	r.Key, replaced, next = b.gained(n)
	return r, replaced, next
}

// A node has forwarded a write, and becomes an owner of the key. If the forward was not
// executed, the node runs the write itself.
func TestForwardBecomesAWriteOfTheNewOwner(t *testing.T) {
	b := newBench(t, "f", 6)
	r := b.put(false)
	var next *ring.Layout
	r.Key, _, next = b.gained("f")
	b.submit(r)
	forward := b.take(b.sent[0].To)
	b.move(core.PhaseDone, next)
	if len(b.sent) > 0 || len(b.out.Writes) > 0 {
		t.Fatalf("the write is stored here or sent to %[2]v while %[1]s may still execute it", forward.To, b.targets())
	}
	b.answer(forward, &core.Refused{Why: core.RefusedStale})
	b.commit()
	for _, n := range b.peers(r.Key.Name()) {
		b.answer(b.take(n), &core.Applied{})
	}
	if got := b.result(); got.Outcome != clientop.Written || b.Active() != 0 {
		t.Errorf("%+v, %d slots open", got, b.Active())
	}
}

// An owner of the old layout finds no quorum there, and answers when the next layout has taken over.
func TestForwardWithoutAQuorumGoesToTheNewOwners(t *testing.T) {
	b := newBench(t, "f", 6)
	r, gone, next := b.strictPut("e")
	b.prefer(gone)
	b.submit(r)
	first := b.take(gone)
	b.move(core.PhaseDone, next)
	b.prefer("e")
	b.answer(first, &core.Forwarded{Result: clientop.NotExecuted(contract.CodeQuorum)})
	b.answer(b.take("e"), &core.Forwarded{Result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written}})
	if got := b.result(); got.Outcome != clientop.Written {
		t.Errorf("%+v", got)
	}
}

// The only owner in the old layout does not answer. The owner in the next layout gets the write.
// If it refuses the write, the outcome is unknown, because of the first owner.
func TestUnansweredForwardGoesToTheNewOwner(t *testing.T) {
	b := newBench(t, "f", 6)
	r, gone, next := b.strictPut("e")
	b.prefer(gone)
	b.submit(r)
	b.take(gone)
	b.move(core.PhaseDone, next)
	b.prefer("e")
	b.pass(b.config.PeerTimeout)
	e := b.take("e")
	if m, ok := e.Msg.(*core.Forward); !ok || m.Options.WriteID != r.Options.WriteID {
		t.Fatalf("e is sent %+v", e.Msg)
	}
	b.answer(e, &core.Forwarded{Result: clientop.Result{Code: contract.CodeTooManySiblings, Outcome: clientop.NotWritten}})
	if got := b.result(); got.Code != contract.CodeTooManySiblings || got.Outcome != clientop.Unknown {
		t.Errorf("%+v", got)
	}
}

// The layout changes while a forward is sent to an owner that restarts. If the owner may have
// executed the forward, it gets the same one again, which its next start refuses. If it has
// certainly not executed it, it gets a new forward for its next start.
func TestForwardKeepsItsStartAfterALayoutChange(t *testing.T) {
	for name, c := range map[string]struct {
		answer func(b *bench, e core.Envelope)
		start  uint64
	}{
		"no answer":     {func(b *bench, _ core.Envelope) { b.pass(b.config.PeerTimeout) }, 1},
		"too late":      {func(b *bench, e core.Envelope) { b.answer(e, &core.Refused{Why: core.RefusedExpired}) }, 1},
		"a later start": {func(b *bench, e core.Envelope) { b.answer(e, &core.Refused{Why: core.RefusedStart}) }, 1},
		"refused":       {func(b *bench, e core.Envelope) { b.answer(e, &core.Refused{Why: core.RefusedInvalid}) }, 2},
		"never left":    {func(b *bench, e core.Envelope) { b.SendFailed(b.now, &e, &b.out); b.collect() }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, "f", 6)
			r, gone, next := b.strictPut("e")
			l := b.Coordinator.view.ReadLayout()
			owner := l.Owners(l.Partition(r.Key.Name()))[0]
			if owner == gone {
				owner = l.Owners(l.Partition(r.Key.Name()))[1]
			}
			b.prefer(owner)
			b.submit(r)
			first := b.take(owner)
			b.now.Wall += time.Second
			b.restart(next, owner)
			b.silent()
			c.answer(b, first)
			again := b.take(owner)
			was, is := first.Msg.(*core.Forward), again.Msg.(*core.Forward)
			if is.Start != c.start || (is.BeginBy == was.BeginBy) != (c.start == was.Start) || is.Attempt == was.Attempt {
				t.Errorf("the second forward is %+v; the first one was %+v", is, was)
			}
			b.refuse(again) // this does not show whether the first one was executed
			for range 2 {
				b.answer(b.take(b.sent[0].To), &core.Refused{Why: core.RefusedInvalid})
			}
			want := clientop.NotWritten
			if c.start == was.Start {
				want = clientop.Unknown
			}
			if got := b.result(); got.Code != contract.CodeQuorum || got.Outcome != want {
				t.Errorf("%+v; want %v", got, want)
			}
		})
	}
}

// restart gives the coordinator a view with another layout in which all other nodes have
// restarted. One of them is the fastest.
func (b *bench) restart(next *ring.Layout, fastest id.Node) {
	v := &core.View{Self: b.shard.Self, Cluster: 1, Layouts: core.LayoutState{Live: []*ring.Layout{next}, Phase: core.PhaseDone}}
	for _, m := range next.Members() {
		p := core.Peer{ID: m.ID, Addr: string(m.ID), Start: 2, Status: core.Alive, P99: 9 * ms}
		if m.ID == fastest {
			p.P99 = ms
		}
		v.Peers = append(v.Peers, p)
	}
	b.SetView(b.now, v, &b.out)
	b.collect()
}

// overwriteDelete returns a delete of a key that this node gains, see gained.
func (b *bench) overwriteDelete() (r clientop.Request, replaced id.Node, next *ring.Layout) {
	b.t.Helper()
	r = clientop.Request{Op: clientop.OpDelete, Options: clientop.Options{Overwrite: true, WriteID: version.WriteID{1}}}
	r.Key, replaced, next = b.gained(b.shard.Self)
	return r, replaced, next
}

// No owner answers, so this node starts to act as a fallback. Then it becomes an owner without
// disk space, and forwards the write to an owner that may already have executed it. That owner
// must get the same forward.
func TestForwardKeepsItsStartAfterAFallback(t *testing.T) {
	b := newBench(t, "f", 6)
	r, _, next := b.overwriteDelete()
	r.Op, r.Value = clientop.OpPut, []byte("v") // a full owner executes deletes itself
	owners, fallbacks := b.preference(r.Key.Name())
	b.believe(core.Dead, fallbacks...)
	b.submit(r)
	asked := map[id.Node]core.Envelope{}
	for _, n := range owners {
		asked[n] = b.take(n)
		b.pass(b.config.PeerTimeout)
	}
	b.read()
	b.sent = nil
	b.fill(true)
	b.restart(next, "f")
	b.answer(b.read(), &core.ReadReply{})
	is := b.sent[len(b.sent)-1]
	was, known := asked[is.To]
	if m, ok := is.Msg.(*core.Forward); !ok || !known || m.Start != 1 || m.BeginBy != was.Msg.(*core.Forward).BeginBy {
		t.Errorf("the second forward to %s is %+v; the first one was %+v", is.To, is.Msg, was.Msg)
	}
}

// An owner may have executed a delete. After a layout change it refuses the read before the same
// delete. This does not show that it has not executed the delete.
func TestRefusedReadLeavesTheOutcomeOfTheForwardUnknown(t *testing.T) {
	b := newBench(t, "f", 6)
	r, gone, next := b.overwriteDelete()
	r.Options.Quorum = clientop.QuorumStrict
	b.believe(core.Suspected, gone) // so that another owner gets the delete
	b.submit(r)
	b.take(b.sent[0].To)
	b.move(core.PhaseDone, next)
	b.pass(b.config.PeerTimeout)
	for range 2 {
		b.answer(b.read(), &core.Refused{Why: core.RefusedInvalid})
	}
	if got := b.result(); got.Code != contract.CodeQuorum || got.Outcome != clientop.Unknown {
		t.Errorf("%+v", got)
	}
}

// A forwarded write is not forwarded again. If this node loses the key before it has written
// anything, it refuses the write, so that the sender asks a new owner.
func TestForwardedDeleteIsRefusedWhenTheKeyMoves(t *testing.T) {
	b := newBench(t, "a", 6)
	old := b.Coordinator.view.ReadLayout()
	m := b.forwardOf()
	m.Op, m.Value, m.Options.Overwrite = clientop.OpDelete, nil, true
	b.forward(m, 1)
	b.take(b.sent[0].To) // its read
	b.move(core.PhaseDone, without(t, old, "a"))
	got, ok := b.take("e").Msg.(*core.Refused)
	if !ok || got.Why != core.RefusedNotOwner || b.Active() != 0 || len(b.out.Writes) > 0 {
		t.Errorf("%+v, %d slots open, %d records written", got, b.Active(), len(b.out.Writes))
	}
}

// A fallback has minted a version for unreachable owners. It also keeps hints for the owners
// that a later layout adds.
func TestHintIsKeptForNewOwners(t *testing.T) {
	b := newBench(t, "f", 6)
	r := b.put(false)
	var next *ring.Layout
	r.Key, _, next = b.gained("e")
	owners := b.peers(r.Key.Name())
	b.believe(core.Dead, "a", "b", "c", "d", "e")
	b.submit(r)
	if kept := b.hintOwners(r.Key.Name()); len(kept) != len(owners) {
		t.Fatalf("hints for %+v; want %v", kept, owners)
	}
	b.commit()
	b.view(b.Coordinator.view.ReadLayout(), next)
	b.pass(3 * time.Second)
	kept := b.hintOwners(r.Key.Name())
	for _, n := range append(owners, "e") {
		if !slices.ContainsFunc(kept, func(o clientop.HintOwner) bool { return o.Node == n && o.Data }) {
			t.Errorf("no hint for %s; only for %+v", n, kept)
		}
	}
}

// Read repairs end when the layout changes, because the owners may have changed. They continue
// if only the phase of a layout change is new.
func TestRepairsEndWithTheLayout(t *testing.T) {
	b := newBench(t, "d", 6).repairing(1 << 20)
	old := b.Coordinator.view.ReadLayout()
	next := without(t, old, "a")
	for want, live := range []*ring.Layout{next, old} {
		b.get(b.key(false), clientop.Options{})
		b.answer(b.read(), &core.ReadReply{Set: versionOf("x", 1, version.Clock{}, false)})
		b.answer(b.read(), &core.ReadReply{})
		b.result()
		if live == old {
			b.view(old, next)
		} else {
			b.move(core.PhaseDone, next)
		}
		if b.Active() != want {
			t.Errorf("%d slots open; want %d", b.Active(), want)
		}
		b.pass(time.Second)
		b.sent = nil
		b.move(core.PhaseDone, old)
	}
}
