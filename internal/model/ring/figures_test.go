package ring

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// maxOverMean returns the highest number of partitions that a member owns, divided by the
// mean of all members. Unlike maxOverShare it ignores the zones.
func maxOverMean(l *Layout) float64 {
	loads := make(map[id.Node]int)
	for p := range Partition(l.Partitions()) {
		for _, n := range l.Owners(p) {
			loads[n]++
		}
	}
	most := 0
	for _, n := range loads {
		most = max(most, n)
	}
	return float64(most*len(l.Members())) / float64(l.Partitions()*l.OwnerCount())
}

// movedShare returns the fraction of all assignments of next whose node did not own the
// partition in old. An assignment is one owner of one partition.
func movedShare(old, next *Layout) float64 {
	moved := 0
	for p := range Partition(next.Partitions()) {
		for _, n := range next.Owners(p) {
			if !old.Owns(n, p) {
				moved++
			}
		}
	}
	return float64(moved) / float64(next.Partitions()*next.OwnerCount())
}

// idealMovedShare returns the smallest possible fraction of assignments that move when a
// member joins a zone or leaves it. This is what the member owns: its zone has an equal
// part of all assignments, which the zone's members share. If only N or fewer members
// remain, each already owns everything, so nothing moves. This applies to the leave with
// S=3.
func idealMovedShare(l *Layout, fewer int, zone string, zones int) float64 {
	if fewer < l.Replicas() {
		return 0
	}
	inZone := 0
	for _, m := range l.Members() {
		if m.Zone == zone {
			inZone++
		}
	}
	return 1 / float64(max(1, zones)*inZone)
}

// TestBalanceAndMovement reports balance and movement for clusters of four sizes, and
// checks the limits of the project. With 30 members max/mean is at most 1.02. When a
// member joins or leaves, at most 1.05 times the ideal amount moves.
//
// If the zones have different numbers of members, max/mean cannot be near 1. Each zone
// has one owner of each partition, so the members of a smaller zone own more. But
// max/share, relative to the member's share, is still near 1.
func TestBalanceAndMovement(t *testing.T) {
	const partitions, replicas = 1024, 3
	var table strings.Builder
	fmt.Fprintf(&table, "Q=%d N=%d\n%4s %5s | %8s %9s %9s | %7s %7s %7s %9s | %7s %7s %7s %9s\n",
		partitions, replicas, "S", "zones", "max/mean", "max/share", "1st/share",
		"join", "ideal", "ratio", "max/share", "leave", "ideal", "ratio", "max/share")
	for _, zones := range []int{0, 3} {
		for _, size := range []int{3, 10, 30, 100} {
			members := newMembers(size, zones)
			l := mustForm(t, partitions, replicas, members)
			owned, first := maxOverShare(l)
			plain := maxOverMean(l)
			fmt.Fprintf(&table, "%4d %5d | %8.4f %9.4f %9.4f |", size, zones, plain, owned, first)
			if size == 30 && (plain > 1.02 || owned > 1.02) {
				t.Errorf("S=%d, %d zones: max/mean %.4f, max/share %.4f; want at most 1.02", size, zones, plain, owned)
			}

			newcomer := newMember(size, zones)
			joined := mustPlan(t, l, append(slices.Clone(members), newcomer), replicas)
			moved, ideal := movedShare(l, joined), idealMovedShare(joined, size, newcomer.Zone, zones)
			checkMovement(t, &table, fmt.Sprintf("S=%d, %d zones: join", size, zones), moved, ideal, joined)

			worst := l // the plan after a leave that moves the most compared with the ideal
			ideal, ratio := 0.0, -1.0
			for i := 0; i < size; i += max(1, size/10) {
				left := mustPlan(t, l, slices.Delete(slices.Clone(members), i, i+1), replicas)
				least := idealMovedShare(l, size-1, members[i].Zone, zones)
				if r := movementRatio(movedShare(l, left), least); r > ratio {
					worst, ideal, ratio = left, least, r
				}
			}
			checkMovement(t, &table, fmt.Sprintf("S=%d, %d zones: leave", size, zones), movedShare(l, worst), ideal, worst)
			table.WriteByte('\n')
		}
	}
	t.Log(strings.ReplaceAll(table.String(), "|\n", "\n"))
}

