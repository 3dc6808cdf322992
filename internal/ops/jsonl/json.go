package jsonl

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

const (
	// maxFields limits the fields of an object and the cells of a row, because each needs far more memory than its text.
	// The largest hash fits.
	maxFields = clientop.MaxGuardedEntries
	// firstInexact is the first integer to which floating-point numbers round another one.
	firstInexact = 1 << 53
)

// tokens reads valid JSON. Unlike json.Unmarshal it loses nothing: it refuses repeated names, and bytes that would be
// replaced. It keeps the first error, and reads no further after it.
type tokens struct {
	in     *json.Decoder
	source []byte
	err    error
}

// newTokens returns the tokens of an object that a source has yielded, so its syntax is valid.
func newTokens(text []byte) *tokens {
	t := &tokens{in: json.NewDecoder(bytes.NewReader(text)), source: text}
	t.in.UseNumber()
	switch {
	case !utf8.Valid(text):
		t.failf("it is not UTF-8; save the file as UTF-8, and put other bytes into fields such as value_base64")
	case !jsontext.Value(text).IsValid(jsontext.AllowDuplicateNames(true)):
		// The syntax and the encoding are valid, so only an escape can be wrong.
		t.failf(`it has half of a surrogate pair, such as \udc80, which is not a character; put such bytes into fields such as value_base64`)
	}
	return t
}

// failf keeps an error, unless there is one.
func (t *tokens) failf(format string, args ...any) {
	if t.err == nil {
		t.err = fmt.Errorf(format, args...)
	}
}

// next returns the next token. It is nil for null, and after an error.
func (t *tokens) next() (token json.Token) {
	if t.err == nil {
		token, t.err = t.in.Token()
	}
	return token
}

// array calls each with the first token of each element of the array that begins with first. what names it in errors.
func (t *tokens) array(what string, first json.Token, each func(first json.Token)) {
	if first != json.Delim('[') {
		t.failf("%s must be an array", what)
	}
	for t.err == nil && t.in.More() {
		each(t.next())
	}
	t.next()
}

// object is like array for the fields of an object.
func (t *tokens) object(what string, first json.Token, each func(name string, first json.Token)) {
	if first != json.Delim('{') {
		t.failf("%s must be an object", what)
	}
	for had := map[string]bool{}; t.err == nil && t.in.More(); {
		name, _ := t.next().(string)
		if had[name] {
			t.failf("the field %s occurs twice", quote(name))
		}
		if len(had) == maxFields {
			t.failf("%s has more than %d fields", what, maxFields)
		}
		had[name] = true
		each(name, t.next())
	}
	t.next()
}

// text returns a string, or the digits of an integer, which pandas may print as 7.0. Other numbers are refused, because tools
// rewrite them.
func (t *tokens) text(what string, token json.Token) string {
	if s, ok := token.(string); ok {
		return s
	}
	n, ok := token.(json.Number)
	digits, isFloat := strings.CutSuffix(string(n), ".0")
	if value, _ := n.Float64(); isFloat && math.Abs(value) >= firstInexact {
		t.failf("%s is %s, which may have lost digits as a floating-point number; export it as text", what, quote(string(n)))
	}
	if !ok || strings.ContainsAny(digits, ".eE") {
		t.failf("%s must be a string or an integer", what)
	}
	return digits
}

// verbatim returns the content of a string, and other JSON as it was written. first must be the latest token.
func (t *tokens) verbatim(what string, first json.Token) string {
	if first == nil {
		t.failf("%s must not be null", what)
	}
	if _, nests := first.(json.Delim); !nests {
		return fmt.Sprint(first)
	}
	begin := t.in.InputOffset() - 1
	for depth := 1; depth > 0 && t.err == nil; {
		switch t.next() {
		case json.Delim('{'), json.Delim('['):
			depth++
		case json.Delim('}'), json.Delim(']'):
			depth--
		}
	}
	return string(t.source[begin:t.in.InputOffset()])
}

// content is like bytes, but takes any JSON.
func (t *tokens) content(field string, first json.Token) []byte {
	if strings.HasSuffix(field, "_base64") {
		return t.bytes(field, first)
	}
	return []byte(t.verbatim(field, first))
}

// bytes returns the bytes of a token in a field. They are decoded if the name of the field ends in _base64.
func (t *tokens) bytes(field string, token json.Token) []byte {
	if !strings.HasSuffix(field, "_base64") {
		return []byte(t.text(field, token))
	}
	text, ok := token.(string)
	b, err := base64.StdEncoding.DecodeString(text)
	if !ok {
		err = errors.New("it is not a string")
	}
	if err != nil {
		t.failf("%s is not base64 with padding: %w", field, err)
	}
	return b
}

// jsonOf returns strings, or maps of them, as JSON. Unlike json.Marshal it does not make <, > and & six times as long.
func jsonOf(v any) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // cannot fail for these types
	return strings.TrimSuffix(b.String(), "\n")
}
