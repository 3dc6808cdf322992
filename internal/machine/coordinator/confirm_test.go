package coordinator

import (
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// keep durably stores a set of the key that this node owns.
func (b *bench) keep(set version.Siblings) {
	b.replica.Apply(newKey(b.key(true)), set, &b.out)
	b.commit()
}

// valueAndTombstone returns the set of a key before and after its delete.
func valueAndTombstone() (before, after version.Siblings) {
	before = versionOf("b", 1, version.Clock{}, false)
	return before, versionOf("b", 2, before.Clock, true)
}

// deleteRetried is the scenario delete-retried: an earlier DEL has left its tombstone at one of the two owners that are read.
func deleteRetried(t *testing.T) string {
	before, after := valueAndTombstone()
	for _, sets := range [][2]version.Siblings{{after, before}, {before, after}} {
		b := newBench(t, "a", 3)
		b.keep(sets[0])
		if b.deleteIfExists(clientop.NoRepeat, sets[1]) == 0 {
			return "the client is told that the key is missing, and one node has the tombstone"
		}
	}
	return ""
}

// getForWrite returns the result of a get with ForWrite. This node has a tombstone, and all peers that are asked answer with a set.
func (b *bench) getForWrite(o clientop.Options, answer version.Siblings) clientop.Result {
	_, after := valueAndTombstone()
	b.keep(after)
	o.ForWrite = true
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(b.key(true)), Options: o})
	for len(b.replies) == 0 {
		b.answer(b.take(b.sent[0].To), &core.ReadReply{Set: answer})
	}
	return b.result()
}

// readUnconfirmed is the scenario read-unconfirmed: a GETDEL finds a tombstone that only this node has.
func readUnconfirmed(t *testing.T) string {
	b := newBench(t, "a", 3)
	if before, _ := valueAndTombstone(); !b.getForWrite(clientop.Options{}, before).Unconfirmed {
		return "the result does not say that one node has the tombstone"
	}
	return ""
}

func TestWhenAReadIsConfirmed(t *testing.T) {
	before, after := valueAndTombstone()
	for name, c := range map[string]struct {
		options     clientop.Options
		answer      version.Siblings
		unconfirmed bool
	}{
		"two equal answers":  {clientop.Options{}, after, false},
		"fewer reads than W": {clientop.Options{R: 1}, after, true},
		"a larger W":         {clientop.Options{W: 3}, after, true},
		"one copy is W":      {clientop.Options{W: 1}, before, false},
	} {
		b := newBench(t, "a", 3)
		if got := b.getForWrite(c.options, c.answer); got.Code != contract.CodeNotFound || got.Unconfirmed != c.unconfirmed {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

// During a layout change, W of the next owners must store a write too. Here this node is the only one of them that is read.
func TestReadIsUnconfirmedWithoutTheNextOwners(t *testing.T) {
	b := newBench(t, "a", 3)
	b.view(layout(t, 3), layout(t, 26))
	if _, after := valueAndTombstone(); !b.getForWrite(clientop.Options{}, after).Unconfirmed {
		t.Error("the read counts as confirmed")
	}
}

// listUnconfirmed is the scenario list-unconfirmed: of three keys, both owners that are read have only the second one.
func listUnconfirmed(t *testing.T) string {
	b := newBench(t, "a", 3)
	p, keys := b.keysOf(b.key(true), 3)
	b.hold(keys[0], keys[1])
	b.list(p, kvstore.Key{}, clientop.Options{R: 1, ForWrite: true}, clientop.ListOptions{}) // it reads W owners all the same
	b.answer(b.take(b.sent[0].To), listed(true, keys[1], keys[2]))
	if got := b.result().UnconfirmedItems; len(got) != 2 || !got[0].Key.Equal(keys[0]) || !got[1].Key.Equal(keys[2]) {
		return fmt.Sprintf("the unconfirmed items are %v; want the first and the last one", got)
	}
	return ""
}

// A confirmation may carry a delete, so it also goes to the owners that have refused writes for lack of space.
func TestConfirmationReplicatesWhatWasFound(t *testing.T) {
	b := newBench(t, "a", 3)
	before, after := valueAndTombstone()
	b.keep(after)
	b.full["b"], b.full["c"] = core.Never, core.Never
	b.submit(*clientop.Confirmation(newKey(b.key(true)), after.Clock))
	b.answer(b.take(b.sent[0].To), &core.ReadReply{Set: before})
	b.silent()
	e := b.take("c")
	if m := e.Msg.(*core.Apply); !m.Set.Equal(after) {
		t.Errorf("the owner gets %v; want %v", m.Set, after)
	}
	if b.answer(e, &core.Applied{}); b.result().Outcome != clientop.Written {
		t.Error("the confirmation fails")
	}
}
