package version

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// prunedPair has two versions of a sibling set: one whose clock entries are pruned, and one that is
// never pruned.
type prunedPair struct{ pruned, whole Siblings }

func (p prunedPair) merge(t *rapid.T, o prunedPair) prunedPair {
	pruned, err1 := Merge(p.pruned, o.pruned)
	whole, err2 := Merge(p.whole, o.whole)
	if err1 != nil || err2 != nil {
		t.Fatal(err1, err2)
	}
	return prunedPair{pruned, whole}
}

// pruneWorld has the sets of a key on three owners.
type pruneWorld struct {
	owners   [3]prunedPair
	messages []prunedPair // may arrive at any time, and more than once
	contexts []contextPair
	starts   [3]uint64
	removed  [3]Clock // entries that an owner has pruned and does not accept again
}

// contextPair has the context of a client with and without pruning.
type contextPair struct{ pruned, whole Clock }

// hasEnded reports whether the start of an actor has ended, so that it mints no more dots.
func (w *pruneWorld) hasEnded(a Actor) bool { return a.Epoch.Start != w.starts[a.Node[0]-'a'] }

// hasVersionOf reports whether any owner or message has a version of an actor.
func (w *pruneWorld) hasVersionOf(a Actor) bool {
	has := func(p prunedPair) bool { return p.whole.hasVersionOf(a) }
	return slices.ContainsFunc(w.owners[:], has) || slices.ContainsFunc(w.messages, has)
}

func (w *pruneWorld) write(t *rapid.T, i int) {
	var c contextPair
	if len(w.contexts) > 0 {
		c = rapid.SampledFrom(w.contexts).Draw(t, "context")
	}
	a := Actor{Node: actor([]string{"a1", "b1", "c1"}[i]).Node, Epoch: Epoch{Start: w.starts[i], Seq: 1}}
	o := &w.owners[i]
	var dot, same Dot
	o.whole, dot = o.whole.Put(c.whole, a, Write{Data: []byte{1}})
	o.pruned, same = o.pruned.Put(c.pruned.Without(w.removed[i]), a, Write{Data: []byte{1}})
	if dot != same {
		t.Fatalf("the new dot is %v, but %v after pruning", dot, same)
	}
	w.messages = append(w.messages, *o)
	w.contexts = append(w.contexts, contextPair{c.pruned.With(dot), c.whole.With(dot)}, contextPair{o.pruned.Clock, o.whole.Clock})
}

// prune removes the entries of ended actors without versions, at one owner. If refuse is true, the
// owner does not accept them again.
func (w *pruneWorld) prune(i int, refuse bool) {
	o := &w.owners[i]
	entries := o.pruned.Replaced(func(a Actor) bool { return w.hasEnded(a) && !w.hasVersionOf(a) })
	o.pruned = o.pruned.Without(entries)
	if refuse {
		w.removed[i] = w.removed[i].Join(entries)
	}
}

// TestPruning checks that pruning does not change the versions that an owner has. An owner may prune the
// entry of an actor that mints no more dots and has no versions on any node or in any message. It may
// do so at any time, whether or not other owners have the entry, send it again, or refuse it, and during
// writes of the key.
func TestPruning(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := pruneWorld{starts: [3]uint64{1, 1, 1}}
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
				m.pruned = m.pruned.Without(w.removed[i])
				w.owners[i] = w.owners[i].merge(t, m)
				if rapid.Bool().Draw(t, "last copy") {
					w.messages = slices.Delete(w.messages, n, n+1)
				}
			case 4:
				w.starts[i]++
			case 5:
				w.prune(i, rapid.Bool().Draw(t, "refuse"))
			}
			for i, o := range w.owners {
				if err := o.pruned.Validate(); err != nil {
					t.Fatal(err)
				}
				if !slices.EqualFunc(o.pruned.Versions, o.whole.Versions, func(a, b Version) bool { return a.Dot == b.Dot }) {
					t.Fatalf("owner %d has %v, want the versions of %v", i, o.pruned, o.whole)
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
