package replica

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// TestReplacedWritesAreKeptForTwoGenerations checks both ends of a generation: its size and its age.
func TestReplacedWritesAreKeptForTwoGenerations(t *testing.T) {
	r, key := new(Replica), newKey("k")
	dot := version.Dot{Actor: version.Actor{Node: "a", Epoch: version.Epoch{Start: 1, Seq: 1}}, Counter: 1}
	clock := version.DotClock(dot)
	write := func(n int) (w version.WriteID) {
		binary.BigEndian.PutUint64(w[:], uint64(n))
		return w
	}
	expect := func(when string, want map[int]bool) {
		t.Helper()
		for n, want := range want {
			if got := r.FindReplaced(key, write(n), clock) != nil; got != want {
				t.Errorf("%s: write %d was replaced: %v; want %v", when, n, got, want)
			}
		}
	}
	const last = 2*maxReplaced + 1
	for n := 1; n <= last; n++ {
		r.noteReplaced(key.Data(), []version.Version{{Dot: dot, WriteID: write(n)}}, nil, new(core.Out))
	}
	expect("after two full generations", map[int]bool{maxReplaced: false, maxReplaced + 1: true, last: true, last + 1: false})
	if r.FindReplaced(newKey("other"), write(last), clock) != nil {
		t.Error("the write counts for another key")
	}
	r.ForgetReplaced(core.Now{}, new(core.Out))
	r.ForgetReplaced(core.Now{Mono: id.MaxMessageAge - 1}, new(core.Out))
	expect("after one turn", map[int]bool{last - 1: false, last: true})
	r.ForgetReplaced(core.Now{Mono: id.MaxMessageAge}, new(core.Out))
	expect("after two turns", map[int]bool{last: false})
}

// TestDotOfReplacedWrite checks that the clock of the key completes the 16 bytes that are kept.
func TestDotOfReplacedWrite(t *testing.T) {
	dot := func(node id.Node, seq, counter uint64) version.Dot {
		return version.Dot{Actor: version.Actor{Node: node, Epoch: version.Epoch{Start: 1, Seq: seq}}, Counter: counter}
	}
	others := []version.Dot{dot("a", 2, 9), dot("b", 1, 9)}
	for name, c := range map[string]struct {
		replaced     version.Dot
		vector, dots []version.Dot
		covered      bool
	}{
		"latest":          {dot("b", 2, 5), []version.Dot{dot("b", 2, 5)}, nil, true},
		"earlier":         {dot("b", 2, 5), []version.Dot{dot("b", 2, 8)}, nil, true},
		"isolated":        {dot("b", 2, 5), nil, []version.Dot{dot("b", 2, 5), dot("b", 2, 7)}, true},
		"above 32 bits":   {dot("b", 2, 3<<32+5), []version.Dot{dot("b", 2, 3<<32+8)}, nil, true},
		"across 32 bits":  {dot("b", 2, 3<<32-1), []version.Dot{dot("b", 2, 3<<32+1)}, nil, true},
		"pruned":          {dot("b", 2, 5), nil, nil, false},
		"only older ones": {dot("b", 2, 5), []version.Dot{dot("b", 2, 4)}, nil, false},
	} {
		clock, err := version.NewClock(slices.Concat(others, c.vector), c.dots)
		if err != nil {
			t.Fatal(err)
		}
		r, key, write := new(Replica), newKey("k"), version.WriteID{1}
		r.noteReplaced(key.Data(), []version.Version{{Dot: c.replaced, WriteID: write}}, nil, new(core.Out))
		got := r.FindReplaced(key, write, clock)
		if (got != nil) != c.covered || c.covered && !got.Equal(version.DotClock(c.replaced)) {
			t.Errorf("%s: the dots are %v; %v was replaced", name, got, c.replaced)
		}
	}
}

// TestRepeatOfReplacedWrite checks that the context covers the write, and that of a put or delete nothing that came later.
func TestRepeatOfReplacedWrite(t *testing.T) {
	members := []types.Change{{Action: types.Put, Field: []byte("a")}, {Action: types.Put, Field: []byte("b")}}
	for name, w := range map[string]core.LocalWrite{
		"put":       {},
		"delete":    {Write: version.Write{Tombstone: true}},
		"overwrite": {Overwrite: true},
		"change":    {Update: &types.Update{Type: types.Set, Changes: members}},
	} {
		h := newHarness(t)
		w.Key, w.Write.ID, w.Earlier = newKey("k"), version.WriteID{9}, core.EarlierPossible
		first := h.Write(w, &h.out)
		later := h.put("k", "later", first.Context)
		want := first.Context
		if w.Update != nil {
			want = later.Context
		}
		if again := h.Write(w, &h.out); !again.Context.Equal(want) || !h.read().Equal(later.Set) {
			t.Errorf("%s: the context is %v; want %v. The key has %v", name, again.Context, want, h.read())
		}
	}
}

// An owner in a new layout may stand in for those of the old one. The other nodes then vote for its hint, so the hint must
// have the write, whatever its replica has replaced.
func TestRepeatIntoAHintThatLacksTheWrite(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	h.fallbackPut("k", "earlier", "a")
	w := core.LocalWrite{Key: newKey("k"), Write: version.Write{ID: version.WriteID{9}}, Earlier: core.EarlierPossible}
	h.put("k", "later", h.Write(w, &h.out).Context)
	w.For = []id.Node{"a"}
	if again := h.Write(w, &h.out); again.Context.IsEmpty() || !again.Set.Clock.Dominates(again.Context) {
		t.Errorf("the write is acknowledged with the context %v, and the others get %v", again.Context, again.Set.Clock)
	}
}
