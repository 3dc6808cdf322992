package ring

import (
	"bytes"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestPlansAreBalancedAndSpread checks the layouts of clusters with random changes. The
// owners are distinct and spread over the zones as evenly as possible. Each member's load
// differs from its share by less than one. Owners that stay keep their order.
func TestPlansAreBalancedAndSpread(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawCluster(t)
		partitions := 1 << rapid.IntRange(0, 7).Draw(t, "bits")
		l := formFor(t, partitions, c)
		checkLayout(t, l)
		for range rapid.IntRange(1, 4).Draw(t, "changes") {
			c.change(t)
			next := planFor(t, l, c)
			checkLayout(t, next)
			checkStep(t, l, next)
			l = next
		}
	})
}

// TestPlanWithSameMembersMovesNothing plans again with the same members in another order.
func TestPlanWithSameMembersMovesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawCluster(t)
		l := formFor(t, 1<<rapid.IntRange(0, 7).Draw(t, "bits"), c)
		for range rapid.IntRange(0, 3).Draw(t, "changes") {
			c.change(t)
			l = planFor(t, l, c)
		}
		c.members = rapid.Permutation(c.members).Draw(t, "order")
		next := planFor(t, l, c)
		if moves := l.Moves(next); len(moves) > 0 {
			t.Fatalf("%d partitions move, first %+v", len(moves), moves[0])
		}
		for p := range Partition(l.Partitions()) {
			if !slices.Equal(l.Owners(p), next.Owners(p)) {
				t.Fatalf("partition %d goes from %v to %v", p, l.Owners(p), next.Owners(p))
			}
		}
	})
}

// TestPlansAreDeterministic plans on two nodes. One uses the layouts that it has planned.
// The other one decodes them, and has the members in another order.
func TestPlansAreDeterministic(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawCluster(t)
		a := formFor(t, 1<<rapid.IntRange(0, 7).Draw(t, "bits"), c)
		for range rapid.IntRange(1, 4).Draw(t, "changes") {
			b, err := DecodeLayout(a.AppendBinary(nil))
			if err != nil {
				t.Fatal(err)
			}
			c.change(t)
			a = planFor(t, a, c)
			c.members = rapid.Permutation(c.members).Draw(t, "order")
			b = planFor(t, b, c)
			if a.Name() != b.Name() || !bytes.Equal(a.AppendBinary(nil), b.AppendBinary(nil)) {
				t.Fatalf("the plans %s and %s differ, with the same input", a.Name(), b.Name())
			}
		}
	})
}
