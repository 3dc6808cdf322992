package ring

import (
	"cmp"
	"math/bits"
	"slices"
)

// spread describes how the owners of a partition are spread over the zones: as evenly as
// the sizes of the zones allow. Each partition has at least base owners in each zone. In
// exactly extraZones of the larger zones it has one more. Together these are ownerCount
// owners.
type spread struct {
	zone       []uint16 // by member: number of its zone
	size       []int    // by zone: number of members
	base       []int    // by zone: minimum number of owners of each partition
	extraZones int
	ownerCount int
}

func newSpread(members []Member, ownerCount int) spread {
	s := spread{zone: make([]uint16, len(members)), ownerCount: ownerCount}
	numbers := make(map[string]uint16)
	for i, m := range members {
		z, ok := numbers[m.Zone]
		if !ok {
			z = uint16(len(s.size))
			numbers[m.Zone] = z
			s.size = append(s.size, 0)
		}
		s.zone[i] = z
		s.size[z]++
	}
	s.base = make([]int, len(s.size))
	for s.extraZones = ownerCount; s.extraZones > 0; {
		larger := 0
		for z, size := range s.size {
			if size > s.base[z] {
				larger++
			}
		}
		if larger == 0 || larger > s.extraZones {
			break
		}
		for z, size := range s.size {
			if size > s.base[z] {
				s.base[z]++
			}
		}
		s.extraZones -= larger
	}
	return s
}

// maxOwners returns how many owners a partition may have in a zone.
func (s *spread) maxOwners(zone int) int {
	if s.extraZones > 0 && s.size[zone] > s.base[zone] {
		return s.base[zone] + 1
	}
	return s.base[zone]
}

// allows reports whether a partition may have one more owner in a zone. It has count
// owners there now, and extra is the number of its owners above the base numbers of all
// zones.
func (s *spread) allows(zone uint16, count, extra int) bool {
	if count < s.base[zone] {
		return true
	}
	return extra < s.extraZones && count < s.maxOwners(int(zone))
}

// share is the exact number of partitions that a member should own: whole +
// remainder/divisor, with remainder < divisor. Members of one zone have equal divisors,
// except those that own all partitions.
type share struct {
	whole              int
	remainder, divisor uint64
}

// compareRemainders compares the fractional parts of two shares.
func compareRemainders(a, b share) int {
	ah, al := bits.Mul64(a.remainder, b.divisor)
	bh, bl := bits.Mul64(b.remainder, a.divisor)
	return cmp.Or(cmp.Compare(ah, bh), cmp.Compare(al, bl))
}

// shares divides the partitions among the members in proportion to their weights. Each
// partition counts once for each of its owners. There are two limits: no member can own
// more than all partitions, and each zone must have as many as the spread allows. Zones
// at a limit divide this number among their own members.
//
// It first ignores the limits of the zones. Then it repeatedly takes the side, lower or
// upper limits, that is violated by more in total, and fixes the zones that violate it.
// These zones stay at their limit, because the shares of the remaining zones can only
// move towards it.
//
// No product below reaches 2^63, with at most 2^10 members, 2^16 partitions, 2^4 replicas
// and weights below 2^32.
func (s *spread) shares(members []Member, partitions int) []share {
	result := make([]share, len(members))
	fixed := make([]bool, len(s.size))
	remaining := partitions * s.ownerCount
	for {
		free := s.membersInZones(func(zone int) bool { return !fixed[zone] })
		weight := divide(result, members, free, remaining, partitions)
		low, high := s.violations(result, weight, fixed, partitions)
		if low == 0 && high == 0 {
			return result
		}
		for zone := range s.size {
			if fixed[zone] {
				continue
			}
			limit, exceeded := s.limit(result, weight, zone, partitions, high >= low)
			if !exceeded {
				continue
			}
			fixed[zone] = true
			remaining -= limit
			divide(result, members, s.membersInZones(func(z int) bool { return z == zone }), limit, partitions)
		}
	}
}

// membersInZones returns the indexes of the members in the zones for which want returns
// true.
func (s *spread) membersInZones(want func(zone int) bool) []int {
	var found []int
	for i, z := range s.zone {
		if want(int(z)) {
			found = append(found, i)
		}
	}
	return found
}

// violations returns by how much the zones that are not fixed violate their lower and
// their upper limits in total, in units of 1/weight.
func (s *spread) violations(shares []share, weight uint64, fixed []bool, partitions int) (low, high int64) {
	for zone := range s.size {
		if !fixed[zone] {
			low += max(0, -s.excess(shares, weight, zone, partitions*s.base[zone]))
			high += max(0, s.excess(shares, weight, zone, partitions*s.maxOwners(zone)))
		}
	}
	return low, high
}

// limit returns a zone's upper or lower limit, and whether the zone violates it.
func (s *spread) limit(shares []share, weight uint64, zone, partitions int, upper bool) (int, bool) {
	if upper {
		limit := partitions * s.maxOwners(zone)
		return limit, s.excess(shares, weight, zone, limit) > 0
	}
	limit := partitions * s.base[zone]
	return limit, s.excess(shares, weight, zone, limit) < 0
}

