package ring

import "slices"

// replacement is one step of a chain: in becomes an owner of the partition and replaces
// out. If out is noMember, in becomes an additional owner. If part is roundingOnly, no
// owner changes. Instead in's share is rounded down and out's share is rounded up, so
// that out needs one more partition in place of in.
type replacement struct {
	part    int
	in, out uint16
}

// roundingOnly is the partition of a replacement that only changes the rounding of two
// shares.
const roundingOnly = -1

// applyChains applies chains of replacements until each member has its target and each
// partition has all owners. It uses the cheapest chains, and of these the shortest.
func (p *planner) applyChains() {
	for p.missingOwners > 0 || p.excess > 0 {
		s := newSearch(p, nil)
		if !s.findChain() {
			return
		}
		s.raisePotentials(s.bestEnd.cost)
		p.apply(s.foundChain())
		s.applySimilarChains()
	}
}

// applyFreeChains applies the chains that cost nothing. In these, members only get back
// partitions that they owned in the old layout, or the rounding changes. After this step
// every chain costs at least 1.
func (p *planner) applyFreeChains() {
	oldPartitions := make([][]int, len(p.members))
	for i, m := range p.old {
		if m != noMember {
			oldPartitions[m] = append(oldPartitions[m], i/p.oldOwnerCount)
		}
	}
	for p.missingOwners > 0 || p.excess > 0 {
		s := newSearch(p, oldPartitions)
		if !s.findChain() {
			s.raisePotentials(1)
			return
		}
		p.apply(s.foundChain())
		s.applySimilarChains()
	}
}

// apply makes the replacements of a chain, which begins with its last one.
func (p *planner) apply(chain []replacement) {
	if chain[0].out != noMember {
		p.excess--
	}
	for _, r := range chain {
		switch {
		case r.part == roundingOnly:
			p.moveRounding(r.in, r.out)
		case r.out != noMember:
			p.replaceOwner(r.part, r.in, r.out)
		default:
			p.owners[r.part*p.ownerCount+int(p.assigned[r.part])] = r.in
			p.assigned[r.part]++
			p.load[r.in]++
			p.missingOwners--
			p.updateExtra(r.part)
		}
	}
}

// search finds the cheapest chain that starts at a member below its target. It uses
// Dijkstra's algorithm with the members as nodes. Each replacement is an edge from the
// member that gains a partition to the one that loses it. Its cost is the change in the
// number of partitions that move, which may be -1. The potentials make all costs
// non-negative.
type search struct {
	*planner
	oldPartitions   [][]int       // by member: the only partitions to consider; nil: all partitions
	distance        []distance    // by member
	previous        []replacement // by member: the last replacement of the shortest path to it
	done            []bool        // by member: its distance is final
	bestEnd         distance      // distance to the best end of a chain so far
	lastReplacement replacement   // last replacement of that chain
}

// distance is the cost of a path with the potentials applied, and its number of
// replacements. Of equally cheap paths only the shortest ones leave the owners of each
// partition correctly spread over the zones.
type distance struct{ cost, length int }

func (d distance) less(o distance) bool {
	return d.cost < o.cost || d.cost == o.cost && d.length < o.length
}

// unreachable is the cost of a member that no path has reached.
const unreachable = 1 << 30

func newSearch(p *planner, oldPartitions [][]int) *search {
	s := &search{
		planner:       p,
		oldPartitions: oldPartitions,
		distance:      make([]distance, len(p.members)),
		previous:      make([]replacement, len(p.members)),
		done:          make([]bool, len(p.members)),
		bestEnd:       distance{cost: unreachable},
	}
	for i := range s.distance {
		s.distance[i] = distance{cost: unreachable}
		if p.load[i] < p.target[i] {
			s.distance[i] = distance{}
			s.previous[i] = replacement{in: noMember}
		}
	}
	return s
}

// findChain searches for the cheapest chain and reports whether there is one.
func (s *search) findChain() bool {
	for {
		next := noMember
		for i, d := range s.distance {
			if !s.done[i] && d.less(s.bestEnd) && (next == noMember || d.less(s.distance[next])) {
				next = uint16(i)
			}
		}
		if next == noMember {
			return s.bestEnd.cost < unreachable
		}
		s.done[next] = true
		s.expand(next)
	}
}

// expand follows all replacements from a member. The best possible one costs nothing and
// adds only its length. This limit allows the search to stop early.
func (s *search) expand(in uint16) {
	best := distance{s.distance[in].cost, s.distance[in].length + 1}
	if !best.less(s.bestEnd) {
		return
	}
	for out := range s.distance {
		if !s.done[out] && s.canMoveRounding(in, uint16(out)) {
			s.relax(best.length, s.potential[in], replacement{roundingOnly, in, uint16(out)})
		}
	}
	if s.oldPartitions != nil {
		for _, part := range s.oldPartitions[in] {
			s.tryPartition(part, in, best)
		}
		return
	}
	improvable := 0 // members whose distance may still become smaller
	for out := range s.distance {
		if s.canImprove(uint16(out), best) {
			improvable++
		}
	}
	for part := range s.partitions {
		if !best.less(s.bestEnd) || improvable == 0 && s.missingOwners == 0 {
			return
		}
		if s.hasImprovement(part, best) {
			improvable -= s.tryPartition(part, in, best)
		}
	}
}

// canImprove reports whether a path with the distance best would improve a member's
// distance.
func (s *search) canImprove(m uint16, best distance) bool {
	return !s.done[m] && best.less(s.distance[m])
}

// hasImprovement reports whether a partition has a missing owner, or an owner whose
// distance may become smaller. Most partitions have neither, and this check is faster
// than tryPartition.
func (s *search) hasImprovement(part int, best distance) bool {
	if int(s.assigned[part]) < s.ownerCount {
		return true
	}
	for _, out := range s.currentOwners(part) {
		if s.canImprove(out, best) {
			return true
		}
	}
	return false
}

