package lua

import (
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/floattext"
)

// The kinds of tokens that the decoder asks for, as errors name them.
const (
	objectBegin = "T_OBJ_BEGIN"
	objectEnd   = "T_OBJ_END"
	arrayBegin  = "T_ARR_BEGIN"
	arrayEnd    = "T_ARR_END"
	comma       = "T_COMMA"
	colon       = "T_COLON"
	quotedText  = "T_STRING"
	endOfJSON   = "T_END"
)

type jsonToken struct {
	kind  string // or what is wrong with the token
	value Value  // nil unless the token is a whole value
	start int    // the offset of the token, or of its mistake
}

type jsonDecoder struct {
	*jsonSettings
	s     *State
	size  int // of the whole text
	rest  string
	token jsonToken // the latest one
}

func jsonDecode(s *State, settings *jsonSettings) int {
	s.checkArg(len(s.Args()) == 1, 1, "expected 1 argument")
	whole := s.textArg(1)
	text := UntilZero(whole)
	if len(whole) >= 2 && len(text) < 2 {
		s.failCall("JSON parser does not support UTF-16 or UTF-32")
	}
	d := jsonDecoder{jsonSettings: settings, s: s, size: len(text), rest: text}
	d.advance()
	v := d.value(0)
	d.expect(d.advance() == endOfJSON, "the end")
	return s.Return(v)
}

func (d *jsonDecoder) expect(found bool, what string) {
	if !found {
		d.s.failCall("Expected %s but found %s at character %d", what, d.token.kind, d.token.start+1)
	}
}

// value reads the value that begins with the latest token.
func (d *jsonDecoder) value(depth int) Value {
	kind := d.token.kind
	if kind != objectBegin && kind != arrayBegin {
		d.expect(d.token.value != nil, "value")
		return d.token.value
	}
	depth++
	if depth > d.decodeDepth {
		d.s.failCall("Found too many nested data structures (%d) at character %d", depth, d.offset())
	}
	d.s.checkJSONDepth(depth)
	t := d.s.NewTable(0, 0)
	d.s.push(t)
	if kind == objectBegin {
		d.object(t, depth)
	} else {
		d.array(t, depth)
	}
	return d.s.pop()
}

func (d *jsonDecoder) object(t *Table, depth int) {
	for more := d.advance() != objectEnd; more; more = d.continues(objectEnd, "comma or object end") {
		key := d.token.value
		d.expect(d.token.kind == quotedText, "object key string")
		d.expect(d.advance() == colon, "colon")
		d.advance()
		d.s.rawSet(t, key, d.value(depth))
	}
}

func (d *jsonDecoder) array(t *Table, depth int) {
	length := 0
	for more := d.advance() != arrayEnd; more; more = d.continues(arrayEnd, "comma or array end") {
		length++
		d.s.SetItem(t, length, d.value(depth))
	}
}

// continues reads the end of a table and returns false, or reads a comma and the token after it.
func (d *jsonDecoder) continues(end, expected string) bool {
	if d.advance() == end {
		return false
	}
	d.expect(d.token.kind == comma, expected)
	d.advance()
	return true
}

func (d *jsonDecoder) offset() int { return d.size - len(d.rest) }

func (d *jsonDecoder) accept(prefix string) (found bool) {
	d.rest, found = strings.CutPrefix(d.rest, prefix)
	return found
}

// advance reads a token, and returns its kind.
func (d *jsonDecoder) advance() string {
	d.s.CheckTime()
	for d.rest != "" && strings.IndexByte(" \t\n\r", d.rest[0]) >= 0 {
		d.rest = d.rest[1:]
	}
	d.token.start = d.offset()
	d.token.kind, d.token.value = d.scan()
	return d.token.kind
}

func (d *jsonDecoder) scan() (kind string, v Value) {
	if d.rest == "" {
		return endOfJSON, nil
	}
	switch i := strings.IndexByte("{}[],:", d.rest[0]); {
	case i >= 0:
		d.rest = d.rest[1:]
		return [...]string{objectBegin, objectEnd, arrayBegin, arrayEnd, comma, colon}[i], nil
	case d.accept(`"`):
		return d.scanString()
	case d.accept("true"):
		return "T_BOOLEAN", Boolean(true)
	case d.accept("false"):
		return "T_BOOLEAN", Boolean(false)
	case d.accept("null"):
		return "T_NULL", null{}
	}
	return d.scanNumber()
}

func (d *jsonDecoder) scanNumber() (kind string, v Value) {
	beginsAsNumber := d.rest[0] == '-' || isDigit(d.rest[0])
	isExtended := isExtendedNumber(d.rest)
	isRefused := isExtended && d.decodeInvalid == off
	if !beginsAsNumber && (!isExtended || isRefused) {
		return "invalid token", nil
	}
	f, rest := floattext.Cut(d.rest)
	if isRefused || len(rest) == len(d.rest) {
		return "invalid number", nil
	}
	d.rest = rest
	return "T_NUMBER", Number(f)
}

// isExtendedNumber reports whether a text begins like a number that only decode_invalid_numbers allows.
func isExtendedNumber(text string) bool {
	body := strings.TrimPrefix(text, "-")
	if len(body) > 1 && body[0] == '0' {
		return isDigit(body[1]) || floattext.HasPrefixFold(body, "0x")
	}
	return text[0] == '+' || floattext.HasPrefixFold(body, "inf") || floattext.HasPrefixFold(body, "nan")
}

// scanString reads a string after its opening quote.
func (d *jsonDecoder) scanString() (kind string, v Value) {
	var text strings.Builder
	for {
		d.s.CheckTime()
		plain := strings.IndexAny(d.rest, `"\`)
		if plain < 0 {
			d.token.start = d.size
			return "unexpected end of string", nil
		}
		text.WriteString(d.rest[:plain])
		d.rest = d.rest[plain:]
		if d.accept(`"`) {
			return quotedText, d.s.NewString(text.String())
		}
		start := d.offset()
		r, mistake := d.scanEscape()
		if mistake != "" {
			d.token.start = start
			return mistake, nil
		}
		text.WriteRune(r)
	}
}

func (d *jsonDecoder) scanEscape() (r rune, mistake string) {
	if !strings.HasPrefix(d.rest, `\u`) {
		for i, escaped := range jsonEscaped {
			if d.accept(jsonEscapes[2*i:][:2]) {
				return escaped, ""
			}
		}
		return 0, "invalid escape code"
	}
	r, ok := d.scanCodeUnit()
	if utf16.IsSurrogate(r) {
		second, _ := d.scanCodeUnit()
		r = utf16.DecodeRune(r, second)
		ok = r != utf8.RuneError
	}
	if !ok {
		return 0, "invalid unicode escape code"
	}
	return r, ""
}

// scanCodeUnit reads \u and four hexadecimal digits.
func (d *jsonDecoder) scanCodeUnit() (r rune, ok bool) {
	if !d.accept(`\u`) || len(d.rest) < 4 {
		return 0, false
	}
	unit, err := strconv.ParseUint(d.rest[:4], 16, 16)
	d.rest = d.rest[4:]
	return rune(unit), err == nil
}
