package coordinator

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// update returns an update of a key that this node owns, or does not own.
func (b *bench) update(owned bool, typ types.Type, c types.Change) clientop.Request {
	u := types.Update{Type: typ, Changes: []types.Change{c}}
	r := b.put(owned)
	r.Op, r.Value, r.Update = clientop.OpUpdate, nil, &u
	return r
}

// An update reads a quorum first, so its number includes what others have acknowledged. A plain read shows the counter
// as a value.
func TestUpdateCountsWhatAQuorumHas(t *testing.T) {
	b := newBench(t, "a", 3)
	add := types.Change{Action: types.Add, Number: 5}
	u := types.Update{Type: types.Value, Changes: []types.Change{add}}
	other := types.Stamp{Actor: version.Actor{Node: "b", Epoch: version.Epoch{Start: 1, Seq: 1}}, Wall: 1}
	stored, _ := u.Apply(version.Siblings{}, other)

	r := b.update(true, types.Value, add)
	b.submit(r)
	read := b.take(b.sent[0].To)
	b.answer(read, &core.ReadReply{Set: stored.Set})
	b.commit()
	for _, to := range []string{"b", "c"} {
		written := b.take(b.sent[0].To)
		if shown, _ := types.AsValues(written.Msg.(*core.Apply).Set, 2); len(shown.Versions) != 1 || string(shown.Versions[0].Data) != "10" {
			t.Errorf("%s gets %v", to, shown)
		}
		b.answer(written, &core.Applied{})
	}
	if got := b.result(); got.Code != contract.CodeOK || got.Number != 10 || got.Outcome != clientop.Written {
		t.Errorf("%+v", got)
	}
	b.submit(clientop.Request{Op: clientop.OpGet, Key: r.Key, Options: clientop.Options{R: 1}})
	if got := b.result(); len(got.Set.Live()) != 1 || string(got.Set.Live()[0].Data) != "10" {
		t.Errorf("%+v", got)
	}
	b.submit(b.update(true, types.Set, types.Change{Action: types.Put, Field: []byte("x")}))
	b.answer(b.take(b.sent[0].To), &core.ReadReply{})
	if got := b.result(); got.Code != contract.CodeWrongType || got.Outcome != clientop.NotWritten {
		t.Errorf("a set in place of a counter: %+v", got)
	}
}

// An owner that has not answered may have counted. So no other one is asked to, while a member can be added twice.
func TestForwardedIncrementCountsOnce(t *testing.T) {
	for _, c := range []struct {
		typ   types.Type
		add   types.Change
		again bool
	}{
		{types.Value, types.Change{Action: types.Add, Number: 1}, false},
		{types.Set, types.Change{Action: types.Put, Field: []byte("x")}, true},
	} {
		b := newBench(t, "f", 6)
		b.submit(b.update(false, c.typ, c.add))
		first := b.take(b.sent[0].To)
		b.pass(300 * ms)
		if again := len(b.sent) > 0; again != c.again {
			t.Errorf("%s: another owner is asked: %t", c.typ, again)
		}
		b.answer(first, &core.Forwarded{Result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Number: 7}})
		b.pass(300 * ms) // until the second owner may no longer begin
		if got := b.result(); got.Number != 7 {
			t.Errorf("%s: %+v", c.typ, got)
		}
	}
	b := newBench(t, "f", 6)
	b.submit(b.update(false, types.Value, types.Change{Action: types.Add, Number: 1}))
	b.refuse(b.take(b.sent[0].To)) // it was not sent
	if len(b.sent) != 1 {
		t.Errorf("the next owner is not asked")
	}
	b.sent = nil
	b.pass(2 * 1000 * ms)
	if got := b.result(); got.Code != contract.CodeTimeout || got.Outcome != clientop.Unknown {
		t.Errorf("without an answer: %+v", got)
	}
}
