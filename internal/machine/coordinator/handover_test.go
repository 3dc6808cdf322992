package coordinator

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// longClock stores a key whose clock has this many entries from earlier starts of one node. The
// latest version is from the present start of writer.
func (b *bench) longClock(entries int, restarted, writer id.Node) version.Siblings {
	b.t.Helper()
	var set version.Siblings
	put := func(a version.Actor) {
		set, _ = set.Put(set.Clock, a, version.Write{ID: version.WriteID{99}, Data: []byte("old")})
	}
	for i := range entries {
		put(version.Actor{Node: restarted, Epoch: version.Epoch{Start: uint64(100 + i), Seq: 1}})
	}
	put(version.Actor{Node: writer, Epoch: version.Epoch{Start: 1, Seq: 1}})
	if _, why := b.replica.Apply(newKey(b.key(true)), set, &b.out); why != 0 {
		b.t.Fatal(why)
	}
	b.commit()
	return set
}

// A write that would add an entry to a long clock is forwarded to an owner that already has an
// entry.
func TestLongClockIsForwardedToAnOwnerWithAnEntry(t *testing.T) {
	for _, overwrite := range []bool{false, true} {
		b := newBench(t, "a", 3)
		set := b.longClock(id.LongClockEntries, "c", "b")
		r := b.put(true)
		r.Options.Overwrite = overwrite
		if !overwrite {
			r.Context = set.Clock
		}
		b.submit(r)
		if overwrite {
			b.answer(b.take("b"), &core.ReadReply{Set: set})
		}
		if len(b.sent) != 1 {
			t.Fatalf("sent to %v, want b alone", b.targets())
		}
		e := b.take("b")
		if m := e.Msg.(*core.Forward); !m.Context.Equal(set.Clock) || m.Options.WriteID != r.Options.WriteID || m.Options.Overwrite != overwrite {
			t.Errorf("forwarded %+v with %d clock entries; want the whole stored clock", m.Options, m.Context.Len())
		}
		b.answer(e, &core.Forwarded{Result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written}})
		if got := b.result(); got.Outcome != clientop.Written || b.Active() != 0 || len(b.out.Writes) > 0 {
			t.Errorf("%+v, %d slots open, %d records written here", got, b.Active(), len(b.out.Writes))
		}
	}
}

// If no owner has an entry for its present start, the write goes to the owner with the fewest
// restarts. So a node that restarts often does not make the clock longer.
func TestLongClockIsForwardedToAnOwnerWithFewerRestarts(t *testing.T) {
	b := newBench(t, "a", 3)
	b.longClock(id.LongClockEntries, "a", "f")
	b.submit(b.put(true))
	if len(b.sent) != 1 {
		t.Fatalf("sent to %v, want one owner", b.targets())
	}
	if _, ok := b.sent[0].Msg.(*core.Forward); !ok {
		t.Errorf("sent %T", b.sent[0].Msg)
	}
}

// If the other owner does not execute the write, this node does it.
func TestNodeWritesItselfIfTheForwardFails(t *testing.T) {
	long.Only(t)
	for name, fail := range map[string]func(b *bench, e core.Envelope){
		"not sent": func(b *bench, e core.Envelope) { b.refuse(e) },
		"silence": func(b *bench, _ core.Envelope) {
			b.pass(300 * ms)
			b.answer(b.take("c"), &core.ReadReply{}) // B may have executed the write, so this node asks for it
		},
		"no room": func(b *bench, e core.Envelope) { b.refuseFull(e) },
		"a clock that is too long": func(b *bench, e core.Envelope) {
			b.answer(e, &core.Forwarded{Result: clientop.Result{Code: contract.CodeClockTooLong, Outcome: clientop.NotWritten}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, "a", 3)
			set := b.longClock(2*id.MaxClockEntries, "c", "b")
			r := b.put(true)
			r.Context = set.Clock
			b.submit(r)
			fail(b, b.take("b"))
			e := b.take("c")
			m := e.Msg.(*core.Apply)
			if len(m.Set.Versions) != 1 || m.Set.Versions[0].WriteID != r.Options.WriteID {
				t.Errorf("%d versions are sent; want only the new one", len(m.Set.Versions))
			}
			b.answer(e, &core.Applied{})
			b.commit()
			if got := b.result(); got.Outcome != clientop.Written {
				t.Errorf("%+v", got)
			}
		})
	}
}

// The node keeps the write if the clock is short or no such owner exists. It also keeps
// forwarded writes, so that a write is never forwarded in circles.
func TestWritesThatAreNotForwarded(t *testing.T) {
	b := newBench(t, "a", 3)
	b.longClock(id.LongClockEntries-2, "c", "b")
	b.submit(b.put(true))
	_ = b.take("b").Msg.(*core.Apply)

	b = newBench(t, "a", 3)
	b.longClock(id.LongClockEntries, "c", "f") // no owner
	b.submit(b.put(true))
	_ = b.take("b").Msg.(*core.Apply)

	b = newBench(t, "a", 3)
	b.longClock(id.LongClockEntries, "c", "b")
	b.forward(b.forwardOf(), 1)
	_ = b.take("b").Msg.(*core.Apply)
}

// If an owner refuses a write because of a long clock, another owner may accept it. If none
// does, no fallback mints the write, because this would add one more entry.
func TestForwardRefusedForALongClockGoesToAnotherOwner(t *testing.T) {
	refused := &core.Forwarded{Result: clientop.Result{Code: contract.CodeClockTooLong, Outcome: clientop.NotWritten}}
	b := newBench(t, "f", 6)
	b.submit(b.put(false))
	b.answer(b.take(b.sent[0].To), refused)
	b.answer(b.take(b.sent[0].To), &core.Forwarded{Result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written}})
	if got := b.result(); got.Outcome != clientop.Written {
		t.Errorf("%+v", got)
	}
	for _, silent := range []bool{false, true} {
		b.submit(b.put(false))
		want := clientop.Result{Code: contract.CodeClockTooLong, Outcome: clientop.NotWritten}
		if silent {
			b.answer(b.take(b.sent[0].To), &core.Refused{Why: core.RefusedStart}) // the owner may have executed the write
			want = clientop.Result{Code: contract.CodeQuorum, Outcome: clientop.Unknown}
		}
		for len(b.sent) > 0 {
			b.answer(b.take(b.sent[0].To), refused)
		}
		if got := b.result(); got.Code != want.Code || got.Outcome != want.Outcome || len(b.out.Writes) > 0 {
			t.Errorf("%+v, %d records written; want %v, %v", got, len(b.out.Writes), want.Code, want.Outcome)
		}
	}
}
