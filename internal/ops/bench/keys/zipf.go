package keys

import (
	"math"
	"math/rand/v2"
)

// Exponent is the exponent of Zipfian and Latest, as in YCSB. The key of rank k is selected
// k^-Exponent times as often as the first one.
const Exponent = 0.99

// zipf generates random ranks from 1 by rejection inversion (Hörmann and Derflinger,
// "Rejection-inversion to generate variates from monotone discrete distributions", 1996).
// Unlike a table of sums, it needs no preparation when the number of ranks changes.
//
// The histogram of k^-s lies below the curve x^-s, shifted by a half. zipf selects a random
// point under the curve, by inverting the integral, and rejects the few points that are not
// in the histogram.
type zipf struct {
	s     float64 // exponent; above 0, and not 1
	first float64 // area at which rank 1 begins, so that none of its points are rejected
	near  float64 // a point is in the histogram if its rank exceeds it by at most this
}

func newZipf(s float64) zipf {
	z := zipf{s: s}
	z.first = z.area(1.5) - 1
	z.near = 2 - z.inverse(z.area(2.5)-z.weight(2))
	return z
}

// next returns a rank from 1 to n.
func (z zipf) next(random *rand.Rand, n uint64) uint64 {
	last := z.area(float64(n) + 0.5)
	for {
		at := last + random.Float64()*(z.first-last)
		x := z.inverse(at)
		k := min(max(math.Floor(x+0.5), 1), float64(n))
		if k-x <= z.near || at >= z.area(k+0.5)-z.weight(k) {
			return uint64(k)
		}
	}
}

// weight returns x^-s.
func (z zipf) weight(x float64) float64 { return math.Exp(-z.s * math.Log(x)) }

// area returns the integral of weight from 1 to x, which is (x^(1-s) - 1) / (1-s). This form
// is also exact if s is near 1.
func (z zipf) area(x float64) float64 { return math.Expm1((1-z.s)*math.Log(x)) / (1 - z.s) }

// inverse returns the x that has this area.
func (z zipf) inverse(area float64) float64 {
	return math.Exp(math.Log1p(max(area*(1-z.s), -1)) / (1 - z.s))
}
