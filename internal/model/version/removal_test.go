package version

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// shortenedPair has two versions of a sibling set: one whose clock entries are removed, and one that is
// never shortened.
type shortenedPair struct{ shortened, whole Siblings }

func (p shortenedPair) merge(t *rapid.T, o shortenedPair) shortenedPair {
	shortened, err1 := Merge(p.shortened, o.shortened)
	whole, err2 := Merge(p.whole, o.whole)
	if err1 != nil || err2 != nil {
		t.Fatal(err1, err2)
	}
	return shortenedPair{shortened, whole}
}

// shorteningWorld has the sets of a key on three owners.
type shorteningWorld struct {
	owners   [3]shortenedPair
	messages []shortenedPair // may arrive at any time, and more than once
	contexts []contextPair
	starts   [3]uint64
	removed  [3]Clock // entries that an owner has removed and does not accept again
}

// contextPair has the context of a client with and without removal.
type contextPair struct{ shortened, whole Clock }

// hasEnded reports whether the start of an actor has ended, so that it mints no more dots.
func (w *shorteningWorld) hasEnded(a Actor) bool { return a.Epoch.Start != w.starts[a.Node[0]-'a'] }

// hasVersionOf reports whether any owner or message has a version of an actor.
func (w *shorteningWorld) hasVersionOf(a Actor) bool {
	has := func(p shortenedPair) bool { return p.whole.hasVersionOf(a) }
	return slices.ContainsFunc(w.owners[:], has) || slices.ContainsFunc(w.messages, has)
}

func (w *shorteningWorld) write(t *rapid.T, i int) {
	var c contextPair
	if len(w.contexts) > 0 {
		c = rapid.SampledFrom(w.contexts).Draw(t, "context")
	}
	a := Actor{Node: actor([]string{"a1", "b1", "c1"}[i]).Node, Epoch: Epoch{Start: w.starts[i], Seq: 1}}
	o := &w.owners[i]
	var dot, same Dot
	o.whole, dot = o.whole.Put(c.whole, a, Write{Data: []byte{1}})
	o.shortened, same = o.shortened.Put(c.shortened.Without(w.removed[i]), a, Write{Data: []byte{1}})
	if dot != same {
		t.Fatalf("the new dot is %v, but %v after removal", dot, same)
	}
	w.messages = append(w.messages, *o)
	w.contexts = append(w.contexts, contextPair{c.shortened.With(dot), c.whole.With(dot)}, contextPair{o.shortened.Clock, o.whole.Clock})
}

// removeEntries removes the entries of ended actors without versions, at one owner. If refuse is true, the
// owner does not accept them again.
func (w *shorteningWorld) removeEntries(i int, refuse bool) {
	o := &w.owners[i]
	entries := o.shortened.Replaced(func(a Actor) bool { return w.hasEnded(a) && !w.hasVersionOf(a) })
	o.shortened = o.shortened.Without(entries)
	if refuse {
		w.removed[i] = w.removed[i].Join(entries)
	}
}

// TestRemovalOfClockEntries checks that removal does not change the versions that an owner has. An owner may remove the
// entry of an actor that mints no more dots and has no versions on any node or in any message. It may
// do so at any time, whether or not other owners have the entry, send it again, or refuse it, and during
// writes of the key.
func TestRemovalOfClockEntries(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := shorteningWorld{starts: [3]uint64{1, 1, 1}}
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			i := rapid.IntRange(0, 2).Draw(t, "owner")
			switch rapid.IntRange(0, 5).Draw(t, "kind") {
			case 0, 1:
				w.write(t, i)
			case 2, 3:
				if len(w.messages) == 0 {
					break
				}
				n := rapid.IntRange(0, len(w.messages)-1).Draw(t, "message")
				m := w.messages[n]
				m.shortened = m.shortened.Without(w.removed[i])
				w.owners[i] = w.owners[i].merge(t, m)
				if rapid.Bool().Draw(t, "last copy") {
					w.messages = slices.Delete(w.messages, n, n+1)
				}
			case 4:
				w.starts[i]++
			case 5:
				w.removeEntries(i, rapid.Bool().Draw(t, "refuse"))
			}
			for i, o := range w.owners {
				if err := o.shortened.Validate(); err != nil {
					t.Fatal(err)
				}
				if !slices.EqualFunc(o.shortened.Versions, o.whole.Versions, func(a, b Version) bool { return a.Dot == b.Dot }) {
					t.Fatalf("owner %d has %v, want the versions of %v", i, o.shortened, o.whole)
				}
			}
		}
	})
}

// TestWithout checks that Without keeps the entries of actors that have a version.
func TestWithout(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		set, removed := genSiblings(t), genClock(t)
		got := set.Without(removed)
		if err := got.Validate(); err != nil {
			t.Fatal(err)
		}
		left, all := dotsOf(got.Clock), dotsOf(set.Clock)
		for d := range all {
			if !left[d] && (!removed.Covers(d) || set.hasVersionOf(d.Actor)) {
				t.Fatalf("%v without %v is %v: %v is missing", set.Clock, removed, got.Clock, d)
			}
		}
		if !all.covers(left) {
			t.Fatalf("%v without %v is %v, which covers more", set.Clock, removed, got.Clock)
		}
		if again := set.Without(set.Replaced(func(Actor) bool { return true })); !again.Equal(set.WithoutUnused()) {
			t.Fatalf("%v without its unused entries is %v", set, again)
		}
	})
}
