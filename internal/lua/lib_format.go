package lua

import (
	"math"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/lua/number"
	"github.com/dynamo-kv/dynamo/internal/model/floattext"
)

const (
	formatFlags = "-+ #0"
	noPrecision = -1
	// longTextBytes is the length from which %s copies a text whole, even with zero bytes.
	longTextBytes = 100
)

// directive is a part of a format, such as %-5.2f. It means what it means in C, from which package fmt differs in many details.
type directive struct {
	flags            string
	width, precision int
	verb             string
}

func stringFormat(s *State) int {
	format, out, arg := s.textArg(1), buffer{s: s}, 1
	for {
		plain, rest, found := strings.Cut(format, "%")
		out.write(plain)
		switch {
		case !found:
			return s.Return(out.finish())
		case strings.HasPrefix(rest, "%"):
			out.write("%")
			format = rest[1:]
		default:
			arg++
			s.checkArg(arg <= len(s.Args()), arg, "no value")
			var d directive
			d, format = s.cutDirective(rest)
			s.formatArgument(&out, d, arg)
		}
	}
}

func (s *State) cutDirective(format string) (d directive, rest string) {
	rest = strings.TrimLeft(format, formatFlags)
	d = directive{flags: format[:len(format)-len(rest)], precision: noPrecision}
	if len(d.flags) > len(formatFlags) {
		s.failCall("invalid format (repeated flags)")
	}
	d.width, rest = s.cutSize(rest)
	if strings.HasPrefix(rest, ".") {
		d.precision, rest = s.cutSize(rest[1:])
	}
	d.verb = rest[:min(1, len(rest))]
	return d, rest[len(d.verb):]
}

// cutSize reads a width or precision of up to two digits.
func (s *State) cutSize(format string) (n int, rest string) {
	for digits := 0; format != "" && isDigit(format[0]); digits++ {
		if digits == 2 {
			s.failCall("invalid format (width or precision too long)")
		}
		n, format = 10*n+int(format[0]-'0'), format[1:]
	}
	return n, format
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func (s *State) formatArgument(out *buffer, d directive, arg int) {
	switch d.verb {
	case "d", "i":
		digits, negative := strings.CutPrefix(strconv.FormatInt(s.int64Arg(arg), 10), "-")
		out.write(d.integer(d.sign(negative), digits))
	case "u", "o", "x", "X":
		out.write(d.inCase(d.unsigned(number.Uint64(s.numberArg(arg)))))
	case "e", "E", "f", "g", "G":
		f := s.numberArg(arg)
		out.write(d.inCase(d.pad(d.sign(math.Signbit(f)), d.float(math.Abs(f)), floattext.IsFinite(f))))
	case "c":
		out.write(UntilZero(d.pad("", string([]byte{byte(number.Int32(s.numberArg(arg)))}), false)))
	case "s":
		out.write(d.text(s.textArg(arg)))
	case "q":
		out.writeQuoted(s.textArg(arg), escapeForLua)
	default:
		s.failCall("invalid option '%%%s' to 'format'", UntilZero(d.verb))
	}
}

func escapeForLua(c byte) string {
	switch c {
	case '"', '\\', '\n':
		return `\` + string(c)
	case '\r':
		return `\r`
	case 0:
		return `\000`
	}
	return ""
}

func (d directive) has(flag string) bool { return strings.Contains(d.flags, flag) }

func (d directive) sign(negative bool) string {
	switch {
	case negative:
		return "-"
	case d.has("+"):
		return "+"
	case d.has(" "):
		return " "
	}
	return ""
}

// inCase gives a text the case of the verb.
func (d directive) inCase(text string) string {
	if strings.Contains("XEG", d.verb) {
		return strings.ToUpper(text)
	}
	return text
}

// pad fills the width. Zeros go between the prefix and the body.
func (d directive) pad(prefix, body string, allowZeros bool) string {
	missing := max(0, d.width-len(prefix)-len(body))
	switch {
	case d.has("-"):
		return prefix + body + strings.Repeat(" ", missing)
	case d.has("0") && allowZeros:
		return prefix + strings.Repeat("0", missing) + body
	}
	return strings.Repeat(" ", missing) + prefix + body
}

func (d directive) text(text string) string {
	if d.precision != noPrecision {
		text = text[:min(len(text), d.precision)]
	}
	if len(text) >= longTextBytes {
		return text
	}
	return d.pad("", UntilZero(text), false)
}

func (d directive) unsigned(n uint64) string {
	switch {
	case d.verb == "u":
		return d.integer("", strconv.FormatUint(n, 10))
	case d.verb == "o":
		return d.integer("", strconv.FormatUint(n, 8))
	case d.has("#") && n != 0:
		return d.integer("0x", strconv.FormatUint(n, 16))
	}
	return d.integer("", strconv.FormatUint(n, 16))
}

func (d directive) integer(prefix, digits string) string {
	if digits == "0" && d.precision == 0 {
		digits = ""
	}
	digits = strings.Repeat("0", max(0, d.precision-len(digits))) + digits
	if d.verb == "o" && d.has("#") {
		digits = "0" + strings.TrimPrefix(digits, "0")
	}
	return d.pad(prefix, digits, d.precision == noPrecision)
}

// float returns the digits of a number without a sign.
func (d directive) float(f float64) string {
	verb, precision := strings.ToLower(d.verb)[0], d.precision
	if precision == noPrecision {
		precision = 6
	}
	text := floattext.Format(f, verb, precision)
	if !d.has("#") || !floattext.IsFinite(f) {
		return text
	}
	// The flag # keeps the point, and the zeros that g drops.
	mantissa, _, _ := strings.Cut(text, "e")
	whole, fraction, _ := strings.Cut(mantissa, ".")
	if verb == 'g' {
		significant := max(1, len(strings.TrimLeft(whole+fraction, "0")))
		fraction += strings.Repeat("0", max(0, precision-significant))
	}
	return whole + "." + fraction + text[len(mantissa):]
}
