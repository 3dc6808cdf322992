package coordinator

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// persistLarge removes the TTL of a value of 1 KiB that node b has written some time ago. It returns the message to b.
func persistLarge(t *testing.T, age time.Duration) (*bench, core.Envelope) {
	b := newBench(t, "a", 3)
	actor := version.Actor{Node: "b", Epoch: version.Epoch{Start: 1, Seq: 1}}
	stored, _ := version.Siblings{}.Put(version.Clock{}, actor, version.Write{Timestamp: int64(b.now.Wall - age), Data: make([]byte, 1<<10)})
	b.submit(b.update(true, types.None, types.Change{Action: types.Expire}))
	b.answer(b.take(b.sent[0].To), &core.ReadReply{Set: stored})
	b.commit()
	return b, b.take("b")
}

func TestWhenOwnersGetOnlyADifference(t *testing.T) {
	for name, c := range map[string]struct {
		age      time.Duration
		versions int
	}{
		"one writer":      {time.Second, 1},
		"several writers": {ms, 2},
	} {
		_, e := persistLarge(t, c.age)
		if m := e.Msg.(*core.Apply); len(m.Set.Versions) != c.versions || (m.Whole != 0) != (c.versions == 1) {
			t.Errorf("%s: the owner gets %d versions and the digest %x; want %d versions", name, len(m.Set.Versions), m.Whole, c.versions)
		}
	}
}

// changeLarge adds a member again to a large set that node b has just written. It returns the set, and the message to b.
func changeLarge(t *testing.T) (version.Siblings, *core.Apply) {
	b := newBench(t, "a", 3)
	members := &types.Update{Type: types.Set}
	for i := range 8 {
		members.Changes = append(members.Changes, types.Change{Action: types.Put, Field: bytes.Repeat([]byte{byte(i)}, largeSetBytes/8)})
	}
	actor := version.Actor{Node: "b", Epoch: version.Epoch{Start: 1, Seq: 1}}
	stored, _ := members.Apply(version.Siblings{}, types.Stamp{Actor: actor, Wall: int64(b.now.Wall)})
	b.submit(b.update(true, types.Set, types.Change{Action: types.Put, Field: members.Changes[0].Field}))
	b.answer(b.take(b.sent[0].To), &core.ReadReply{Set: stored.Set})
	b.commit()
	whole, _ := b.replica.Read(newKey(b.key(true)), &b.out)
	return whole, b.take("b").Msg.(*core.Apply)
}

// largeDifference is the scenario large-difference: an owner must be able to tell that it has missed an earlier change.
func largeDifference(t *testing.T) string {
	if whole, m := changeLarge(t); len(m.Set.Versions) != 1 || m.Whole != core.DigestOf(whole) {
		return fmt.Sprintf("the owner gets %d versions and the digest %x", len(m.Set.Versions), m.Whole)
	}
	return ""
}

func TestOwnerThatRefusesADifferenceGetsTheWholeSet(t *testing.T) {
	b, first := persistLarge(t, time.Second)
	b.take("c")
	for range 2 { // the network repeats the refusal
		b.answer(first, &core.Refused{Why: core.RefusedDifference})
	}
	b.silent()
	second := b.take("b")
	if m := second.Msg.(*core.Apply); len(b.sent) > 0 || m.Whole != 0 || core.DigestOf(m.Set) != first.Msg.(*core.Apply).Whole {
		t.Errorf("the owner gets %+v, and %d further messages are sent", m, len(b.sent))
	}
	if b.answer(second, &core.Applied{}); b.result().Code != contract.CodeOK {
		t.Error("the write fails")
	}
}
