package ring

import "github.com/dynamo-kv/dynamo/internal/model/id"

// Preference calls yield for each node of a partition's preference list until yield
// returns false. The list begins with the owners in order. Then follow the owners of the
// next partitions, each node once. Members without partitions come last, sorted by ID. So
// every member is in every list, unless the layout limits fallbacks: then only the
// partition's own fallbacks follow the owners. It does not allocate memory.
func (l *Layout) Preference(p Partition, yield func(id.Node) bool) {
	if !l.valid(p) {
		return
	}
	if l.LimitsFallbacks() {
		l.holders(p, yield)
		return
	}
	var seen memberSet
	found := 0
	at := int(p) * l.ownerCount
	for range len(l.ownerIndexes) {
		m := l.ownerIndexes[at]
		if seen.add(m) {
			if !yield(l.members[m].ID) {
				return
			}
			if found++; found == l.owningMembers {
				break
			}
		}
		if at++; at == len(l.ownerIndexes) {
			at = 0
		}
	}
	if found == len(l.members) {
		return
	}
	for i, m := range l.members {
		if seen.add(uint16(i)) && !yield(m.ID) {
			return
		}
	}
}

// AppendPreference appends the first nodes of a partition's preference list to dst, at
// most limit. A negative limit means all.
func (l *Layout) AppendPreference(dst []id.Node, p Partition, limit int) []id.Node {
	if limit == 0 {
		return dst
	}
	l.Preference(p, func(n id.Node) bool {
		dst = append(dst, n)
		limit--
		return limit != 0
	})
	return dst
}

// memberSet is a set of indexes into the members of a layout. Its fixed size avoids an
// allocation.
type memberSet [id.MaxMembers / 64]uint64

// add adds m and reports whether it is new in the set.
func (s *memberSet) add(m uint16) bool {
	word, bit := m/64, uint64(1)<<(m%64)
	if s[word]&bit != 0 {
		return false
	}
	s[word] |= bit
	return true
}
