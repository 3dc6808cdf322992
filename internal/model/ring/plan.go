package ring

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// errPlan means that the planner found no valid layout, although one always exists. This
// is a bug in this package.
var errPlan = errors.New("the planner found no valid layout")

// Form returns the first layout of a cluster, with number 1. The number of partitions
// must be a power of two, and can never change.
func Form(partitions, replicas int, members []Member) (*Layout, error) {
	bits, err := checkPartitions(partitions)
	if err != nil {
		return nil, err
	}
	empty := &Layout{bits: bits}
	return empty.next(1, Name{}, members, replicas)
}

// Plan returns the next layout after l, with the given members and number of replicas.
// Its number must be higher than that of l. The result depends only on l and the
// arguments, not on the order of the members. If the members and replicas are those of l,
// no owner changes. The quorums stay, but are at most the number of replicas. The limit of fallbacks stays too.
func (l *Layout) Plan(number uint64, members []Member, replicas int) (*Layout, error) {
	if number <= l.name.Number {
		return nil, fmt.Errorf("%w: the number is %d; it must be above %d", ErrInvalid, number, l.name.Number)
	}
	return l.next(number, l.name, members, replicas)
}

func (l *Layout) next(number uint64, parent Name, members []Member, replicas int) (*Layout, error) {
	if err := checkReplicas(replicas); err != nil {
		return nil, err
	}
	sorted, err := sortMembers(members)
	if err != nil {
		return nil, err
	}
	p := newPlanner(l, sorted, replicas)
	if err := p.solve(); err != nil {
		return nil, fmt.Errorf("plan layout %d after %s with %d members, N=%d: %w",
			number, parent, len(members), replicas, err)
	}
	return newLayout(number, parent, l.bits, replicas, l.quorums.limit(replicas), l.fallbackLimit, sorted, p.orderOwners()), nil
}

// Replace returns the next layout after l, in which a new member owns what the member old
// has owned. No other partition moves, whatever the zones and weights are.
func (l *Layout) Replace(number uint64, old id.Node, replacement Member) (*Layout, error) {
	at, ok := l.find(old)
	switch {
	case number <= l.name.Number:
		return nil, fmt.Errorf("%w: the number is %d; it must be above %d", ErrInvalid, number, l.name.Number)
	case !ok:
		return nil, fmt.Errorf("%w: %s is not a member", ErrInvalid, old)
	}
	members := slices.Clone(l.members)
	members[at] = replacement
	sorted, err := sortMembers(members)
	if err != nil {
		return nil, err
	}
	newIndex := make([]uint16, len(members))
	for i, m := range sorted {
		newIndex[slices.Index(members, m)] = uint16(i)
	}
	owners := make([]uint16, len(l.ownerIndexes))
	for i, m := range l.ownerIndexes {
		owners[i] = newIndex[m]
	}
	return newLayout(number, l.name, l.bits, l.replicas, l.quorums, l.fallbackLimit, sorted, owners), nil
}

// planner computes the owners of a new layout from those of the old one.
//
// Each member has a target number of partitions, each partition must have ownerCount
// owners, and the zones limit which nodes may own a partition together. The planner
// starts with the old owners that are still members. Then it repeats one step: it finds a
// member below its target, and the cheapest chain of replacements. For example, v
// replaces y in one partition, and y replaces z in another one. A chain ends at a
// partition with a missing owner, or at a member above its target. Its cost is the number
// of partitions that it adds to those that move. Nearly all chains have a single
// replacement. direct.go finds these, and chain.go finds the others.
//
// This is weighted matroid intersection. The sets of owners that the zones allow are the
// independent sets of a matroid, and so are the sets of loads. Therefore the cheapest
// chains, and of these the shortest, keep the owners correctly spread over the zones, and
// the fewest partitions move. A solution always exists, because the targets are rounded
// from exact shares that have one.
type planner struct {
	partitions int
	ownerCount int // owners of a partition
	members    []Member
	spread     spread
	quota            // target number of partitions of each member
	load       []int // by member: number of partitions that it owns now

	// old has the owners of each partition in the old layout, oldWidth for each, as
	// indexes into members. noMember stands for an owner that has left.
	old           []uint16
	oldOwnerCount int

	// owners has the current owners of partition p from p*ownerCount on, as indexes into
	// members. assigned[p] is their number.
	owners   []uint16
	assigned []uint8

	// extra[p] is the number of owners of p above the base numbers of their zones.
	extra []uint8

	missingOwners int // total number of owners that partitions still lack
	excess        int // total number of partitions that members own above their targets

	// potential is the minimum cost to reach each member in a search, and endPotential
	// the minimum cost of a chain. They only grow.
	potential    []int
	endPotential int
}

// noMember stands for no member. It is never a valid index, because a layout has at most
// id.MaxMembers members.
const noMember = ^uint16(0)

func newPlanner(l *Layout, members []Member, replicas int) *planner {
	ownerCount := min(replicas, len(members))
	p := &planner{
		partitions:    l.Partitions(),
		ownerCount:    ownerCount,
		members:       members,
		spread:        newSpread(members, ownerCount),
		load:          make([]int, len(members)),
		old:           make([]uint16, len(l.ownerIndexes)),
		oldOwnerCount: l.ownerCount,
		owners:        make([]uint16, l.Partitions()*ownerCount),
		assigned:      make([]uint8, l.Partitions()),
		extra:         make([]uint8, l.Partitions()),
		missingOwners: l.Partitions() * ownerCount,
		potential:     make([]int, len(members)),
	}
	newIndex := make([]uint16, len(l.members))
	next := &Layout{members: members}
	for i, m := range l.members {
		newIndex[i] = noMember
		if now, ok := next.find(m.ID); ok {
			newIndex[i] = uint16(now)
		}
	}
	owned := make([]int, len(members))
	for i, m := range l.ownerIndexes {
		p.old[i] = newIndex[m]
		if p.old[i] != noMember {
			owned[p.old[i]]++
		}
	}
	p.quota = newQuota(&p.spread, members, p.partitions, owned)
	return p
}

