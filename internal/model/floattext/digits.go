package floattext

import (
	"fmt"
	"math"
	"math/big"
	"math/bits"
	"strconv"
	"strings"
)

// Digits writes a number with enough digits to read it back, as Redis does in commands and replies.
func Digits(f float64) string {
	switch {
	case f == 0, !IsFinite(f):
		return String(f)
	case f < 0:
		return "-" + Digits(-f)
	}
	n, exponent := grisu2(f)
	digits := strconv.FormatUint(n, 10)
	point := len(digits) + exponent // the number of digits before the decimal point
	hasShortFraction := exponent > -7
	isNearOne := -3 < point && point < 5
	switch {
	case 0 <= exponent && exponent < 8:
		return digits + strings.Repeat("0", exponent)
	case exponent > 0, !hasShortFraction && !isNearOne:
		return fmt.Sprintf("%se%+d", strings.TrimSuffix(digits[:1]+"."+digits[1:], "."), point-1)
	case point > 0:
		return digits[:point] + "." + digits[point:]
	}
	return "0." + strings.Repeat("0", -point) + digits
}

// grisu2 returns a positive number as n * 10^exponent, by Florian Loitsch's algorithm Grisu2. For about one number in a thousand,
// strconv finds other digits, so a script would store another value than in Redis.
func grisu2(f float64) (n uint64, exponent int) {
	low, exact, high, binary := roundingInterval(f)
	power := scaleFor(binary)
	low, exact, high = power.times(low)+1, power.times(exact), power.times(high)-1
	width, distance := high-low, high-exact

	// The scaled numbers have a fixed point. Cut high after as few decimal digits as keep it in the interval.
	unit := uint64(1) << -(binary + power.binary + 64)
	exponent = -power.decimal
	for unit <= high/10 && high%(10*unit) <= width {
		unit *= 10
		exponent++
	}
	n, rest := high/unit, high%unit
	for inside := rest <= width; !inside; inside = rest < width {
		rest, width, distance = 10*rest, 10*width, 10*distance
		n, rest = 10*n+rest/unit, rest%unit
		exponent--
	}
	// Lower the last digit while that comes closer to the exact number.
	for width-rest >= unit && rest+unit/2 < distance {
		rest += unit
		n--
	}
	return n, exponent
}

// roundingInterval returns f and the midpoints to its neighbours, as multiples of 2^exponent. The top bit of high is set.
func roundingInterval(f float64) (low, exact, high uint64, exponent int) {
	fraction, exponent := math.Frexp(f)
	exponent = max(exponent, -1021) - 55 // a quarter of the last place
	exact = uint64(math.Ldexp(f, -exponent))
	low, high = exact-2, exact+2
	if fraction == 0.5 && f >= 0x1p-1022 { // below a power of two, numbers are twice as dense
		low++
	}
	shift := bits.LeadingZeros64(high)
	return low << shift, exact << shift, high << shift, exponent - shift
}

// powerOfTen says that 10^decimal is about mantissa * 2^binary.
type powerOfTen struct {
	mantissa        uint64
	binary, decimal int
}

// times returns the rounded upper half of the product of x and the mantissa.
func (p powerOfTen) times(x uint64) uint64 {
	upper, lower := bits.Mul64(x, p.mantissa)
	return upper + lower>>63
}

// scaleFor returns the least power that leaves at most 60 bits after the point, in a number with a binary exponent.
func scaleFor(exponent int) powerOfTen {
	powers := powersOfTen
	for exponent+powers[0].binary+64 < -60 {
		powers = powers[1:]
	}
	return powers[0]
}

//nolint:gochecknoglobals // a constant table
var powersOfTen = computePowersOfTen()

func computePowersOfTen() (powers []powerOfTen) {
	for decimal := -348; decimal <= 340; decimal += 8 {
		power, _ := new(big.Float).SetPrec(64).SetString(fmt.Sprint("1e", decimal))
		binary := power.MantExp(nil) - 64
		mantissa, _ := power.SetMantExp(power, -binary).Uint64()
		powers = append(powers, powerOfTen{mantissa, binary, decimal})
	}
	return powers
}
