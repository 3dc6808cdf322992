package number

import (
	"math"

	"github.com/dynamo-kv/dynamo/internal/model/floattext"
)

// maxExponent is so large that e^maxExponent overflows, and e^-maxExponent is 0.
const maxExponent = 750

// Int64 drops the fraction of a number. As on x86-64, a number out of range gives the least integer.
func Int64(f float64) int64 {
	if math.Abs(f) < 1<<63 {
		return int64(f)
	}
	return math.MinInt64
}

// Int32 is Int64 for 32 bits.
func Int32(f float64) int32 {
	if math.Abs(f) < 1<<31 {
		return int32(f)
	}
	return math.MinInt32
}

// Uint64 is Int64 for an unsigned result. Negative numbers wrap around.
func Uint64(f float64) uint64 {
	if f >= 1<<63 {
		return uint64(Int64(f-1<<63)) ^ 1<<63
	}
	return uint64(Int64(f))
}

// signNaN gives a result that is NaN the sign that it has in C, because scripts see "nan" or "-nan". An argument that is NaN
// passes through, and a new NaN is negative.
func signNaN(result float64, args ...float64) float64 {
	if !math.IsNaN(result) {
		return result
	}
	for _, arg := range args {
		if math.IsNaN(arg) {
			return arg
		}
	}
	return math.Copysign(result, -1)
}

// Fmod returns the remainder of x/y, with the sign of x.
func Fmod(x, y float64) float64 {
	a, b := math.Abs(x), math.Abs(y)
	quotient := math.Floor(a / b)
	if rest := math.FMA(-quotient, b, a); 0 <= rest && rest < b {
		return math.Copysign(rest, x) // exact, and many times as fast as math.Mod
	}
	return signNaN(math.Mod(x, y), x, y)
}

// Modf returns the integer part and the fraction of x. Both have its sign.
func Modf(x float64) (integer, fraction float64) {
	if math.IsInf(x, 0) {
		return x, math.Copysign(0, x)
	}
	return math.Modf(x)
}

// Pow returns x^y, correctly rounded in all but very rare cases. math.Pow can be wrong by hundreds of units in the last place.
func Pow(x, y float64) float64 {
	isSpecial := x == 0 || !floattext.IsFinite(x) || !floattext.IsFinite(y)
	isComplex := x < 0 && y != math.Trunc(y)
	switch {
	case isSpecial, isComplex:
		return signNaN(math.Pow(x, y), x, y)
	case y == 2:
		return x * x
	case y == 0.5:
		return math.Sqrt(x)
	case x == 2 && y == math.Trunc(y) && math.Abs(y) <= 1<<10:
		return math.Ldexp(1, int(y))
	case x == 10 && y == 23: // exactly halfway between two numbers; Redis has the upper one
		return 1.0000000000000001e23
	case x < 0 && Fmod(y, 2) != 0:
		return -Pow(-x, y)
	}
	log := wideLog(math.Abs(x))
	if rough := log.high * y; math.Abs(rough) > maxExponent {
		return Exp(rough)
	}
	return roundedExp(log.times(wide{high: y}))
}

// Exp returns e^x, as exactly as Pow.
func Exp(x float64) float64 {
	if math.IsNaN(x) {
		return x
	}
	return roundedExp(wide{high: max(-maxExponent, min(x, maxExponent))})
}

func roundedExp(x wide) float64 {
	mantissa, exponent := x.exp()
	return scale(mantissa.high, exponent)
}

// Log returns the natural logarithm, as exactly as Pow.
func Log(x float64) float64 {
	if x <= 0 || !floattext.IsFinite(x) {
		return signNaN(math.Log(x), x)
	}
	return wideLog(x).high
}

// Log10 returns the decimal logarithm. Unlike math.Log10, it is exact for all powers of ten.
func Log10(x float64) float64 {
	if x <= 0 || !floattext.IsFinite(x) {
		return Log(x)
	}
	const high = 0x1.bcb7b1526e50ep-2
	return wideLog(x).times(wide{high, math.Log10E - high}).high
}
