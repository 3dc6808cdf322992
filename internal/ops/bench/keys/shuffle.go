package keys

import "math/bits"

// shuffle is a fixed permutation of the numbers below n. It spreads the most frequent keys
// over all keys. A hash modulo n would not do, because it would give several ranks to one
// key.
type shuffle struct {
	n    uint64
	mask uint64 // the smallest power of two that is not below n, minus one
	half int    // half the number of bits in mask
}

func newShuffle(n uint64) shuffle {
	width := bits.Len64(n - 1)
	return shuffle{n: n, mask: 1<<width - 1, half: max(width/2, 1)}
}

// of returns the number that i is mapped to. It applies mix until the result is below n
// (cycle walking). This takes at most two steps on average, because more than half of the
// numbers up to mask are below n.
func (s shuffle) of(i uint64) uint64 {
	for {
		i = s.mix(i)
		if i < s.n {
			return i
		}
	}
}

// mix is a permutation of the numbers up to mask, because each of its steps is reversible.
func (s shuffle) mix(i uint64) uint64 {
	const odd, odd2, add = 0x9e3779b97f4a7c15, 0xbf58476d1ce4e5b9, 0x94d049bb133111eb
	i = (i*odd + add) & s.mask
	i ^= i >> s.half
	i = (i * odd2) & s.mask
	i ^= i >> s.half
	return i
}
