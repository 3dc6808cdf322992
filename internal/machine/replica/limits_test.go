package replica

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// fieldChanges returns a change for each of the fields from to to-1. An Add adds 1.
func fieldChanges(action types.Action, from, to int) (changes []types.Change) {
	for i := from; i < to; i++ {
		changes = append(changes, types.Change{Action: action, Field: fmt.Append(nil, "field-", i), Number: 1})
	}
	return changes
}

// mapOwners are the owners of the key k, which is a map. They get each other's writes at once.
type mapOwners []*harness

func newMapOwners(t *testing.T) mapOwners {
	all := mapOwners{newHarness(t), newNamedHarness(t, "b"), newNamedHarness(t, "c")}
	for i, h := range all {
		h.ids = byte(80 * i) // so that their write IDs differ
	}
	return all
}

func (o mapOwners) send(set version.Siblings) {
	for _, h := range o {
		h.apply(set)
		h.commit()
	}
}

func (o mapOwners) update(node int, changes ...types.Change) {
	o[node].t.Helper()
	o.send(o[node].update(types.Map, changes...))
}

func (o mapOwners) delete(node int) {
	h := o[node]
	h.t.Helper()
	h.ids++
	w := core.LocalWrite{Key: newKey("k"), Overwrite: true, Wall: 1, Write: version.Write{ID: version.WriteID{h.ids}, Tombstone: true}}
	r := h.Write(w, &h.out)
	if r.Code != contract.CodeOK {
		h.t.Fatal(r.Code)
	}
	o.send(r.Set)
}

// The limit is for the fields that a reader sees: not for shares, nor for fields that were removed.
func TestLimitCountsVisibleFields(t *testing.T) {
	long.Only(t)
	o := newMapOwners(t)
	refused := func() {
		t.Helper()
		if r := o[0].change(types.Map, addTo("one more", 1)); r.Code != contract.CodeSetTooLarge {
			t.Errorf("%s above the limit of fields", r.Code)
		}
	}
	for node := range o {
		o.update(node, fieldChanges(types.Add, 0, types.MaxFields)...)
	}
	refused()
	o.update(1, slices.Concat(fieldChanges(types.Remove, 0, 500), fieldChanges(types.Add, -500, 0))...)
	refused()
	o.delete(2)
	o.update(0, fieldChanges(types.Add, types.MaxFields, 2*types.MaxFields)...)
	refused()
}

// A write of 10,000 versions copies the key a few times, and not once for each version, which would be gigabytes.
func TestLargeWritesCopyLittle(t *testing.T) {
	const limit = 64 << 20
	check := func(name string, write func()) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		write()
		runtime.ReadMemStats(&after)
		if n := after.TotalAlloc - before.TotalAlloc; n > limit {
			t.Errorf("%s has allocated %d MiB, want at most %d", name, n>>20, limit>>20)
		}
	}
	o := newMapOwners(t)[:1]
	all := fieldChanges(types.Add, 0, types.MaxFields)
	o.update(0, all...)
	var writes []version.Write
	for i, v := range o[0].read().Versions {
		writes = append(writes, version.Write{ID: version.WriteID{0, 1, byte(i), byte(i >> 8)}, Kind: v.Kind, Data: v.Data})
	}
	check("a delete", func() { o.delete(0) })
	check("a change of all removed fields", func() { o.update(0, all...) })
	h := newHarness(t)
	for _, name := range []string{"a restore", "a repeated restore"} {
		check(name, func() {
			w := core.LocalWrite{Key: newKey("k"), Write: writes[0], More: writes[1:]}
			if r := h.Write(w, &h.out); r.Code != contract.CodeOK || len(r.Set.Versions) != len(writes) {
				t.Errorf("%s: %s, %d versions", name, r.Code, len(r.Set.Versions))
			}
		})
	}
}

// Merges can exceed the limit. The fields of such a map can still be changed, also at an owner that has missed some.
func TestMapOverTheLimit(t *testing.T) {
	o := newMapOwners(t)
	o[0].update(types.Map, fieldChanges(types.Add, 0, types.MaxFields)...)
	o[1].update(types.Map, addTo("one more", 1))
	o[2].apply(o[0].read(), o[1].read())
	w := core.LocalWrite{
		Key: newKey("k"), Overwrite: true, Known: o[2].read(), Wall: 1, Write: version.Write{ID: version.WriteID{255}},
		Update: &types.Update{Type: types.Map, Changes: []types.Change{addTo("one more", 1)}},
	}
	if r := o[0].Write(w, &o[0].out); r.Code != contract.CodeOK || r.Number != 2 {
		t.Errorf("%s, and the field is %d; want 2", r.Code, r.Number)
	}
}

// The tombstones of removed members are no siblings.
func TestManyRemovalsBesideAnAddition(t *testing.T) {
	h := newHarness(t)
	const n = 2 * id.MaxSiblings
	h.update(types.Set, fieldChanges(types.Put, 0, n)...)
	h.update(types.Set, slices.Concat(fieldChanges(types.Remove, 0, n), fieldChanges(types.Put, n, n+1))...)
	if _, fields := types.Read(h.read(), 1); len(fields) != 1 {
		t.Errorf("%d members, want 1", len(fields))
	}
}

