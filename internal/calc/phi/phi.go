package phi

import (
	"math"
	"time"
)

const (
	// tailStart is where Phi switches from math.Erfc to the continued fraction, in
	// deviations divided by the square root of two. math.Erfc is exact below it and
	// returns 0 above 27.
	tailStart = 5

	// fractionSteps is the number of steps of the continued fraction. It gives full
	// float64 precision above tailStart.
	fractionSteps = 40
)

// Phi returns the suspicion level of a silence, given the mean and the standard deviation
// of earlier gaps. The deviation must be positive. The result is finite, at least 0, and
// never falls when the silence grows.
func Phi(silence, mean, deviation time.Duration) float64 {
	return OfDeviations(float64(silence-mean) / float64(deviation))
}

// OfDeviations returns the phi of a silence that is x standard deviations longer than the
// mean.
func OfDeviations(x float64) float64 {
	z := x / math.Sqrt2
	switch {
	case z < 0:
		return -math.Log1p(-math.Erfc(-z)/2) / math.Ln10
	case z < tailStart:
		return -math.Log10(math.Erfc(z) / 2)
	}
	// erfc(z) = exp(-z²) / (√π (z + (1/2)/(z + (2/2)/(z + (3/2)/(z + …))))
	fraction := z
	for i := fractionSteps; i >= 1; i-- {
		fraction = z + float64(i)/2/fraction
	}
	return (z*z + math.Log(2*math.SqrtPi*fraction)) / math.Ln10
}

// Deviations is the inverse of OfDeviations: it returns the smallest x whose phi is at
// least the given one. It returns -Inf if phi is 0 or less. It needs a few dozen steps,
// so compute thresholds once and not for each peer.
func Deviations(phi float64) float64 {
	if phi <= 0 {
		return math.Inf(-1)
	}
	// Start with bounds on both sides of the solution. For x ≥ 0 the tail is at most
	// exp(-x²/2)/2. For x < 0 phi is less than the tail on the other side.
	low, high := -math.Sqrt(2*(1+math.Abs(math.Log(phi)))), math.Sqrt(2*math.Ln10*phi)
	for {
		middle := low + (high-low)/2
		if middle <= low || middle >= high {
			return high
		}
		if OfDeviations(middle) >= phi {
			high = middle
		} else {
			low = middle
		}
	}
}
