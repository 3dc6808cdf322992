package ring

import (
	"cmp"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// Layout is an immutable assignment of partitions to owners. Create one with Form, Plan
// or DecodeLayout.
type Layout struct {
	name       Name
	parent     Name
	bits       uint8    // log2(Q)
	replicas   int      // configured N
	quorums    Quorums  // zero: each node uses its own configuration
	ownerCount int      // owners of each partition: min(N, number of members)
	members    []Member // sorted by ID

	// ownerIndexes has the owners of partition p at [p*ownerCount, (p+1)*ownerCount), as
	// indexes into members. owners has their IDs, so that a lookup allocates no memory.
	ownerIndexes []uint16
	owners       []id.Node

	// owningMembers is the number of members that own a partition. Preference uses it to
	// stop early.
	owningMembers int

	// fallbackLimit is the number of fallbacks of each partition, or AllFallbacks. With a limit, fallbackIndexes has
	// equally many for each partition, as indexes into members.
	fallbackLimit   int
	fallbackIndexes []uint16
}

// newLayout creates a layout from valid parts. It keeps the slices.
func newLayout(number uint64, parent Name, bits uint8, replicas int, quorums Quorums, fallbacks int, members []Member, index []uint16) *Layout {
	l := &Layout{
		name:         Name{Number: number},
		parent:       parent,
		bits:         bits,
		replicas:     replicas,
		quorums:      quorums,
		ownerCount:   min(replicas, len(members)),
		members:      members,
		ownerIndexes: index,
		owners:       make([]id.Node, len(index)),
	}
	owns := make([]bool, len(members))
	for i, m := range index {
		l.owners[i] = members[m].ID
		if !owns[m] {
			owns[m] = true
			l.owningMembers++
		}
	}
	l.fallbackLimit = fallbacks
	l.fallbackIndexes = l.chooseFallbacks()
	l.name.Digest = xxhash.Sum64(l.appendBody(nil))
	return l
}

// Name returns the layout's name.
func (l *Layout) Name() Name { return l.name }

// Parent returns the name of the layout from which this one was planned. It is zero for
// the first layout.
func (l *Layout) Parent() Name { return l.parent }

// Partitions returns Q, a power of two. It never changes in a cluster.
func (l *Layout) Partitions() int { return 1 << l.bits }

// Replicas returns the configured N. A partition has fewer owners if the cluster has
// fewer members. See OwnerCount.
func (l *Layout) Replicas() int { return l.replicas }

// Quorums returns the R and W of requests that do not choose their own.
func (l *Layout) Quorums() Quorums { return l.quorums }

// ReadQuorum returns R, at most the number of owners. configured applies if the layout has
// no quorums.
func (l *Layout) ReadQuorum(configured int) int {
	return min(cmp.Or(l.quorums.R, configured), l.ownerCount)
}

// WriteQuorum returns W in the same way.
func (l *Layout) WriteQuorum(configured int) int {
	return min(cmp.Or(l.quorums.W, configured), l.ownerCount)
}

// Overlap returns N−W+1: of so many owners, at least one has stored a write that W owners have acknowledged.
func (l *Layout) Overlap(configuredW int) int { return l.ownerCount - l.WriteQuorum(configuredW) + 1 }

// HasFallbacks reports whether partitions have members that are not their owners.
func (l *Layout) HasFallbacks() bool { return len(l.members) > l.ownerCount }

// WithQuorums returns the same layout with other quorums. Both must be from 1 to N, or zero.
func (l *Layout) WithQuorums(q Quorums) (*Layout, error) {
	if err := q.check(l.replicas); err != nil {
		return nil, err
	}
	return newLayout(l.name.Number, l.parent, l.bits, l.replicas, q, l.fallbackLimit, l.members, l.ownerIndexes), nil
}

// OwnerCount returns the number of owners of each partition: N, or the number of members
// if it is smaller.
func (l *Layout) OwnerCount() int { return l.ownerCount }

// Members returns the members, sorted by ID. Do not modify the slice.
func (l *Layout) Members() []Member { return l.members }

// Has reports whether n is a member of the layout.
func (l *Layout) Has(n id.Node) bool {
	_, ok := l.find(n)
	return ok
}

// Member returns the member n.
func (l *Layout) Member(n id.Node) (Member, bool) {
	i, ok := l.find(n)
	if !ok {
		return Member{}, false
	}
	return l.members[i], true
}

func (l *Layout) find(n id.Node) (int, bool) {
	return slices.BinarySearchFunc(l.members, n, func(m Member, n id.Node) int { return cmp.Compare(m.ID, n) })
}

// Owners returns the owners of a partition in order, or nil if the partition does not
// exist. Do not modify the slice.
func (l *Layout) Owners(p Partition) []id.Node {
	if !l.valid(p) {
		return nil
	}
	from, to := int(p)*l.ownerCount, (int(p)+1)*l.ownerCount
	return l.owners[from:to:to]
}

// Owns reports whether n owns a partition.
func (l *Layout) Owns(n id.Node, p Partition) bool {
	return slices.Contains(l.Owners(p), n)
}

// Load returns the number of partitions that n owns.
func (l *Layout) Load(n id.Node) int {
	m, ok := l.find(n)
	if !ok {
		return 0
	}
	load := 0
	for _, o := range l.ownerIndexes {
		if int(o) == m {
			load++
		}
	}
	return load
}
