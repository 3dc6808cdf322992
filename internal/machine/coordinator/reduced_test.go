package coordinator

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// newReducingBench returns a coordinator whose requests may succeed with one vote.
func newReducingBench(t *testing.T, self id.Node, nodes int) *bench {
	b := newBench(t, self, nodes)
	b.config.MinR, b.config.MinW = 1, 1
	return b
}

// wantReduced checks that the only reply is a success with these votes of two.
func (b *bench) wantReduced(acknowledged, byFallbacks int) clientop.Result {
	b.t.Helper()
	r := b.result()
	if r.Code != contract.CodeOK && r.Code != contract.CodeNotFound || r.Acknowledged != acknowledged || r.Fallbacks != byFallbacks || r.Required != 2 {
		b.t.Errorf("%+v; want a success with %d of 2 votes, %d of fallbacks", r, acknowledged, byFallbacks)
	}
	return r
}

func TestReducedWriteAsksNoDeadNode(t *testing.T) {
	b := newReducingBench(t, "a", 3)
	b.believe(core.Dead, "b", "c")
	r := b.put(true)
	b.submit(r)
	b.silent() // this node's own copy is not durable yet
	b.commit()
	if got := b.wantReduced(1, 0); got.Outcome != clientop.Written {
		t.Errorf("the outcome is %v", got.Outcome)
	}
	if len(b.sent) != 0 || b.Active() != 0 {
		t.Errorf("asked %v, %d requests are under way", b.targets(), b.Active())
	}
	if c := b.counters(); c.Reduced != [telemetry.QuorumKinds]uint64{telemetry.QuorumWrite: 1} {
		t.Errorf("counted %v", c.Reduced)
	}
}

func TestReducedWriteAfterOneTimeout(t *testing.T) {
	b := newReducingBench(t, "a", 3)
	r := b.put(true)
	b.submit(r)
	b.commit()
	b.pass(299 * ms)
	b.silent()
	b.pass(ms)
	b.wantReduced(1, 0)
	if kept := b.hintOwners(r.Key.Name()); len(kept) != 2 || b.Active() != 0 {
		t.Errorf("markers for %+v and %d requests under way; want markers for b and c, which deliver the write", kept, b.Active())
	}
}

func TestReducedWriteAsksAllFallbacks(t *testing.T) {
	b := newReducingBench(t, "a", 5)
	r := b.put(true)
	owners, fallbacks := b.preference(r.Key.Name())
	b.believe(core.Dead, owners...)
	b.submit(r)
	b.commit()
	b.refuse(b.take(fallbacks[0]))
	b.silent()
	b.answer(b.take(fallbacks[1]), &core.Refused{Why: core.RefusedHintsFull})
	b.wantReduced(1, 0)
}

func TestFallbackWritesAlone(t *testing.T) {
	b := newReducingBench(t, "f", 6)
	r := b.put(false)
	owners, fallbacks := b.preference(r.Key.Name())
	b.believe(core.Dead, append(owners, fallbacks...)...)
	b.submit(r)
	b.commit()
	b.wantReduced(1, 1)
	if kept := b.hintOwners(r.Key.Name()); len(kept) != 3 || !kept[0].Data {
		t.Errorf("hints for %+v, want all owners", kept)
	}
}

func TestForwardedWriteIsReduced(t *testing.T) {
	b := newReducingBench(t, "a", 3)
	b.config.Strict = true // as configured, not as the client wants it
	b.believe(core.Dead, "b", "c")
	b.forward(b.forwardOf(), 1)
	b.commit()
	if m, ok := b.take("e").Msg.(*core.Forwarded); !ok || m.Result.Outcome != clientop.Written || m.Result.Acknowledged != 1 || m.Result.Required != 2 {
		t.Errorf("answered %+v", m)
	}
}

// A client that chooses a quorum gets exactly this one.
func TestChosenQuorumsAreNotReduced(t *testing.T) {
	for name, o := range map[string]clientop.Options{
		"w": {W: 2}, "r": {R: 2}, "strict": {Quorum: clientop.QuorumStrict}, "blocking repair": {Repair: clientop.RepairBlocking},
	} {
		for _, op := range []clientop.Op{clientop.OpPut, clientop.OpGet} {
			b := newReducingBench(t, "a", 3)
			b.believe(core.Dead, "b", "c")
			r := b.put(true)
			r.Op, r.Options = op, o
			b.submit(r)
			b.commit()
			b.pass(2 * time.Second)
			if got := b.result(); got.Code != contract.CodeQuorum && got.Code != contract.CodeTimeout {
				t.Errorf("%v with %s: %+v", op, name, got)
			}
		}
	}
}

func TestMinimumIsNotMet(t *testing.T) {
	b := newReducingBench(t, "a", 3)
	b.config.MinW = 2
	b.believe(core.Dead, "b", "c")
	b.submit(b.put(true))
	b.commit()
	b.silent()
	b.answer(b.take("c"), &core.Applied{}) // it is asked all the same, and may be alive
	if got := b.result(); got.Outcome != clientop.Written || got.Acknowledged != 2 {
		t.Errorf("%+v", got)
	}
}

// An owner with a full disk can be reached, so the write needs its whole quorum.
func TestFullOwnersDoNotReduceAQuorum(t *testing.T) {
	b := newReducingBench(t, "a", 3)
	b.submit(b.put(true))
	b.commit()
	b.refuseFull(b.take("b"))
	b.refuseFull(b.take("c"))
	if got := b.result(); got.Code != contract.CodeStorageFull {
		t.Errorf("%+v", got)
	}
}

func TestReducedReads(t *testing.T) {
	b := newReducingBench(t, "a", 3)
	key := b.key(true)
	b.get(key, clientop.Options{})
	b.pass(299 * ms)
	b.silent()
	b.pass(ms) // the hedge was asked later, and may still answer
	b.silent()
	b.pass(300 * ms)
	b.wantReduced(1, 0)

	b.sent = nil
	b.believe(core.Dead, "b", "c")
	b.get(key, clientop.Options{})
	b.wantReduced(1, 0)
	if len(b.sent) != 0 {
		t.Errorf("asked %v, which are dead", b.targets())
	}

	b.believe(core.Suspected, "c")
	b.get(key, clientop.Options{})
	b.silent()
	b.answer(b.take("c"), &core.ReadReply{})
	b.wantReduced(2, 0)
	if c := b.counters(); c.Reduced != [telemetry.QuorumKinds]uint64{telemetry.QuorumRead: 2} {
		t.Errorf("counted %v", c.Reduced)
	}
}

func TestReducedReadWithoutAnOwnCopy(t *testing.T) {
	b := newReducingBench(t, "f", 6)
	key := b.key(false)
	owners, fallbacks := b.preference(key)
	b.believe(core.Dead, append(owners[:2:2], fallbacks...)...)
	b.get(key, clientop.Options{})
	b.answer(b.take(owners[2]), &core.ReadReply{Set: versionOf("b", 1, version.Clock{}, false)})
	if got := b.wantReduced(2, 1); len(got.Set.Versions) != 1 { // this node has answered from its hints
		t.Errorf("%+v", got.Set)
	}
}

func TestReducedOverwritingDelete(t *testing.T) {
	b := newReducingBench(t, "a", 3)
	b.believe(core.Dead, "b", "c")
	b.submit(clientop.Request{Op: clientop.OpDelete, Key: newKey(b.key(true)), Options: clientop.Options{Overwrite: true, WriteID: version.WriteID{8}}})
	b.commit()
	b.wantReduced(1, 0)
}
