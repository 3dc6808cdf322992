package coordinator

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// restoreSlice submits a slice with three keys in a cluster of five nodes. edit, if not nil, changes the view first.
func restoreSlice(t *testing.T, owned bool, edit func(*core.View)) (*bench, []kvstore.Key) {
	t.Helper()
	b := newBench(t, "a", 5)
	b.clockView(core.ClockRight)
	v := *b.Coordinator.view
	if edit != nil {
		v.Peers = slices.Clone(v.Peers)
		edit(&v)
	}
	b.SetView(b.now, &v, &b.out)
	_, keys := b.keysOf(b.key(owned), 3)
	q := &clientop.Request{Op: clientop.OpRestoreSlice, Key: keys[0], Arrived: b.now.Mono, Deadline: b.now.Mono + 20*time.Second}
	for _, key := range keys {
		q.Slice = append(q.Slice, clientop.RestoredKey{Key: key, Writes: []version.Write{{ID: version.WriteID{1}, Data: key.Name()}}})
	}
	b.SubmitBulk(q, &b.out)
	b.collect()
	b.pass(0)
	return b, keys
}

// Each owner gets the same versions, also the coordinator itself, and each must acknowledge them.
func TestSliceNeedsAllOwners(t *testing.T) {
	for _, owned := range []bool{true, false} {
		b, keys := restoreSlice(t, owned, nil)
		l := b.Coordinator.view.ReadLayout()
		var first []clientop.Item
		for _, owner := range l.Owners(l.At(keys[0].Position())) {
			b.silent()
			e := b.take(owner)
			items := e.Msg.(*core.Slice).Items
			if first == nil {
				first = items
			}
			for i, key := range keys {
				if !items[i].Set.Equal(first[i].Set) || string(items[i].Set.Versions[0].Data) != key.String() {
					t.Errorf("%s gets %v for %s", owner, items[i].Set, key)
				}
			}
			b.answer(e, &core.Applied{})
		}
		if r := b.result(); r.Code != contract.CodeOK || r.Outcome != clientop.Written || len(b.sent) > 0 {
			t.Errorf("owner: %t; the result is %+v, and %v were asked too", owned, r, b.targets())
		}
	}
}

// One owner has a slice that has failed. The other ones get the same versions from the writes of the single keys.
func TestKeysOfAFailedSliceAreNotMintedAgain(t *testing.T) {
	b, _ := restoreSlice(t, true, nil)
	asked := slices.Clone(b.sent)
	b.answer(asked[0], &core.Refused{Why: core.RefusedOverloaded})
	b.answer(asked[1], &core.Applied{})
	b.silent()
	b.pass(asked[2].Deadline - b.now.Mono - 1)
	r := b.result()
	if r.Code != contract.CodeQuorum || r.Outcome != clientop.Unknown || r.Acknowledged != 1 || len(b.sent) != len(asked) {
		t.Fatalf("the result is %+v, after %d messages", r, len(b.sent))
	}
	sent := r.Page.Items[0]
	restore, err := clientop.NewRestore(sent.Set)
	if err != nil {
		t.Fatal(err)
	}
	b.sent = nil
	b.clockView(core.ClockRight)
	b.submit(clientop.Request{Op: clientop.OpRestore, Key: sent.Key, Restore: restore})
	if got := b.sent[0].Msg.(*core.Apply).Set; !got.Equal(sent.Set) {
		t.Errorf("the slice had %v, and the single write has %v", sent.Set, got)
	}
}

func TestSliceIsRefusedBeforeItIsSent(t *testing.T) {
	for name, edit := range map[string]func(*core.View){
		"a layout change":    func(v *core.View) { v.Layouts.Live = append(v.Layouts.Live[:1:1], v.Layouts.Live[0]) },
		"another datacentre": func(v *core.View) { v.OtherDatacentres = []core.Datacentre{core.NewDatacentre("us", v.Layouts)} },
		"suspected owners": func(v *core.View) {
			for i := range v.Peers {
				v.Peers[i].Status = core.Suspected
			}
		},
	} {
		b, _ := restoreSlice(t, true, edit)
		if r := b.result(); r.Outcome != clientop.NotWritten || len(b.sent) > 0 {
			t.Errorf("%s: the result is %+v, and %v were asked", name, r, b.targets())
		}
	}
}
