package ring

import (
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// Move is a partition whose owners differ between two layouts.
type Move struct {
	Partition Partition
	From      []id.Node // owners that lose the partition, in the order of the old layout
	To        []id.Node // owners that gain the partition, in the order of the new layout
}

// Moves returns the partitions that have different owners in l and next, sorted by
// number. It ignores the order of the owners. It panics if the layouts have different
// numbers of partitions, because this number never changes in a cluster.
func (l *Layout) Moves(next *Layout) []Move {
	if l.bits != next.bits {
		panic(fmt.Sprintf("ring: layouts %s and %s have %d and %d partitions", l.name, next.name, l.Partitions(), next.Partitions()))
	}
	var moves []Move
	for p := range Partition(l.Partitions()) {
		from := difference(l.Owners(p), next.Owners(p))
		to := difference(next.Owners(p), l.Owners(p))
		if len(from) > 0 || len(to) > 0 {
			moves = append(moves, Move{Partition: p, From: from, To: to})
		}
	}
	return moves
}

// difference returns the nodes of a that are not in b.
func difference(a, b []id.Node) []id.Node {
	var rest []id.Node
	for _, n := range a {
		if !slices.Contains(b, n) {
			rest = append(rest, n)
		}
	}
	return rest
}

// Uneven returns the number of partitions whose owners could be spread more evenly over
// the zones.
func (l *Layout) Uneven() (n int) {
	s := newSpread(l.members, l.ownerCount)
	count := make([]int, len(s.size))
	for p := range l.Partitions() {
		clear(count)
		for _, m := range l.ownerIndexes[p*l.ownerCount : (p+1)*l.ownerCount] {
			count[s.zone[m]]++
		}
		for zone, owners := range count {
			if owners < s.base[zone] || owners > s.maxOwners(zone) {
				n++
				break
			}
		}
	}
	return n
}