func checkMovement(t *testing.T, table *strings.Builder, what string, moved, ideal float64, next *Layout) {
	t.Helper()
	balance, _ := maxOverShare(next)
	movedRatio := movementRatio(moved, ideal)
	fmt.Fprintf(table, " %7.4f %7.4f %7.4f %9.4f |", moved, ideal, movedRatio, balance)
	if movedRatio > 1.05 {
		t.Errorf("%s moves %.4f of the assignments, %.3f times the ideal %.4f; want at most 1.05 times", what, moved, movedRatio, ideal)
	}
}

// movementRatio returns moved/ideal, or 1 if both are 0.
func movementRatio(moved, ideal float64) float64 {
	switch {
	case ideal > 0:
		return moved / ideal
	case moved > 0:
		return math.Inf(1)
	}
	return 1
}

// maxOverShare returns the highest load of a member, relative to its weighted share: by the
// partitions that it owns, and by those of which it is the first owner.
func maxOverShare(l *Layout) (owned, first float64) {
	firsts := make(map[id.Node]int)
	for p := range Partition(l.Partitions()) {
		firsts[l.Owners(p)[0]]++
	}
	for i, share := range referenceShares(l.Members(), l.Partitions(), l.OwnerCount()) {
		n := l.Members()[i].ID
		owned, first = max(owned, float64(l.Load(n))/share), max(first, float64(firsts[n]*l.OwnerCount())/share)
	}
	return owned, first
}

// TestGrowthMovesOnlyNewShares grows a cluster from one member. Each layout must be
// balanced. With more than N members, only the share of the new member may move.
func TestGrowthMovesOnlyNewShares(t *testing.T) {
	const partitions, replicas = 256, 3
	l := mustForm(t, partitions, replicas, newMembers(1, 0))
	for size := 2; size <= 12; size++ {
		next := mustPlan(t, l, newMembers(size, 0), replicas)
		checkLayout(t, next)
		gained := 0
		for _, m := range l.Moves(next) {
			gained += len(m.To)
		}
		share := float64(partitions*min(size, replicas)) / float64(size)
		if float64(gained) > math.Ceil(share) {
			t.Errorf("growth to %d members moves %d partitions; the share of the new member is %.1f", size, gained, share)
		}
		l = next
	}
}

func BenchmarkOwners(b *testing.B) {
	l := mustForm(b, 1024, 3, newMembers(30, 3))
	key := []byte("a key of a usual length")
	if n := testing.AllocsPerRun(100, func() { l.Owners(l.Partition(key)) }); n != 0 {
		b.Fatalf("a lookup allocates %v times", n)
	}
	b.ReportAllocs()
	for b.Loop() {
		l.Owners(l.Partition(key))
	}
}

func BenchmarkPlan(b *testing.B) {
	for _, c := range []struct{ size, partitions, zones int }{
		{30, 1024, 0},
		{30, 1024, 3},
		{100, 1024, 0},
		{100, 1024, 3},
		{1000, 16384, 3},
	} {
		members := newMembers(c.size+1, c.zones)
		l := mustForm(b, c.partitions, 3, members[:c.size])
		b.Run(fmt.Sprintf("S=%d/Q=%d/zones=%d/join", c.size, c.partitions, c.zones), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				mustPlan(b, l, members, 3)
			}
		})
		b.Run(fmt.Sprintf("S=%d/Q=%d/zones=%d/leave", c.size, c.partitions, c.zones), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				mustPlan(b, l, members[1:c.size], 3)
			}
		})
	}
}