// A map can be deleted although what remains of its counters exceeds the size of a key. Then it takes new fields.
func TestDeleteAtTheSizeLimit(t *testing.T) {
	o := newMapOwners(t)[:1]
	long := func(from, to int) []types.Change {
		changes := fieldChanges(types.Add, from, to)
		for i := range changes {
			c := &changes[i]
			c.Field = append(c.Field, bytes.Repeat([]byte{'.'}, id.MaxKeyBytes-len(c.Field))...)
		}
		return changes
	}
	o.update(0, long(0, 9000)...)
	o.send(newNamedHarness(t, "b").change(types.Map, long(9000, 17000)...).Set)
	o.delete(0)
	if n := o[0].read().Size(); n <= id.MaxSetBytes {
		t.Fatalf("the deleted map has only %d bytes", n)
	}
	o.update(0, addTo("new", 1))
}

// A map whose counters come and go for ever stays small, whichever nodes count and remove.
func TestRemnantsAreBounded(t *testing.T) {
	long.Only(t)
	const batch, rounds = 500, 16
	for _, test := range []struct {
		name    string
		deletes bool
		counts  func(round int) []int // the nodes that count
	}{
		{"one node", false, func(int) []int { return []int{0} }},
		{"nodes in turn", true, func(round int) []int { return []int{round % 3} }},
		{"all nodes", false, func(int) []int { return []int{0, 1, 2} }},
		{"a node stops counting", true, func(round int) []int { return []int{0, 1}[min(round, 1):] }},
	} {
		t.Run(test.name, func(t *testing.T) {
			o := newMapOwners(t)
			for round := range rounds {
				from, nodes := round*batch, test.counts(round)
				for _, node := range nodes {
					o.update(node, fieldChanges(types.Add, from, from+batch)...)
				}
				_, fields := types.Read(o[2].read(), 1)
				if len(fields) != batch || string(fields[0].Value) != fmt.Sprint(len(nodes)) {
					t.Fatalf("round %d: %d fields, the first is %q", round, len(fields), fields[0])
				}
				if test.deletes {
					o.delete(2)
				} else {
					o.update(2, fieldChanges(types.Remove, from, from+batch)...)
				}
				if n := len(o[0].read().Versions); n > 8*batch {
					t.Fatalf("round %d: %d versions remain", round, n)
				}
			}
		})
	}
}

// What earlier starts have counted goes when a round has removed their clock entries.
func TestRemnantsOfEarlierStarts(t *testing.T) {
	long.Only(t)
	const batch = 600
	h := newHarness(t)
	for start := range 3 * id.ShortenClockEntries {
		h.update(types.Map, fieldChanges(types.Add, start*batch, (start+1)*batch)...)
		h.update(types.Map, fieldChanges(types.Remove, start*batch, (start+1)*batch)...)
		h.commit()
		set := h.read()
		if n := len(set.Versions); n > (id.ShortenClockEntries+2)*batch {
			t.Fatalf("start %d: %d versions remain", start, n)
		}
		if set.Clock.Len() > id.ShortenClockEntries {
			h.RemoveClockEntries(newKey("k"), set, &h.out)
			h.commit()
		}
		h.restart(uint64(start + 2))
	}
}

// An owner that has missed later states of a share and its removal does not show the share when its remnant is gone.
func TestTrimSendsTheWholeKey(t *testing.T) {
	const n = 1500
	o := newMapOwners(t)
	o.update(0, fieldChanges(types.Add, 0, n)...)
	o[:2].update(0, fieldChanges(types.Add, 0, n)...)
	o[:2].update(0, fieldChanges(types.Remove, 0, n)...)
	o.update(0, fieldChanges(types.Put, n, 2*n)...)
	if _, fields := types.Read(o[2].read(), 1); len(fields) != n || o[2].read().HasCounts() {
		t.Errorf("%d fields in %d versions, want %d without counts", len(fields), len(o[2].read().Versions), n)
	}
}

// B has counted a field to 100 and is cut off. A removes it, and thousands of other fields. B adds 1.
func trimmedWhileCounting(t *testing.T) string {
	const n = 3000
	o := newMapOwners(t)
	o.update(1, addTo("f", 100))
	o[:1].update(0, fieldChanges(types.Add, 0, n)...)
	o[:1].update(0, append(fieldChanges(types.Remove, 0, n), types.Change{Action: types.Remove, Field: []byte("f")})...)
	o[:1].update(0, fieldChanges(types.Put, n, 2*n)...)
	if left := len(o[0].read().Versions); left > n+1 {
		t.Fatalf("%d versions remain, so nothing was trimmed", left)
	}
	o.update(1, addTo("f", 1))
	return unlessOne(o[0], "f")
}

// A has counted a field to 100. It removes this one and thousands of others, adds new ones, and loses power before any of
// that is on its disk. B has it all. A adds 1.
func trimmedBeforeCrash(t *testing.T) string {
	const n = 3000
	o := newMapOwners(t)
	a, b := o[0], o[1]
	o.update(0, append(fieldChanges(types.Add, 0, n), addTo("f", 100))...)
	b.apply(a.update(types.Map, append(fieldChanges(types.Remove, 0, n), types.Change{Action: types.Remove, Field: []byte("f")})...))
	b.apply(a.update(types.Map, fieldChanges(types.Put, n, 2*n)...))
	a.restart(2)
	b.apply(a.update(types.Map, addTo("f", 1)))
	return unlessOne(b, "f")
}

// unlessOne returns what is wrong if a field of the map is not 1.
func unlessOne(h *harness, field string) string {
	if _, fields := types.ReadOnly(h.read(), 1, types.Map, [][]byte{[]byte(field)}); len(fields) != 1 || string(fields[0].Value) != "1" {
		return fmt.Sprintf("the map has %q, want %s=1", fields, field)
	}
	return ""
}