// solve assigns the owners, so that each member has its target and each partition has all
// owners.
func (p *planner) solve() error {
	p.keepOldOwners()
	for i, load := range p.load {
		p.excess += max(0, load-p.target[i])
	}
	p.applyFreeChains()
	p.assignDirectly()
	p.applyChains()
	if p.missingOwners != 0 || p.excess != 0 {
		return fmt.Errorf("%w: %d owners are missing, and members have %d partitions too many", errPlan, p.missingOwners, p.excess)
	}
	return nil
}

// keepOldOwners keeps the old owners of each partition if the new rules allow it. If they
// do not allow all of them, because N or the zones have changed, it prefers the members
// that are furthest below their targets.
func (p *planner) keepOldOwners() {
	incomplete := make([]int, 0, p.partitions)
	for part := range p.partitions {
		if !p.keepAllOldOwners(part) {
			incomplete = append(incomplete, part)
		}
	}
	candidates := make([]uint16, 0, p.oldOwnerCount)
	for _, part := range incomplete {
		candidates = append(candidates[:0], p.oldOwners(part)...)
		slices.SortStableFunc(candidates, func(a, b uint16) int { return p.deficit(b) - p.deficit(a) })
		for _, m := range candidates {
			if m != noMember && p.canAdd(part, m) {
				p.addOwner(part, m)
			}
		}
	}
}

// keepAllOldOwners keeps all old owners of a partition that are still members. If this is
// not allowed, it keeps none and returns false.
func (p *planner) keepAllOldOwners(part int) bool {
	for _, m := range p.oldOwners(part) {
		if m == noMember {
			continue
		}
		if !p.canAdd(part, m) {
			for _, kept := range p.currentOwners(part) {
				p.load[kept]--
			}
			p.missingOwners += int(p.assigned[part])
			p.assigned[part], p.extra[part] = 0, 0
			return false
		}
		p.addOwner(part, m)
	}
	return true
}

// deficit returns how many partitions a member needs to reach its target. It returns 0
// for noMember.
func (p *planner) deficit(m uint16) int {
	if m == noMember {
		return 0
	}
	return p.target[m] - p.load[m]
}

func (p *planner) oldOwners(part int) []uint16 {
	return p.old[part*p.oldOwnerCount : (part+1)*p.oldOwnerCount]
}

func (p *planner) currentOwners(part int) []uint16 {
	return p.owners[part*p.ownerCount : part*p.ownerCount+int(p.assigned[part])]
}

func (p *planner) isOwner(part int, m uint16) bool {
	return slices.Contains(p.currentOwners(part), m)
}

// countInZone returns the number of a partition's owners in a zone.
func (p *planner) countInZone(part int, zone uint16) int {
	n := 0
	for _, m := range p.currentOwners(part) {
		if p.spread.zone[m] == zone {
			n++
		}
	}
	return n
}

// canAdd reports whether m may become an additional owner of the partition. m must not
// own it yet.
func (p *planner) canAdd(part int, m uint16) bool {
	if int(p.assigned[part]) == p.ownerCount {
		return false
	}
	zone := p.spread.zone[m]
	return p.spread.allows(zone, p.countInZone(part, zone), int(p.extra[part]))
}

// canReplace reports whether in may replace the owner out of the partition. in must not
// own it yet.
func (p *planner) canReplace(part int, in, out uint16) bool {
	newZone, oldZone := p.spread.zone[in], p.spread.zone[out]
	if newZone == oldZone {
		return true
	}
	extra := int(p.extra[part])
	if p.countInZone(part, oldZone) > p.spread.base[oldZone] {
		extra--
	}
	return p.spread.allows(newZone, p.countInZone(part, newZone), extra)
}

// addOwner makes m an owner of the partition. canAdd must be true.
func (p *planner) addOwner(part int, m uint16) {
	zone := p.spread.zone[m]
	if p.countInZone(part, zone) >= p.spread.base[zone] {
		p.extra[part]++
	}
	p.owners[part*p.ownerCount+int(p.assigned[part])] = m
	p.assigned[part]++
	p.load[m]++
	p.missingOwners--
}

// replaceOwner replaces the owner out with in. While a chain is applied, the owners of a
// partition may for a moment violate the rules for zones.
func (p *planner) replaceOwner(part int, in, out uint16) {
	owners := p.currentOwners(part)
	owners[slices.Index(owners, out)] = in
	p.load[in]++
	p.load[out]--
	p.updateExtra(part)
}

// updateExtra recomputes extra for a partition.
func (p *planner) updateExtra(part int) {
	extra := 0
	owners := p.currentOwners(part)
	for i, m := range owners {
		zone, before := p.spread.zone[m], 0
		for _, o := range owners[:i] {
			if p.spread.zone[o] == zone {
				before++
			}
		}
		if before >= p.spread.base[zone] {
			extra++
		}
	}
	p.extra[part] = uint8(extra)
}
