package kinds

import (
	"encoding/binary"
	"errors"
	"iter"
	"math"
	"slices"
)

// StoredMembers searches and changes a sorted set in its stored form. Its methods walk over the members, and decode only those
// that they return. It is immutable, and the zero StoredMembers is empty.
type StoredMembers struct {
	members []byte // the stored form without its first byte
	length  int    // the number of members
}

// longName is the length from which that of a name needs more than one byte. Reading the others directly halves the time of a search.
const longName = 0x80

// errCutOff is the error for a stored form whose last member is incomplete.
var errCutOff = errors.New("a member of the sorted set is cut off")

// OpenMembers returns the StoredMembers for a stored form, whose memory it shares. Unlike DecodeMembers, it does not check the
// order of the members.
func OpenMembers(data []byte) (StoredMembers, error) {
	if len(data) < 2 || data[0] != membersFormat {
		return StoredMembers{}, errors.New("the value is not a sorted set")
	}
	members, length, at := data[1:], 0, 0
	for ; at < len(members); length++ {
		to := at + 1 + int(members[at])
		if members[at] >= longName {
			_, to = longNameAt(members, at)
		}
		at = to + scoreBytes
	}
	if at != len(members) {
		return StoredMembers{}, errCutOff
	}
	return StoredMembers{members: members, length: length}, nil
}

// longNameAt is StoredMembers.nameAt for any length. If that is damaged, the name ends with the members, so that its score is cut off.
func longNameAt(members []byte, at int) (from, to int) {
	size, n := binary.Uvarint(members[at:])
	if n <= 0 || size > uint64(len(members)-at-n) {
		return len(members), len(members)
	}
	return at + n, at + n + int(size)
}

// Len returns the number of members.
func (s StoredMembers) Len() int { return s.length }

// nameAt returns the offsets of the name of the member that begins at an offset. Its score follows the name.
func (s StoredMembers) nameAt(at int) (from, to int) {
	if size := int(s.members[at]); size < longName {
		return at + 1, at + 1 + size
	}
	return longNameAt(s.members, at)
}

// memberWith returns the member whose name has these offsets.
func (s StoredMembers) memberWith(from, to int) Member {
	return Member{Name: s.members[from:to:to], Score: scoreIn(s.members[to:])}
}

// skip returns the offset of the member that is n ranks behind the one at an offset.
func (s StoredMembers) skip(at, n int) int {
	for range n {
		_, to := s.nameAt(at)
		at = to + scoreBytes
	}
	return at
}

// Between returns the members from one rank up to, but not including, another, with their ranks.
func (s StoredMembers) Between(first, end int) iter.Seq2[int, Member] {
	return func(yield func(int, Member) bool) {
		at := s.skip(0, first)
		for rank := first; rank < end; rank++ {
			from, to := s.nameAt(at)
			if !yield(rank, s.memberWith(from, to)) {
				return
			}
			at = to + scoreBytes
		}
	}
}

// Search returns the first rank whose member satisfies f, or Len.
func (s StoredMembers) Search(f func(Member) bool) int {
	for rank, m := range s.Between(0, s.length) {
		if f(m) {
			return rank
		}
	}
	return s.length
}

// Place is the rank and the score of a member.
type Place struct {
	Rank  int
	Score float64
}

// FindMembers returns the places of those names that are members of a stored form, which may be nil. It needs no OpenMembers, and
// stops at the last of these members.
func FindMembers(data []byte, names ...[]byte) (map[string]Place, error) {
	// Most members differ from all names in their length or their last bytes, which is much faster to check than the map.
	var filter [256]bool
	wanted := map[string]bool{}
	for _, name := range names {
		wanted[string(name)] = true
		filter[fingerprint(name)] = true
	}
	found := map[string]Place{}
	for rank, at := 0, 1; at < len(data); rank++ {
		from, to := at+1, at+1+int(data[at])
		if data[at] >= longName {
			from, to = longNameAt(data, at)
		}
		if at = to + scoreBytes; at > len(data) {
			return nil, errCutOff
		}
		if name := data[from:to]; filter[fingerprint(name)] && wanted[string(name)] {
			found[string(name)] = Place{Rank: rank, Score: scoreIn(data[to:])}
			if len(found) == len(wanted) {
				break
			}
		}
	}
	return found, nil
}

func scoreIn(b []byte) float64 { return math.Float64frombits(binary.BigEndian.Uint64(b)) }

// fingerprint returns a byte that is the same for equal names.
func fingerprint(name []byte) byte {
	if len(name) < 2 {
		return 0
	}
	return name[len(name)-1] + 13*name[len(name)-2] + byte(len(name))
}

// Without returns the stored form without the members from one rank up to, but not including, another. At least one must remain.
func (s StoredMembers) Without(first, end int) []byte {
	from := s.skip(0, first)
	return slices.Concat([]byte{membersFormat}, s.members[:from], s.members[s.skip(from, end-first):])
}

// Replace returns the stored form without the members at some ranks, and with further members. It sorts both arguments. The result
// must have at least one member, and no name twice.
func (s StoredMembers) Replace(removed []int, added []Member) []byte {
	slices.Sort(removed)
	slices.SortFunc(added, CompareMembers)
	b := append(make([]byte, 0, len(s.members)+maxMembersSize(added)), membersFormat)
	copied := 0 // the offset of the first member that is neither in b nor removed
	for rank, at := 0, 0; rank < s.length && len(removed)+len(added) > 0; rank++ {
		from, to := s.nameAt(at)
		for len(added) > 0 && CompareMembers(added[0], s.memberWith(from, to)) < 0 {
			b = appendMember(append(b, s.members[copied:at]...), added[0])
			copied, added = at, added[1:]
		}
		if len(removed) > 0 && removed[0] == rank {
			b = append(b, s.members[copied:at]...)
			copied, removed = to+scoreBytes, removed[1:]
		}
		at = to + scoreBytes
	}
	b = append(b, s.members[copied:]...)
	for _, m := range added {
		b = appendMember(b, m)
	}
	return b
}
