package version

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestWithoutUnused checks that only the actors of versions remain in the clock, with all their
// entries.
func TestWithoutUnused(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		set := genSiblings(t)
		shortened := set.WithoutUnused()
		if err := shortened.Validate(); err != nil {
			t.Fatal(err)
		}
		present := map[Actor]bool{}
		for _, v := range set.Versions {
			present[v.Dot.Actor] = true
		}
		actors := map[Actor]bool{}
		for _, list := range [][]Dot{set.Clock.Vector(), set.Clock.Dots()} {
			for _, d := range list {
				actors[d.Actor] = true
			}
		}
		if got, want := set.Unused(), len(actors)-len(present); got != want {
			t.Fatalf("%d actors of %v are unused, want %d", got, set.Clock, want)
		}
		want := without(set.Clock, func(a Actor) bool { return !present[a] })
		if !shortened.Clock.Equal(want) || len(shortened.Versions) != len(set.Versions) || shortened.Unused() != 0 {
			t.Fatalf("%v is shortened to %v, want %v", set.Clock, shortened.Clock, want)
		}
		if merged, err := Merge(set, shortened); err != nil || !merged.Equal(set) {
			t.Fatalf("merging with the old set gives %v, %v, want the old set", merged.Clock, err)
		}
	})
}

func TestShape(t *testing.T) {
	set, _ := Siblings{}.Put(Clock{}, actor("a1"), Write{Data: []byte("v"), Expires: 1})
	if a, b := set.Shape(), dropped(set, 1).Shape(); len(a.Versions[0].Data) > 0 || !a.Equal(b) || !a.Clock.Equal(set.Clock) {
		t.Errorf("the shape of %v is %v, and %v without data", set, a, b)
	}
}

func TestWithoutUnusedIsolatedDots(t *testing.T) {
	a, b := Actor{Node: "a", Epoch: Epoch{Start: 1, Seq: 1}}, Actor{Node: "b", Epoch: Epoch{Start: 1, Seq: 1}}
	ctx := DotClock(Dot{Actor: a, Counter: 7})
	set, dot := Siblings{}.Put(ctx, b, Write{Data: []byte("v")})
	if got := set.WithoutUnused().Clock; !got.Equal(DotClock(dot)) || set.Unused() != 1 {
		t.Errorf("%v is shortened to %v", set.Clock, got)
	}
}

// without returns the clock without the actors for which remove returns true.
func without(c Clock, remove func(Actor) bool) Clock {
	kept := func(list []Dot) []Dot {
		return slices.DeleteFunc(slices.Clone(list), func(d Dot) bool { return remove(d.Actor) })
	}
	out, err := NewClock(kept(c.Vector()), kept(c.Dots()))
	if err != nil {
		panic(err)
	}
	return out
}
