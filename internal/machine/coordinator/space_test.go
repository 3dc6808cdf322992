package coordinator

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// fill makes this node's storage full, or gives it free space again.
func (b *bench) fill(full bool) {
	b.fills++
	r := core.Space{State: core.SpacePlenty, Allowance: 1 << 20, Measurement: b.fills}
	if full {
		r.State = core.SpaceFull
	}
	b.replica.SetSpace(&r)
}

// refuseFull answers as a node with a full storage.
func (b *bench) refuseFull(e core.Envelope) {
	b.answer(e, &core.Refused{Why: core.RefusedStorageFull})
}

func TestFullOwnerForwardsAWrite(t *testing.T) {
	b := newBench(t, "a", 3)
	b.fill(true)
	r := b.overwrite()
	r.Context = setOf("written by the same connection").Clock
	b.submit(r)
	b.answer(b.take("b"), &core.ReadReply{Set: setOf("found")})
	if len(b.sent) != 1 {
		t.Fatalf("sent to %v, want one other owner", b.targets())
	}
	first := b.take(b.sent[0].To)
	if m := first.Msg.(*core.Forward); m.Options.WriteID != r.Options.WriteID || m.Fallback || !m.Context.Equal(r.Context) {
		t.Fatalf("forwarded %+v", m)
	}
	b.refuseFull(first)
	second := b.take(b.sent[0].To)
	if second.To == first.To {
		t.Fatalf("%s is asked twice", first.To)
	}
	b.answer(second, &core.Forwarded{Result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written}})
	if got := b.result(); got.Outcome != clientop.Written || b.Active() != 0 {
		t.Errorf("%+v, %d slots open", got, b.Active())
	}
	b.submit(b.put(true))
	if to := b.sent[0].To; to != second.To {
		t.Errorf("%s is asked again right after it was full", to)
	}
	if len(b.out.Writes) > 0 {
		t.Errorf("a full node has written %d records", len(b.out.Writes))
	}
}

func TestAllNodesAreFull(t *testing.T) {
	for _, owned := range []bool{true, false} {
		self := id.Node("a")
		if !owned {
			self = "f" // not an owner; the quorum is strict, so there are no fallbacks
		}
		b := newBench(t, self, map[bool]int{true: 3, false: 6}[owned])
		b.fill(true)
		r := b.put(owned)
		if !owned {
			r.Options.Quorum = clientop.QuorumStrict
		}
		b.submit(r)
		for len(b.sent) > 0 {
			b.refuseFull(b.take(b.sent[0].To))
		}
		if got := b.result(); got.Code != contract.CodeStorageFull || got.Outcome != clientop.NotWritten || b.Active() != 0 {
			t.Errorf("owned %v: %+v, %d slots open", owned, got, b.Active())
		}
	}
}

// A fallback with free space gets the write if all owners are full.
func TestFallbackGetsTheWriteIfAllOwnersAreFull(t *testing.T) {
	b := newBench(t, "a", 6)
	b.fill(true)
	r := b.put(true)
	owners, fallbacks := b.preference(r.Key.Name())
	b.submit(r)
	for range owners {
		b.refuseFull(b.take(b.sent[0].To))
	}
	e := b.take(fallbacks[0])
	if m := e.Msg.(*core.Forward); !m.Fallback {
		t.Fatalf("%s gets the forward as an owner: %+v", e.To, m)
	}
	b.refuseFull(e)
	e = b.take(fallbacks[1])
	b.answer(e, &core.Forwarded{Result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Fallbacks: 2}})
	if got := b.result(); got.Outcome != clientop.Written {
		t.Errorf("%+v", got)
	}
}

// A node that owns no key of a shard must also ask owners again that were full once.
func TestForwardsReturnToOwnersThatWereFull(t *testing.T) {
	b := newBench(t, "f", 6)
	r := b.put(false)
	owners, _ := b.preference(r.Key.Name())
	b.submit(r)
	for range owners {
		b.refuseFull(b.take(b.sent[0].To))
	}
	b.pass(fullFor)
	b.sent = nil
	r.Options.WriteID = version.WriteID{99}
	b.submit(r)
	if to := b.targets(); len(to) != 1 || !slices.Contains(owners, to[0]) {
		t.Errorf("the next write is sent to %v; want one of the owners %v", to, owners)
	}
}

func TestFullReplicaIsReplacedByAFallback(t *testing.T) {
	b := newBench(t, "a", 6)
	r := b.put(true)
	owners, fallbacks := b.preference(r.Key.Name())
	b.submit(r)
	b.commit()
	b.refuseFull(b.take(owners[0]))
	hint := b.take(fallbacks[0])
	if m := hint.Msg.(*core.Hint); m.Owner != owners[0] {
		t.Fatalf("a hint for %s", m.Owner)
	}
	b.refuseFull(hint)
	b.answer(b.take(fallbacks[1]), &core.Hinted{})
	if got := b.result(); got.Outcome != clientop.Written || got.Fallbacks != 1 {
		t.Errorf("%+v", got)
	}
	b.answer(b.take(owners[1]), &core.Applied{})

	b.submit(clientop.Request{Op: clientop.OpPut, Key: r.Key, Value: []byte("w")})
	if hint := b.take(fallbacks[1]); hint.Msg.(*core.Hint).Owner != owners[0] {
		t.Errorf("the next write sends %+v to the fallback with free space", hint.Msg)
	}
	if to := b.targets(); len(to) != 1 || to[0] != owners[1] {
		t.Errorf("the next write is sent to %v; want only the owner with free space", to)
	}
	b.pass(fullFor)
	b.sent = nil
	b.submit(clientop.Request{Op: clientop.OpPut, Key: r.Key, Value: []byte("x")})
	b.take(owners[0]) // it may have free space again
}

