package audit

import "math/bits"

// Set is a set of small numbers, the indexes of versions. A Set is not changed after it was
// passed on; Clone and Minus return new ones.
type Set []uint64

// Has reports whether i is in the set.
func (b Set) Has(i int) bool {
	w := i >> 6
	return w < len(b) && b[w]&(1<<(i&63)) != 0
}

// Add adds i in place. Only the owner of a set may call it, before it passes the set on.
func (b *Set) Add(i int) {
	w := i >> 6
	for len(*b) <= w {
		*b = append(*b, 0)
	}
	(*b)[w] |= 1 << (i & 63)
}

// AddAll adds the members of o in place, with the same condition.
func (b *Set) AddAll(o Set) {
	for len(*b) < len(o) {
		*b = append(*b, 0)
	}
	for i, w := range o {
		(*b)[i] |= w
	}
}

// Clone returns an independent copy.
func (b Set) Clone() Set { return append(Set(nil), b...) }

// Minus returns the members of b that are not in o.
func (b Set) Minus(o Set) Set {
	out := b.Clone()
	for i := range min(len(out), len(o)) {
		out[i] &^= o[i]
	}
	return out
}

// And returns the members of b that are also in o.
func (b Set) And(o Set) Set { return b.Minus(b.Minus(o)) }

// IsEmpty reports whether the set has no members.
func (b Set) IsEmpty() bool {
	for _, w := range b {
		if w != 0 {
			return false
		}
	}
	return true
}

// Equal reports whether b and o have the same members.
func (b Set) Equal(o Set) bool { return b.Minus(o).IsEmpty() && o.Minus(b).IsEmpty() }

// Each calls f for each member in ascending order.
func (b Set) Each(f func(i int)) {
	for at, w := range b {
		for w != 0 {
			f(at<<6 + bits.TrailingZeros64(w))
			w &= w - 1
		}
	}
}

// Count returns the number of members.
func (b Set) Count() (n int) {
	for _, w := range b {
		n += bits.OnesCount64(w)
	}
	return n
}
