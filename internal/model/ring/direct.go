package ring

import (
	"slices"

	"github.com/cespare/xxhash/v2"
)

// assignDirectly gives partitions to members below their targets if a single replacement
// is enough. First it adds missing owners, then it replaces owners above their targets.
// The members take turns and get one partition each time. Each member searches the
// partitions in its own order. So its partitions are spread over the ring, and it shares
// them with many other members.
func (p *planner) assignDirectly() {
	orders := make([]*permutation, 0, len(p.members))
	for i, m := range p.members {
		if p.load[i] < p.target[i] {
			orders = append(orders, newPermutation(uint16(i), m, p.partitions))
		}
	}
	p.takeTurns(slices.Clone(orders), func() bool { return p.missingOwners == 0 }, p.takeMissing)
	for _, order := range orders {
		order.visited = 0
	}
	p.takeTurns(orders, func() bool { return p.excess == 0 }, p.takeExcess)
}

// takeTurns calls take for one member after the other. A member drops out when it has its
// target or has tried all partitions.
func (p *planner) takeTurns(active []*permutation, finished func() bool, take func(part int, m uint16) bool) {
	for len(active) > 0 && !finished() {
		active = slices.DeleteFunc(active, func(order *permutation) bool {
			if p.load[order.member] >= p.target[order.member] {
				return true
			}
			for order.visited < p.partitions {
				if take(order.next(), order.member) {
					return false
				}
			}
			return true
		})
	}
}

// takeMissing adds m to a partition with a missing owner, if the zones allow it.
func (p *planner) takeMissing(part int, m uint16) bool {
	if int(p.assigned[part]) == p.ownerCount || p.isOwner(part, m) || !p.canAdd(part, m) {
		return false
	}
	p.addOwner(part, m)
	return true
}

// takeExcess replaces the owner that is furthest above its target with m. If several are
// equally far, the choice depends on the partition, so that first owners do not lose more
// partitions than others.
func (p *planner) takeExcess(part int, m uint16) bool {
	if p.isOwner(part, m) {
		return false
	}
	best, highest := noMember, 0
	owners := p.currentOwners(part)
	for i := range owners {
		o := owners[(part+i)%len(owners)]
		if surplus := -p.deficit(o); surplus > highest && p.canReplace(part, m, o) {
			best, highest = o, surplus
		}
	}
	if best == noMember {
		return false
	}
	p.replaceOwner(part, m, best)
	p.excess--
	return true
}

// permutation visits each partition once, in an order that depends on the member's ID.
type permutation struct {
	member         uint16
	visited        int // number of partitions visited so far
	mask, shift    uint64
	factor, offset uint64
}

func newPermutation(i uint16, m Member, partitions int) *permutation {
	h := xxhash.Sum64String(string(m.ID))
	bits := uint64(0)
	for 1<<bits < partitions {
		bits++
	}
	return &permutation{
		member: i,
		mask:   uint64(partitions) - 1,
		shift:  max(1, bits/2),
		factor: h | 1,
		offset: h >> 32,
	}
}

// next returns the next partition. Each step of the computation is a bijection on the
// numbers below the number of partitions, which is a power of two.
func (p *permutation) next() int {
	x := uint64(p.visited)
	p.visited++
	x = (x*p.factor + p.offset) & p.mask
	x ^= x >> p.shift
	x = (x * (p.factor>>16 | 1)) & p.mask
	x ^= x >> p.shift
	return int(x)
}
