package replica

import (
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// This file has the scenarios of counters, sets and maps whose nodes start many times.

// changeOf returns the write of one change of the key k.
func changeOf(typ types.Type, action types.Action, field string) core.LocalWrite {
	u := &types.Update{Type: typ, Changes: []types.Change{{Action: action, Field: []byte(field)}}}
	return core.LocalWrite{Key: newKey("k"), Overwrite: true, Wall: 1, Update: u}
}

// countField adds to the field f, and returns the set that the other owners get.
func (h *harness) countField(n int64) version.Siblings {
	h.t.Helper()
	w := changeOf(types.Map, types.Add, "f")
	w.Update.Changes[0].Number = n
	res := h.Write(w, &h.out)
	if res.Code != contract.CodeOK {
		h.t.Fatal(res.Code)
	}
	h.commit()
	return res.Set
}

func absorbedInOrder(t *testing.T) string {
	return lateStateOfShare(t, func(set version.Siblings) version.Siblings { return set })
}

func absorbedTogether(t *testing.T) string {
	return lateStateOfShare(t, func(set version.Siblings) version.Siblings { return withoutOrder(withoutLives(set)) })
}

// A counts 100. In its second start it puts a field, and counts 10, and then 5 that only B gets. In its third start it
// counts 1 before and after its first actor is removed. stored returns a set as the first two starts have stored it.
func lateStateOfShare(t *testing.T, stored func(version.Siblings) version.Siblings) string {
	a, b := newHarness(t), newNamedHarness(t, "b")
	first := a.countField(100).Clock
	a.restart(2)
	a.update(types.Map, types.Change{Action: types.Put, Field: []byte("name")})
	disk := stored(a.countField(10))
	b.apply(stored(a.countField(5)))
	a = newHarness(t)
	a.restart(3)
	a.apply(disk)
	b.apply(a.countField(1))
	for _, h := range []*harness{a, b} { // the owners remove one after the other
		h.commit()
		if h.Drop(newKey("k"), first, &h.out) != 1 {
			t.Fatal("the first actor is not removed")
		}
		if h == a {
			b.apply(a.countField(1))
		}
		if _, fields := types.Read(b.read(), 1); len(fields) != 2 || string(fields[0].Value) != "117" {
			return fmt.Sprintf("the map is %q, want f=117", fields)
		}
	}
	return ""
}

// A counts 100, and 10 in its second start. It removes its first actor, counts 5 that B gets, and loses both in a crash.
// Then it counts 1 before it hears from B, and 1 afterwards.
func absorbedBeforeCrash(t *testing.T) string {
	a := newHarness(t)
	first := a.countField(100).Clock
	a.restart(2)
	a.countField(10)
	disk := a.store.Clone()
	if a.Drop(newKey("k"), first, &a.out) != 1 {
		t.Fatal("the first actor is not removed")
	}
	atB := a.countField(5)
	a.store = disk
	a.restart(3)
	a.countField(1)
	a.apply(atB)
	if _, fields := types.Read(a.countField(1), 1); len(fields) != 1 || string(fields[0].Value) != "117" {
		return fmt.Sprintf("the map is %q, want f=117", fields)
	}
	return ""
}

// oldSet returns a replica with a set to which B has added a member in each of its starts. The names repeat after the
// given number of members.
func oldSet(t *testing.T, starts, members int) *harness {
	var set version.Siblings
	for i := range starts {
		actor := version.Actor{Node: "b", Epoch: version.Epoch{Start: uint64(i + 1), Seq: 1}}
		r, _ := changeOf(types.Set, types.Put, fmt.Sprint(i%members)).Update.Apply(set, types.Stamp{Actor: actor, Wall: 1})
		set = r.Set
	}
	h := newHarness(t)
	h.apply(set)
	h.commit()
	return h
}

// A set has a member from each of 1,000 starts. A adds further ones in further starts.
func memberInEachStart(t *testing.T) string {
	a := oldSet(t, id.MaxClockEntries, types.MaxFields)
	for start := range uint64(3) {
		a.restart(start + 2)
		if code := a.Write(changeOf(types.Set, types.Put, fmt.Sprint("new", start)), &a.out).Code; code != contract.CodeOK {
			return fmt.Sprintf("adding a member gets %v", code)
		}
		a.commit()
	}
	return ""
}

// A set has 1,000 unused clock entries, so A refuses to write a member again. A removes that member.
func removalWithLongClock(t *testing.T) string {
	a := oldSet(t, id.MaxClockEntries+2, 2)
	if code := a.Write(changeOf(types.Set, types.Put, "0"), &a.out).Code; code != contract.CodeClockTooLong {
		t.Fatalf("a change that leaves another unused entry gets %v", code)
	}
	if code := a.Write(changeOf(types.Set, types.Remove, "0"), &a.out).Code; code != contract.CodeOK {
		return fmt.Sprintf("removing a member gets %v", code)
	}
	return ""
}

// An old set can get a TTL, be replaced and be filled again, although all its clock entries become unused at once.
func TestReplaceOldSet(t *testing.T) {
	a := oldSet(t, id.MaxClockEntries+1, types.MaxFields)
	value := version.Write{Data: []byte("v")}
	for i, step := range []struct {
		name string
		w    core.LocalWrite
	}{
		{"a TTL", core.LocalWrite{Update: types.ExpireUpdate(), Write: version.Write{Expires: 9}}},
		{"a restore of two versions", core.LocalWrite{Write: value, More: []version.Write{value}}},
		{"a put beside the TTL's version", core.LocalWrite{Write: value}},
		{"a delete", core.LocalWrite{Write: version.Write{Tombstone: true}}},
		{"the first member", changeOf(types.Set, types.Put, "x")},
		{"the second member", changeOf(types.Set, types.Put, "y")},
	} {
		a.restart(uint64(i + 2))
		step.w.Key, step.w.Overwrite = newKey("k"), true
		if code := a.Write(step.w, &a.out).Code; code != contract.CodeOK {
			t.Errorf("%s gets %v", step.name, code)
		}
		a.commit()
	}
}