// If the coordinator knows that too few nodes have free space for the quorum, it refuses a write
// without storing it.
func TestWriteIsNotStartedIfTooManyNodesAreFull(t *testing.T) {
	b := newBench(t, "a", 3)
	b.submit(b.put(true))
	b.commit()
	b.refuseFull(b.take("b"))
	b.silent()
	b.refuseFull(b.take("c"))
	if got := b.result(); got.Code != contract.CodeStorageFull || got.Outcome != clientop.Unknown {
		t.Errorf("the first write, which this node has stored: %+v", got)
	}
	b.commit()
	b.submit(b.put(true))
	if got := b.result(); got.Code != contract.CodeStorageFull || got.Outcome != clientop.NotWritten || len(b.sent)+len(b.out.Writes) > 0 {
		t.Errorf("the second: %+v, sent to %v, %d records", got, b.targets(), len(b.out.Writes))
	}
	one := b.put(true)
	one.Options.W = 1
	b.submit(one)
	b.commit()
	if got := b.result(); got.Outcome != clientop.Written {
		t.Errorf("a write with W=1: %+v", got)
	}
	b.pass(fullFor)
	b.submit(b.put(true))
	b.commit()
	b.answer(b.take("b"), &core.Applied{})
	if got := b.result(); got.Outcome != clientop.Written {
		t.Errorf("after the nodes have free space again: %+v", got)
	}
}

// Full nodes also get deletes, because a delete may free space.
func TestDeleteGoesToFullNodes(t *testing.T) {
	b := newBench(t, "a", 3)
	r := b.put(true)
	b.submit(r)
	b.commit()
	b.refuseFull(b.take("b"))
	b.refuseFull(b.take("c"))
	context := b.result().Context
	b.fill(true)
	b.submit(clientop.Request{Op: clientop.OpDelete, Key: r.Key, Context: context, HasContext: true})
	b.commit()
	b.answer(b.take("b"), &core.Applied{})
	if got := b.result(); got.Outcome != clientop.Written {
		t.Errorf("%+v", got)
	}
}

// An overwrite is forwarded to an owner that was asked for a read before. If it refuses the read
// late, this does not count as a refusal of the overwrite.
func TestLateRefusalOfAReadDoesNotRefuseTheForward(t *testing.T) {
	b := newBench(t, "a", 3)
	b.fill(true)
	b.submit(b.overwrite())
	b.pass(unknownP95)
	slow, quick := b.read(), b.read()
	b.answer(quick, &core.ReadReply{})
	if _, ok := b.take(slow.To).Msg.(*core.Forward); !ok {
		t.Fatal("the overwrite is not forwarded")
	}
	b.answer(slow, &core.Refused{Why: core.RefusedOverloaded})
	if len(b.sent) > 0 {
		t.Errorf("the overwrite is forwarded to %v as well", b.targets())
	}
}

// An owner may answer that other nodes have too little space for a write. This does not mean
// that the owner itself is full.
func TestOwnerThatFindsFullNodesIsNotFull(t *testing.T) {
	b := newBench(t, "a", 3)
	b.fill(true)
	b.submit(b.put(true))
	for range 2 {
		e := b.take(b.sent[0].To)
		b.answer(e, &core.Forwarded{Result: clientop.Result{Code: contract.CodeStorageFull, Outcome: clientop.NotWritten, Required: 3}})
	}
	if got := b.result(); got.Code != contract.CodeStorageFull || got.Outcome != clientop.NotWritten || len(b.full) > 0 {
		t.Errorf("%+v; %v count as full", got, b.full)
	}
}

// A full node refuses a forward, and never executes a copy of it later.
func TestFullOwnerRefusesAForward(t *testing.T) {
	b := newBench(t, "a", 3)
	b.fill(true)
	b.forward(b.forwardOf(), 1)
	e := b.take("e")
	if m, ok := e.Msg.(*core.Refused); !ok || m.Why != core.RefusedStorageFull {
		t.Fatalf("%+v", e.Msg)
	}
	b.fill(false)
	b.forward(b.forwardOf(), 1)
	e = b.take("e")
	if m := e.Msg.(*core.Forwarded); m.Result.Code != contract.CodeStorageFull || len(b.out.Writes)+len(b.sent) > 0 {
		t.Errorf("a copy of the refused forward is executed: %+v", m.Result)
	}
}

func TestFullFallbackRefusesAForward(t *testing.T) {
	b := newBench(t, "f", 6)
	b.fill(true)
	m := b.forwardOf()
	m.Key, m.Fallback = newKey(b.key(false)), true
	b.forward(m, 1)
	if got := b.take("e").Msg.(*core.Refused).Why; got != core.RefusedStorageFull {
		t.Errorf("refused for %v", got)
	}
}

// A full node answers reads, but does not repair its own copy.
func TestFullOwnerReads(t *testing.T) {
	b := newBench(t, "a", 3)
	b.fill(true)
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(b.key(true)), Deadline: b.now.Mono + time.Second})
	b.answer(b.take(b.sent[0].To), &core.ReadReply{Set: versionOf("b", 1, version.Clock{}, false)})
	if got := b.result(); got.Code != contract.CodeOK || len(b.out.Writes) > 0 {
		t.Errorf("%+v, %d records written", got, len(b.out.Writes))
	}
}
