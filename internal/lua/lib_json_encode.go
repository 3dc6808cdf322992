package lua

import (
	"math"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/lua/number"
	"github.com/dynamo-kv/dynamo/internal/model/floattext"
)

// The bytes that JSON writes as a backslash and one letter, and what it writes for them.
const (
	jsonEscaped = "\"\\/\b\f\n\r\t"
	jsonEscapes = `\"\\\/\b\f\n\r\t`
)

type jsonEncoder struct {
	buffer
	*jsonSettings
}

func jsonEncode(s *State, settings *jsonSettings) int {
	s.checkArg(len(s.Args()) == 1, 1, "expected 1 argument")
	e := jsonEncoder{buffer{s: s}, settings}
	e.value(s.Arg(1), 0)
	return s.Return(e.finish())
}

func (e *jsonEncoder) refuse(v Value, reason string) {
	e.s.failCall("Cannot serialise %s: %s", typeName(v), reason)
}

func (e *jsonEncoder) value(v Value, depth int) {
	switch v := v.(type) {
	case nil, null:
		e.write("null")
	case Boolean:
		e.write(strconv.FormatBool(bool(v)))
	case Number:
		e.write(e.numeral(float64(v)))
	case *String:
		e.writeQuoted(v.text, escapeForJSON)
	case *Table:
		e.table(v, depth+1)
	default:
		e.refuse(v, "type not supported")
	}
}

func escapeForJSON(c byte) string {
	const hex = "0123456789abcdef"
	isControl := c < ' ' || c == 127
	if isSpecial := c == '"' || c == '\\' || c == '/'; !isControl && !isSpecial {
		return ""
	}
	if i := strings.IndexByte(jsonEscaped, c); i >= 0 {
		return jsonEscapes[2*i:][:2]
	}
	return string([]byte{'\\', 'u', '0', '0', hex[c/16], hex[c%16]})
}

func (e *jsonEncoder) numeral(f float64) string {
	switch {
	case floattext.IsFinite(f):
	case e.encodeInvalid == off:
		e.refuse(Number(f), "must not be NaN or Inf")
	case e.encodeInvalid == asNull:
		return "null"
	case math.IsNaN(f):
		return "nan"
	}
	return floattext.Format(f, 'g', e.precision)
}

func (e *jsonEncoder) table(t *Table, depth int) {
	if depth > e.encodeDepth {
		e.s.failCall("Cannot serialise, excessive nesting (%d)", depth)
	}
	e.s.checkJSONDepth(depth)
	length := e.arrayLength(t)
	if length <= 0 {
		e.object(t, depth)
		return
	}
	separator := "["
	for i := range length {
		e.write(separator)
		e.value(t.Item(i+1), depth)
		separator = ","
	}
	e.write("]")
}

// arrayLength returns the largest key of a table that becomes an array. For other tables the result is not positive.
func (e *jsonEncoder) arrayLength(t *Table) int {
	length, count := 0, int32(0)
	for key := range t.All() {
		n, _ := key.(Number)
		if n < 1 || float64(n) != math.Floor(float64(n)) {
			return 0
		}
		if n > Number(length) {
			length = int(number.Int32(float64(n))) // overflows, as in Redis
		}
		count++
	}
	isSparse := e.sparseRatio > 0 && length > int(count*int32(e.sparseRatio)) && length > e.sparseSafe
	if !isSparse {
		return length
	}
	if e.sparseAsObject == off {
		e.refuse(t, "excessively sparse array")
	}
	return 0
}

func (e *jsonEncoder) object(t *Table, depth int) {
	e.write("{")
	separator := ""
	for key, value := range t.All() {
		e.write(separator)
		switch key := key.(type) {
		case Number:
			e.writeQuoted(e.numeral(float64(key)), escapeForJSON)
		case *String:
			e.writeQuoted(key.text, escapeForJSON)
		default:
			e.refuse(key, "table key must be a number or string")
		}
		e.write(":")
		e.value(value, depth)
		separator = ","
	}
	e.write("}")
}
