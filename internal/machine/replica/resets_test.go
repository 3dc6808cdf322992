package replica

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func resetScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "reset-after-increment", Bug: "ignore-read-counts", Run: resetAfterIncrement},
		{Name: "reset-at-stale-owner", Bug: "ignore-read-counts", Run: resetAtStaleOwner},
		{Name: "reset-of-large-map", Bug: "reset-outgrown", Run: resetOfLargeMap},
		{Name: "reset-of-removed-fields", Bug: "reset-outgrown", Run: resetOfRemovedFields},
		{Name: "reset-after-absorption", Bug: "reset-absorbed", Run: resetAfterAbsorption},
	}
}

func TestResetScenarios(t *testing.T) { coretest.RunScenarios(t, resetScenarios()) }

func fieldIncrement(field string, n int64) types.Change {
	return types.Change{Action: types.Add, Field: []byte(field), Number: n}
}

// reset puts a value with the context of a read that has found a set. Without a value it deletes.
func (h *harness) reset(found version.Siblings, value string) core.LocalResult {
	return h.Write(core.LocalWrite{
		Key: newKey("k"), Context: found.Clock, Counts: types.CountsOf(found, false, types.MaxContextCounts), Wall: 1,
		Write: version.Write{ID: version.WriteID{0, 1}, Tombstone: value == "", Data: []byte(value)},
	}, &h.out)
}

// shows returns "" if the key has these fields, and otherwise describes it.
func (h *harness) shows(want string) string {
	_, fields := types.Read(h.read(), 1)
	if got := fmt.Sprintf("%s", fields); got != want {
		return fmt.Sprintf("the key has %s, want %s. ", got, want)
	}
	return ""
}

// A client reads 100. The node that has counted them adds 1, also after a restart, and then gets the reset.
func resetAfterIncrement(t *testing.T) (bad string) {
	for _, c := range []struct {
		typ              types.Type
		field, put, want string
	}{
		{types.Value, "", "", "[{ 1}]"},
		{types.Value, "", "5", "[{ 6}]"},
		{types.Map, "n", "", "[{n 1}]"},
	} {
		for _, restarts := range []bool{false, true} {
			h := newHarness(t)
			if c.typ == types.Map {
				h.update(c.typ, fieldIncrement("other", 7))
			}
			found := h.update(c.typ, fieldIncrement(c.field, 100))
			if restarts {
				h.commit()
				h.restart(2)
			}
			h.update(c.typ, fieldIncrement(c.field, 1))
			h.reset(found, c.put)
			bad += h.shows(c.want)
		}
	}
	return bad
}

// B has missed what the client has read at A, and executes the delete. A adds 1 meanwhile.
func resetAtStaleOwner(t *testing.T) string {
	a, b := newHarness(t), newHarness(t)
	b.restart(2)
	found := a.update(types.Map, fieldIncrement("n", 100))
	b.reset(found, "")
	b.apply(a.update(types.Map, fieldIncrement("n", 1)))
	return b.shows("[{n 1}]")
}

// A map has more counted fields than a context can describe.
func resetOfLargeMap(t *testing.T) string {
	h := newHarness(t)
	var found version.Siblings
	for i := range 200 {
		found = h.update(types.Map, fieldIncrement(fmt.Sprint("field-", i), 100))
	}
	again := h.update(types.Map, fieldIncrement("field-199", 1))
	if code := h.reset(found, "").Code; code != contract.CodeRefused {
		return fmt.Sprintf("the delete answers %v, and %s", code, h.shows("[{field-199 1}]"))
	}
	h.update(types.Map, fieldIncrement("field-0", 1)) // the context has this one
	h.update(types.Map, fieldIncrement("new", 1))
	h.reset(again, "")
	return h.shows("[{field-0 1} {new 1}]")
}

// A has deleted a map whose counted fields do not fit into a context. B has missed that, adds 1, and gets a delete with the context of a
// read at A.
func resetOfRemovedFields(t *testing.T) string {
	a, b := newHarness(t), newNamedHarness(t, "b")
	name := strings.Repeat("n", types.MaxContextCounts)
	counted := b.update(types.Map, fieldIncrement(name, 100))
	a.apply(counted)
	a.Write(core.LocalWrite{Key: newKey("k"), Overwrite: true, Wall: 1, Write: version.Write{Tombstone: true}}, &a.out)
	b.update(types.Map, fieldIncrement(name, 1))
	if code := b.reset(a.read(), "").Code; code != contract.CodeRefused {
		b.apply(a.read())
		return fmt.Sprintf("the delete answers %v, and %s", code, b.shows("[{"+name+" 1}]"))
	}
	return ""
}

// A client reads 100. The node restarts, counts 1, and removes its first actor. Its next increment makes the 100 a part of the new share,
// and may come before the reset or concurrently with it.
func resetAfterAbsorption(t *testing.T) string {
	for _, absorbsFirst := range []bool{false, true} {
		h := newHarness(t)
		found := h.countField(100)
		h.restart(2)
		h.countField(1)
		if h.Drop(newKey("k"), found.Clock, &h.out) != 1 {
			t.Fatal("the first actor is not removed")
		}
		if absorbsFirst {
			h.countField(1)
		}
		if code := h.reset(found, "").Code; code != contract.CodeRefused {
			return fmt.Sprintf("the delete answers %v, and %s", code, h.shows("[{f 2}]"))
		}
		again := h.read()
		h.countField(5)
		h.reset(again, "")
		if bad := h.shows("[{f 5}]"); bad != "" {
			return "after another read, " + bad
		}
	}
	return ""
}
