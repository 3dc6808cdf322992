package ring

import "slices"

// maxOrderRounds limits the passes over all partitions in orderOwners. Each pass improves
// the order, and three are usually enough.
const maxOrderRounds = 8

// orderOwners orders the owners of each partition and returns them as the ownerIndexes of
// a layout. Owners that stay keep their order, and new owners replace the ones that left.
// Then some new owners change places with the first owner that stayed, so that each
// member is the first owner of its share of partitions. This moves no data.
func (p *planner) orderOwners() []uint16 {
	index := make([]uint16, len(p.owners))
	firstKept := make([]uint16, p.partitions) // by partition: the first owner that stayed, or noMember
	var changed []int
	for part := range p.partitions {
		owners := index[part*p.ownerCount : (part+1)*p.ownerCount]
		var isNew bool
		firstKept[part], isNew = p.arrangeOwners(part, owners)
		if isNew {
			changed = append(changed, part)
		}
	}
	firstCount := make([]int, len(p.members))
	for part := range p.partitions {
		firstCount[index[part*p.ownerCount]]++
	}
	for range maxOrderRounds {
		moved := false
		for _, part := range changed {
			owners := index[part*p.ownerCount : (part+1)*p.ownerCount]
			moved = p.balanceFirstOwner(owners, part, firstKept[part], firstCount) || moved
		}
		if !moved {
			break
		}
	}
	return index
}

// arrangeOwners writes the owners of a partition to owners. Those that stay keep their
// order, and new ones fill the gaps. It returns the first owner that stayed, and whether
// there is a new one.
func (p *planner) arrangeOwners(part int, owners []uint16) (firstKept uint16, isNew bool) {
	firstKept = noMember
	old, current := p.oldOwners(part), p.currentOwners(part)
	added := make([]uint16, 0, MaxReplicas)
	for _, m := range current {
		if !slices.Contains(old, m) {
			added = append(added, m)
		}
	}
	isNew = len(added) > 0
	slices.Sort(added)
	at := 0
	for _, m := range old {
		switch {
		case m != noMember && slices.Contains(current, m):
			owners[at] = m
			if firstKept == noMember {
				firstKept = m
			}
		case len(added) > 0:
			owners[at] = added[0]
			added = added[1:]
		default:
			continue
		}
		at++
	}
	copy(owners[at:], added)
	return firstKept, isNew
}

// balanceFirstOwner changes the first owner of a partition if this improves the balance.
// firstCount has the number of partitions in which each member is the first owner. Only
// the first owner that stayed and new owners may become the first one.
func (p *planner) balanceFirstOwner(owners []uint16, part int, firstKept uint16, firstCount []int) bool {
	current := owners[0]
	best := current
	for _, m := range owners[1:] {
		if m != firstKept && slices.Contains(p.oldOwners(part), m) {
			continue // the owners that stayed must keep their order
		}
		if p.firstOwnerDeficit(m, firstCount) > p.firstOwnerDeficit(best, firstCount) {
			best = m
		}
	}
	// Change the first owner only if the deficits differ by more than one partition, which
	// is ownerCount here.
	if p.firstOwnerDeficit(best, firstCount)-p.firstOwnerDeficit(current, firstCount) <= p.ownerCount {
		return false
	}
	firstCount[current]--
	firstCount[best]++
	at := slices.Index(owners, best)
	copy(owners[1:at+1], owners[:at])
	owners[0] = best
	return true
}

// firstOwnerDeficit returns how many more partitions a member should have as their first
// owner, times ownerCount.
func (p *planner) firstOwnerDeficit(m uint16, firstCount []int) int {
	return p.target[m] - firstCount[m]*p.ownerCount
}
