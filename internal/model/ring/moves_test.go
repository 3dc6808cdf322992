package ring

import "testing"

// The number of partitions never changes in a cluster, so a comparison of layouts with
// different numbers is a bug in the caller.
func TestMovesRequiresEqualPartitions(t *testing.T) {
	a, b := mustForm(t, 4, 1, newMembers(1, 0)), mustForm(t, 8, 1, newMembers(1, 0))
	defer func() {
		if recover() == nil {
			t.Error("no panic")
		}
	}()
	a.Moves(b)
}
