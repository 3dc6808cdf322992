package floattext

import (
	"math"
	"strconv"
	"strings"
)

// Spaces has the bytes that count as white space.
const Spaces = " \t\n\v\f\r"

// trim removes white space around a number, and all that follows a zero byte.
func trim(text string) string {
	text, _, _ = strings.Cut(text, "\x00")
	return strings.Trim(text, Spaces)
}

// Parse converts a string to a number, as arithmetic and tonumber do.
func Parse(text string) (f float64, ok bool) {
	text = trim(text)
	f, rest := Cut(text)
	return f, text != "" && rest == ""
}

// ParseInBase converts a string to an integer, as C's strtoul does: negative numbers wrap around, and large ones give 2^64-1.
func ParseInBase(text string, base int) (f float64, ok bool) {
	sign, digits := cutSign(trim(text))
	if base == 16 && HasPrefixFold(digits, "0x") {
		digits = digits[2:]
	}
	n, err := strconv.ParseUint(digits, base, 64)
	if err == nil && sign < 0 {
		n = -n
	}
	return float64(n), digits != "" && skipDigits(digits, base) == ""
}

// Cut reads the longest number at the start of a text, as C's strtod does. If there is none, rest is the whole text.
func Cut(text string) (f float64, rest string) {
	sign, body := cutSign(text)
	f, rest = cutUnsigned(body)
	if len(rest) == len(body) {
		return 0, text
	}
	return math.Copysign(f, sign), rest
}

func cutUnsigned(text string) (f float64, rest string) {
	switch {
	case HasPrefixFold(text, "infinity"):
		return math.Inf(1), text[len("infinity"):]
	case HasPrefixFold(text, "inf"):
		return math.Inf(1), text[len("inf"):]
	case HasPrefixFold(text, "nan("):
		if rest, closed := strings.CutPrefix(skipDigits(text[len("nan("):], 36), ")"); closed {
			return math.NaN(), rest
		}
		fallthrough
	case HasPrefixFold(text, "nan"):
		return math.NaN(), text[len("nan"):]
	}
	n, suffix := numeralLength(text, 10, "e"), ""
	if HasPrefixFold(text, "0x") {
		if digits := numeralLength(text[2:], 16, "p"); digits > 0 {
			n = 2 + digits
			if !strings.ContainsAny(text[:n], "pP") {
				suffix = "p0" // Go requires an exponent
			}
		}
	}
	f, _ = strconv.ParseFloat(text[:n]+suffix, 64) // a number that is too large gives infinity
	return f, text[n:]
}

// numeralLength returns the length of the digits, fraction and exponent at the start of a text.
func numeralLength(text string, base int, exponentMark string) int {
	rest := skipDigits(strings.TrimPrefix(skipDigits(text, base), "."), base)
	if mantissa := text[:len(text)-len(rest)]; mantissa == "" || mantissa == "." {
		return 0
	}
	if HasPrefixFold(rest, exponentMark) {
		_, exponent := cutSign(rest[1:])
		if after := skipDigits(exponent, 10); len(after) < len(exponent) {
			rest = after
		}
	}
	return len(text) - len(rest)
}

func skipDigits(text string, base int) string {
	return strings.TrimLeftFunc(text, func(c rune) bool {
		if lower := c | ('a' - 'A'); lower >= 'a' {
			return int(lower-'a')+10 < base
		}
		return c >= '0' && int(c-'0') < min(base, 10)
	})
}

func cutSign(text string) (sign float64, rest string) {
	if rest, ok := strings.CutPrefix(text, "-"); ok {
		return -1, rest
	}
	return 1, strings.TrimPrefix(text, "+")
}

// HasPrefixFold reports whether a text begins with a prefix, in upper or lower case.
func HasPrefixFold(text, prefix string) bool {
	return len(text) >= len(prefix) && strings.EqualFold(text[:len(prefix)], prefix)
}

// String converts a number to a string, as concatenation and tostring do.
func String(f float64) string {
	if isShortInteger := f == math.Trunc(f) && math.Abs(f) < 1e14; isShortInteger && f != 0 {
		return strconv.FormatInt(int64(f), 10)
	}
	return Format(f, 'g', 14)
}

// Format writes a number as C's printf does with the verb e, f or g.
func Format(f float64, verb byte, precision int) string {
	if IsFinite(f) {
		return strconv.FormatFloat(f, verb, precision, 64)
	}
	name := "inf"
	if math.IsNaN(f) {
		name = "nan"
	}
	if math.Signbit(f) {
		return "-" + name
	}
	return name
}

// IsFinite reports whether a number is neither infinite nor NaN.
func IsFinite(f float64) bool { return math.Abs(f) <= math.MaxFloat64 }
