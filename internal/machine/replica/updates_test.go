package replica

import (
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

func (h *harness) change(typ types.Type, changes ...types.Change) core.LocalResult {
	h.ids++
	w := core.LocalWrite{Key: newKey("k"), Overwrite: true, Write: version.Write{ID: version.WriteID{h.ids}}, Wall: int64(h.ids), Update: &types.Update{Type: typ, Changes: changes}}
	return h.Write(w, &h.out)
}

func members(from, to int) (changes []types.Change) {
	for i := from; i < to; i++ {
		changes = append(changes, types.Change{Action: types.Put, Field: fmt.Append(nil, "member-", i)})
	}
	return changes
}

// A full set refuses another member, but not a removal.
func TestLimitOfMembers(t *testing.T) {
	h := newHarness(t)
	if r := h.change(types.Set, members(0, types.MaxFields)...); r.Code != contract.CodeOK {
		t.Fatal(r.Code)
	}
	if r := h.change(types.Set, members(types.MaxFields, types.MaxFields+1)...); r.Code != contract.CodeSetTooLarge {
		t.Errorf("%s above the limit of members", r.Code)
	}
	if r := h.change(types.Set, types.Change{Action: types.Remove, Field: []byte("member-1")}); r.Code != contract.CodeOK || r.Number != 1 {
		t.Errorf("%s, %d removed at the limit", r.Code, r.Number)
	}
}

// A repeated update finds its version, and counts once.
func TestRepeatedUpdate(t *testing.T) {
	h := newHarness(t)
	for _, want := range []int64{5, 5} {
		if r := h.change(types.Value, types.Change{Action: types.Add, Number: 5}); r.Code != contract.CodeOK || r.Number != want {
			t.Errorf("%+v, want %d", r, want)
		}
		h.ids--
	}
	h = newHarness(t)
	for range 2 {
		if r := h.change(types.Map, types.Change{Action: types.Put, Field: []byte("a")}, types.Change{Action: types.Put, Field: []byte("b")}); r.Number != 2 {
			t.Errorf("%+v, want 2", r)
		}
		h.ids--
	}
}

// An update without an effect writes nothing, and is durable when the state that it has found is.
func TestUpdateWithoutEffect(t *testing.T) {
	h := newHarness(t)
	first := h.change(types.Set, members(0, 1)...)
	written := len(h.out.Writes)
	r := h.change(types.Set, types.Change{Action: types.Remove, Field: []byte("none")})
	if r.Code != contract.CodeOK || r.Number != 0 || r.Batch != first.Batch || len(h.out.Writes) != written || !r.Set.Equal(first.Set) {
		t.Errorf("%+v after %+v, %d writes", r, first, len(h.out.Writes)-written)
	}
}

// An update of a large set may have no effect because of a change that other owners have and this node had missed. All
// owners must get this change, because the update is acknowledged.
func TestWithoutEffectByOthers(t *testing.T) {
	other, h := newHarness(t), newHarness(t)
	other.change(types.Set, members(0, 1000)...)
	h.Apply(newKey("k"), other.read(), &h.out)
	removal := types.Change{Action: types.Remove, Field: []byte("member-1")}
	other.change(types.Set, removal)
	w := core.LocalWrite{
		Key: newKey("k"), Overwrite: true, Known: other.read(), Wall: 3,
		Write: version.Write{ID: version.WriteID{3}}, Update: &types.Update{Type: types.Set, Changes: []types.Change{removal}},
	}
	if r := h.Write(w, &h.out); r.Code != contract.CodeOK || r.Number != 0 || !r.Set.Equal(other.read()) {
		t.Errorf("%s, %d removed, %d bytes to send, want %d", r.Code, r.Number, r.Set.Size(), other.read().Size())
	}
}
