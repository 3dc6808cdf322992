package replica

import (
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// typeScenarios are the scenarios of counters and sets.
func typeScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "lost-share", Bug: "continue-share", Run: lostShare},
		{Name: "absorbed-in-order", Bug: "absorb-each", Run: absorbedInOrder},
		{Name: "absorbed-together", Bug: "absorb-unordered", Run: absorbedTogether},
		{Name: "absorbed-before-crash", Bug: "count-absorbed-twice", Run: absorbedBeforeCrash},
		{Name: "member-in-each-start", Bug: "limit-used-entries", Run: memberInEachStart},
		{Name: "removal-with-long-clock", Bug: "limit-removals", Run: removalWithLongClock},
		{Name: "half-deleted-set", Bug: "delete-half", Run: halfDeletedSet},
		{Name: "carry-old-amounts", Bug: "carry-old-amounts", Run: carryOldAmounts},
		{Name: "trimmed-while-counting", Bug: "trim-others", Run: trimmedWhileCounting},
		{Name: "trimmed-before-crash", Bug: "trim-volatile", Run: trimmedBeforeCrash},
	}
}

func TestTypeScenarios(t *testing.T) { coretest.RunScenarios(t, typeScenarios()) }

// update changes the key k, and returns the set that the other owners get.
func (h *harness) update(typ types.Type, changes ...types.Change) version.Siblings {
	h.t.Helper()
	h.ids++
	w := core.LocalWrite{
		Key: newKey("k"), Overwrite: true, Wall: 1, Write: version.Write{ID: version.WriteID{h.ids}},
		Update: &types.Update{Type: typ, Changes: changes},
	}
	res := h.Write(w, &h.out)
	if res.Code != contract.CodeOK {
		h.t.Fatal(res.Code)
	}
	return res.Set
}

func (h *harness) apply(sets ...version.Siblings) {
	h.t.Helper()
	for _, set := range sets {
		if _, why := h.Apply(newKey("k"), set, &h.out); why != 0 {
			h.t.Fatal(why)
		}
	}
}

// A has counted to 10, and its disk is restored with 9. The others have 10. A adds 1.
func lostShare(t *testing.T) string {
	a, b := newHarness(t), newHarness(t)
	one := types.Change{Action: types.Add, Number: 1}
	var disk *coretest.Store
	for n := range 10 {
		if n == 9 {
			a.commit()
			disk = a.store.Clone()
		}
		b.apply(a.update(types.Value, one))
	}
	a.store = disk
	a.restart(2)
	b.apply(a.update(types.Value, one))
	if _, fields := types.Read(b.read(), 1); len(fields) != 1 || string(fields[0].Value) != "11" {
		return fmt.Sprintf("the counter is %q, want 11", fields)
	}
	return ""
}

// The context of a repeated change covers all its members, so a delete with it leaves none.
func TestRepeatedUpdateHasAllItsVersions(t *testing.T) {
	h := newHarness(t)
	w := core.LocalWrite{
		Key: newKey("k"), Write: version.Write{ID: version.WriteID{1}},
		Update: &types.Update{Type: types.Set, Changes: []types.Change{{Action: types.Put, Field: []byte("a")}, {Action: types.Put, Field: []byte("b")}}},
	}
	first := h.Write(w, &h.out)
	if again := h.Write(w, &h.out); !again.Context.Equal(first.Context) {
		t.Errorf("the context is %v, and %v when the change is repeated", first.Context, again.Context)
	}
}

// A deletes a large set. B has only a part of its members, and gets the others after the delete.
func halfDeletedSet(t *testing.T) string {
	a, b := newHarness(t), newHarness(t)
	var added []version.Siblings
	const atOnce = types.MaxFields / 10
	for n := range 3 {
		var members []types.Change
		for i := range atOnce {
			members = append(members, types.Change{Action: types.Put, Field: fmt.Appendf(nil, "member %d", n*atOnce+i)})
		}
		added = append(added, a.update(types.Set, members...))
	}
	b.apply(added[1])
	remove := core.LocalWrite{Key: newKey("k"), Overwrite: true, Wall: 1, Write: version.Write{ID: version.WriteID{99}, Tombstone: true}}
	deleted := a.Write(remove, &a.out)
	b.apply(deleted.Set, added[0], added[2])
	for _, h := range []*harness{a, b} {
		if _, fields := types.Read(h.read(), 1); len(fields) > 0 {
			return fmt.Sprintf("%d members of a deleted set are left", len(fields))
		}
	}
	return ""
}

// newNamedHarness returns the replica of another node than a.
func newNamedHarness(t *testing.T, self id.Node) *harness {
	h := newHarness(t)
	h.config.Self = self
	return h
}

func addTo(field string, n int64) types.Change {
	return types.Change{Action: types.Add, Field: []byte(field), Number: n}
}

// A counts 100, and its disk is copied. The counter is deleted and its tombstone removed. A starts from the copy, adds 1, and sets its
// data aside. Its new share carries the 100, which must not come back.
func carryOldAmounts(t *testing.T) string {
	a := newHarness(t)
	add := func(n int64) version.Siblings {
		return a.update(types.Value, types.Change{Action: types.Add, Number: n})
	}
	if !types.IsMintedIn(add(100), "a", 1) {
		return "a new counter is not kept"
	}
	a.commit()
	a.restart(2)
	if types.IsMintedIn(add(1), "a", 2) {
		return "the counter is kept with the increments of the earlier start"
	}
	return ""
}