// tryPartition follows all replacements by which a member gains this partition. It
// returns the number of members that got the distance best.
func (s *search) tryPartition(part int, in uint16, best distance) int {
	if s.isOwner(part, in) {
		return 0
	}
	cost := s.potential[in] + s.moveCost(part, in)
	if s.canAdd(part, in) {
		s.updateEnd(distance{best.cost + max(0, cost-s.endPotential), best.length}, replacement{part, in, noMember})
		return 0
	}
	count := 0
	for _, out := range s.currentOwners(part) {
		if !s.canImprove(out, best) || !s.canReplace(part, in, out) {
			continue
		}
		s.relax(best.length, cost-s.moveCost(part, out), replacement{part, in, out})
		if !best.less(s.distance[out]) {
			count++
		}
	}
	return count
}

// relax updates the distance of the member that loses a partition, if the path through
// this replacement is better. cost is the cost of the replacement without the potential
// of that member.
func (s *search) relax(length, cost int, via replacement) {
	to := distance{s.distance[via.in].cost + max(0, cost-s.potential[via.out]), length}
	if !to.less(s.distance[via.out]) || !to.less(s.bestEnd) {
		return
	}
	s.distance[via.out] = to
	s.previous[via.out] = via
	if s.load[via.out] > s.target[via.out] {
		to.cost += max(0, s.potential[via.out]-s.endPotential)
		s.updateEnd(to, via)
	}
}

// updateEnd records a chain if it is better than the best one so far.
func (s *search) updateEnd(to distance, last replacement) {
	if to.less(s.bestEnd) {
		s.bestEnd, s.lastReplacement = to, last
	}
}

// moveCost returns how many partitions move if m becomes an owner of the partition: 0 if
// m was an owner in the old layout, otherwise 1.
func (p *planner) moveCost(part int, m uint16) int {
	if slices.Contains(p.oldOwners(part), m) {
		return 0
	}
	return 1
}

// raisePotentials adds the distances of the search to the potentials, each at most limit.
// The limit is the cost of the chain that was found, or a lower bound of any chain's
// cost.
func (s *search) raisePotentials(limit int) {
	if limit == 0 {
		return
	}
	for i, d := range s.distance {
		s.potential[i] += min(d.cost, limit)
	}
	s.endPotential += limit
}

// foundChain returns the replacements of the best chain, beginning with the last one.
func (s *search) foundChain() []replacement {
	chain := []replacement{s.lastReplacement}
	for step := s.previous[s.lastReplacement.in]; step.in != noMember; step = s.previous[step.in] {
		chain = append(chain, step)
	}
	return chain
}

// applySimilarChains applies more chains with the same cost and length as the one that
// was found. It follows only replacements that cost nothing with the potentials applied,
// and visits members in the order of their distances. These chains are still the shortest
// ones, because applying a shortest chain never creates a shorter one.
func (s *search) applySimilarChains() {
	d := depthFirst{search: s, cursor: make([]int, len(s.members))}
	for i := range s.members {
		for s.load[i] < s.target[i] {
			chain := d.findFrom(uint16(i), 0)
			if chain == nil {
				break
			}
			s.apply(chain)
		}
	}
}

// depthFirst searches for such chains in depth-first order.
type depthFirst struct {
	*search

	// cursor has, by member, the first option that may still lead to the end of a chain.
	// An option is a member whose share can be rounded up, or a partition to gain.
	cursor []int
}

// findFrom returns the replacements of a chain from a member at this depth, beginning
// with the last one, or nil.
func (d *depthFirst) findFrom(in uint16, depth int) []replacement {
	options := len(d.members) + d.partitions
	if d.oldPartitions != nil {
		options = len(d.members) + len(d.oldPartitions[in])
	}
	for ; d.cursor[in] < options; d.cursor[in]++ {
		if chain := d.tryOption(in, d.cursor[in], depth+1); chain != nil {
			return chain
		}
	}
	return nil
}

// tryOption returns a chain that begins with one option, or nil. The replacement of the
// option is at this depth.
func (d *depthFirst) tryOption(in uint16, option, depth int) []replacement {
	if option < len(d.members) {
		if out := uint16(option); d.canMoveRounding(in, out) {
			return d.follow(replacement{roundingOnly, in, out}, d.potential[in], depth)
		}
		return nil
	}
	part := option - len(d.members)
	if d.oldPartitions != nil {
		part = d.oldPartitions[in][part]
	}
	if d.isOwner(part, in) {
		return nil
	}
	cost := d.potential[in] + d.moveCost(part, in)
	if d.canAdd(part, in) {
		if depth == d.bestEnd.length && cost == d.endPotential {
			return []replacement{{part, in, noMember}}
		}
		return nil
	}
	for _, out := range d.currentOwners(part) {
		if !d.canReplace(part, in, out) {
			continue
		}
		if chain := d.follow(replacement{part, in, out}, cost-d.moveCost(part, out), depth); chain != nil {
			return chain
		}
	}
	return nil
}

// follow returns a chain that begins with one replacement, or nil. cost is the cost of
// the replacement without the potential of the member that loses a partition.
func (d *depthFirst) follow(next replacement, cost, depth int) []replacement {
	if cost != d.potential[next.out] {
		return nil
	}
	if depth == d.bestEnd.length {
		if d.load[next.out] > d.target[next.out] && cost == d.endPotential {
			return []replacement{next}
		}
		return nil
	}
	if d.distance[next.out].length != depth {
		return nil
	}
	chain := d.findFrom(next.out, depth)
	if chain == nil {
		return nil
	}
	return append(chain, next)
}