// excess returns by how much the shares of a zone are above a limit, in units of
// 1/weight.
func (s *spread) excess(shares []share, weight uint64, zone, limit int) int64 {
	whole, remainder := -limit, uint64(0)
	for i, z := range s.zone {
		if int(z) == zone {
			whole += shares[i].whole
			remainder += shares[i].remainder // 0 for a member that owns all partitions, otherwise the divisor is weight
		}
	}
	return int64(whole)*int64(weight) + int64(remainder)
}

// divide divides a number of assignments among a group of members in proportion to their
// weights. Each member gets at most limit. It returns the total weight of the members
// below the limit, or 1 if there are none.
func divide(shares []share, members []Member, group []int, assignments, limit int) uint64 {
	for {
		var weight uint64
		for _, i := range group {
			weight += uint64(members[i].Weight)
		}
		uncapped := make([]int, 0, len(group))
		remaining := assignments
		for _, i := range group {
			if uint64(assignments)*uint64(members[i].Weight) >= uint64(limit)*weight {
				shares[i] = share{whole: limit, divisor: 1}
				remaining -= limit
			} else {
				uncapped = append(uncapped, i)
			}
		}
		if len(uncapped) == len(group) || len(uncapped) == 0 {
			for _, i := range uncapped {
				part := uint64(assignments) * uint64(members[i].Weight)
				shares[i] = share{whole: int(part / weight), remainder: part % weight, divisor: weight}
			}
			return max(weight, 1)
		}
		group, assignments = uncapped, remaining
	}
}

// quota has the target number of partitions of each member: its share, rounded down or
// up. The targets add up to the exact total, and those of each zone to a number that the
// spread allows.
type quota struct {
	target       []int    // by member
	whole        []int    // by member: its share without the fraction
	hasRemainder []bool   // by member: the share has a fraction, so that it may be rounded up
	zone         []uint16 // by member
	roundedUp    []int    // by zone: number of members whose share is rounded up
	minRoundedUp []int    // by zone: minimum of roundedUp
	maxRoundedUp []int    // by zone: maximum of roundedUp
}

// newQuota rounds the shares. It rounds up first for members that already own this many
// partitions, then for those with the largest fractions, then by ID.
func newQuota(s *spread, members []Member, partitions int, owned []int) quota {
	shares := s.shares(members, partitions)
	q := quota{
		target:       make([]int, len(members)),
		whole:        make([]int, len(members)),
		hasRemainder: make([]bool, len(members)),
		zone:         s.zone,
		roundedUp:    make([]int, len(s.size)),
	}
	remaining := partitions * s.ownerCount
	var candidates []int
	for i, sh := range shares {
		q.whole[i], q.target[i], q.hasRemainder[i] = sh.whole, sh.whole, sh.remainder > 0
		remaining -= sh.whole
		if sh.remainder > 0 {
			candidates = append(candidates, i)
		}
	}
	q.setLimits(s, partitions)
	gainsOne := func(i int) int { return min(1, max(0, shares[i].whole+1-owned[i])) }
	slices.SortStableFunc(candidates, func(a, b int) int {
		return cmp.Or(cmp.Compare(gainsOne(a), gainsOne(b)), compareRemainders(shares[b], shares[a]))
	})
	for _, limit := range [][]int{q.minRoundedUp, q.maxRoundedUp} {
		for _, i := range candidates {
			if z := q.zone[i]; remaining > 0 && q.roundedUp[z] < limit[z] && !q.isRoundedUp(i) {
				q.target[i]++
				q.roundedUp[z]++
				remaining--
			}
		}
	}
	return q
}

// setLimits computes minRoundedUp and maxRoundedUp.
func (q *quota) setLimits(s *spread, partitions int) {
	q.minRoundedUp, q.maxRoundedUp = make([]int, len(s.size)), make([]int, len(s.size))
	for z := range s.size {
		q.minRoundedUp[z], q.maxRoundedUp[z] = partitions*s.base[z], partitions*s.maxOwners(z)
	}
	for i, z := range q.zone {
		q.minRoundedUp[z] -= q.whole[i]
		q.maxRoundedUp[z] -= q.whole[i]
	}
}

func (q *quota) isRoundedUp(i int) bool { return q.target[i] > q.whole[i] }

// canMoveRounding reports whether one member's share may be rounded down and another
// one's rounded up instead.
func (q *quota) canMoveRounding(from, to uint16) bool {
	if !q.isRoundedUp(int(from)) || !q.hasRemainder[to] || q.isRoundedUp(int(to)) {
		return false
	}
	fromZone, toZone := q.zone[from], q.zone[to]
	return fromZone == toZone || q.roundedUp[fromZone] > q.minRoundedUp[fromZone] && q.roundedUp[toZone] < q.maxRoundedUp[toZone]
}

// moveRounding rounds one member's share down and another one's up.
func (q *quota) moveRounding(from, to uint16) {
	q.target[from]--
	q.roundedUp[q.zone[from]]--
	q.target[to]++
	q.roundedUp[q.zone[to]]++
}
