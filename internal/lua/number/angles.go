package number

import "math"

const (
	// maxAngle is the largest angle that sine can reduce exactly enough. Package math has a slower method for larger angles.
	maxAngle = 1 << 45
	// negligibleExponent is an x from which e^-x does not change e^x.
	negligibleExponent = 22
)

// sine returns the sine of x plus some right angles. math.Sin loses digits near multiples of π.
func sine(x float64, rightAngles int64) wide {
	const high, middle = 0x1.921fb54442d18p0, 0x1.1a62633145c07p-54
	const low = math.Pi/2 - high - middle
	n := math.RoundToEven(x / high)
	r := wide{high: x}.plus(product(-n, high)).plus(product(-n, middle)).plus(product(-n, low))
	quadrant := (int64(n) + rightAngles) & 3

	// Sum the Taylor series of sin(r) or cos(r) from its end. Only the first terms need wide numbers.
	factor, k := r, 19.0
	if quadrant%2 == 1 {
		factor, k = wide{high: 1}, 20
	}
	square, series := r.times(r), wide{high: 1}
	for ; k > 6; k -= 2 {
		series.high = 1 - series.high*(square.high/(k*(k-1)))
	}
	for ; k > 1; k -= 2 {
		series = wide{high: 1}.plus(series.times(square.over(wide{high: -k * (k - 1)})))
	}
	if quadrant >= 2 {
		factor = wide{-factor.high, -factor.low}
	}
	return series.times(factor)
}

func isUsualAngle(x float64) bool { return x != 0 && math.Abs(x) <= maxAngle }

// Sin returns the sine.
func Sin(x float64) float64 {
	if isUsualAngle(x) {
		return sine(x, 0).high
	}
	return signNaN(math.Sin(x), x)
}

// Cos returns the cosine.
func Cos(x float64) float64 {
	if isUsualAngle(x) {
		return sine(x, 1).high
	}
	return signNaN(math.Cos(x), x)
}

// Tan returns the tangent.
func Tan(x float64) float64 {
	if isUsualAngle(x) {
		return sine(x, 0).over(sine(x, 1)).high
	}
	return signNaN(math.Tan(x), x)
}

// Asin returns the arcsine. math.Asin loses many digits near 1.
func Asin(x float64) float64 { return math.Atan2(x, math.Sqrt(math.FMA(-x, x, 1))) }

// Acos returns the arccosine. math.Acos loses many digits near 1.
func Acos(x float64) float64 { return math.Atan2(math.Sqrt(math.FMA(-x, x, 1)), x) }

// Sinh returns the hyperbolic sine. math.Sinh overflows too early.
func Sinh(x float64) float64 {
	if math.Abs(x) > negligibleExponent {
		return math.Copysign(Cosh(x), x)
	}
	return math.Sinh(x)
}

// Cosh returns the hyperbolic cosine. math.Cosh overflows too early.
func Cosh(x float64) float64 {
	if math.Abs(x) > negligibleExponent {
		return roundedExp(wide{high: min(math.Abs(x), maxExponent)}.plus(timesLn2(-1)))
	}
	return math.Cosh(x)
}
