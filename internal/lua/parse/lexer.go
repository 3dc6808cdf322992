package parse

import (
	"fmt"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/floattext"
)

// The kinds of tokens. The kind of a keyword or symbol is its text.
const (
	endToken    = "<eof>"
	nameToken   = "<name>"
	numberToken = "<number>"
	stringToken = "<string>"
)

type token struct {
	kind  string
	text  string // as errors show it
	value any    // of a number or string
	line  int    // on which the token ends
}

// lexer splits a source into tokens. A copy of a lexer can look ahead.
type lexer struct {
	rest string
	line int
}

func isDigit(c byte) bool   { return '0' <= c && c <= '9' }
func isLetter(c byte) bool  { return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || c == '_' }
func isInName(c byte) bool  { return isLetter(c) || isDigit(c) }
func isNewline(c byte) bool { return c == '\n' || c == '\r' }

// fail ends the parsing with an error. near is the text at which it was found, or empty.
func (l *lexer) fail(message, near string) {
	if near, _, _ = strings.Cut(near, "\x00"); near != "" {
		message += " near '" + near + "'"
	}
	panic(syntaxError{fmt.Errorf("%d: %s", l.line, message)})
}

// peek returns a byte ahead, or 0 beyond the end.
func (l *lexer) peek(i int) byte {
	if i >= len(l.rest) {
		return 0
	}
	return l.rest[i]
}

func (l *lexer) take(n int) (text string) {
	text, l.rest = l.rest[:n], l.rest[n:]
	return text
}

func (l *lexer) takeWhile(wanted func(byte) bool) string {
	n := 0
	for n < len(l.rest) && wanted(l.rest[n]) {
		n++
	}
	return l.take(n)
}

// takeByte returns the next byte. Each of LF, CR, CR LF and LF CR gives one LF.
func (l *lexer) takeByte() byte {
	c := l.take(1)[0]
	if !isNewline(c) {
		return c
	}
	if next := l.peek(0); isNewline(next) && next != c {
		l.take(1)
	}
	l.line++
	return '\n'
}

func (l *lexer) next() (t token) {
	l.skipBlanks()
	switch c := l.peek(0); {
	case l.rest == "":
		t = token{kind: endToken, text: endToken}
	case isLetter(c):
		t = l.word()
	case isDigit(c), c == '.' && isDigit(l.peek(1)):
		t = l.numeral()
	case c == '"', c == '\'':
		t = l.quoted()
	case l.atLongBracket():
		t = l.long("string")
	default:
		t = l.symbol()
	}
	t.line = l.line
	return t
}

// skipBlanks skips white space and comments.
func (l *lexer) skipBlanks() {
	for {
		for strings.IndexByte(floattext.Spaces, l.peek(0)) >= 0 {
			l.takeByte()
		}
		if !strings.HasPrefix(l.rest, "--") {
			return
		}
		l.take(2)
		if l.atLongBracket() {
			l.long("comment")
		} else {
			l.takeWhile(func(c byte) bool { return !isNewline(c) })
		}
	}
}

func (l *lexer) word() token {
	switch text := l.takeWhile(isInName); text {
	case "and", "break", "do", "else", "elseif", "end", "false", "for", "function", "if", "in",
		"local", "nil", "not", "or", "repeat", "return", "then", "true", "until", "while":
		return token{kind: text, text: text}
	default:
		return token{kind: nameToken, text: text}
	}
}

func (l *lexer) numeral() token {
	text := l.takeWhile(func(c byte) bool { return isDigit(c) || c == '.' })
	hasExponent := l.peek(0) == 'e' || l.peek(0) == 'E'
	if hasExponent && (l.peek(1) == '+' || l.peek(1) == '-') {
		text += l.take(2)
	}
	text += l.takeWhile(isInName)
	f, ok := floattext.Parse(text)
	if !ok {
		l.fail("malformed number", text)
	}
	return token{kind: numberToken, text: text, value: f}
}

func (l *lexer) symbol() token {
	for _, text := range []string{"...", "..", "==", "~=", "<=", ">="} {
		if strings.HasPrefix(l.rest, text) {
			return token{kind: text, text: l.take(len(text))}
		}
	}
	text := l.take(1)
	switch c := text[0]; {
	case c == '[' && l.peek(0) == '=':
		l.fail("invalid long string delimiter", text+l.takeWhile(func(c byte) bool { return c == '=' }))
	case 0 < c && c < ' ', c == 127:
		text = fmt.Sprintf("char(%d)", c)
	}
	return token{kind: text, text: text}
}

func (l *lexer) quoted() token {
	quote := l.takeByte()
	text := []byte{quote}
	for l.peek(0) != quote {
		switch c := l.peek(0); {
		case l.rest == "", l.rest == `\`:
			l.fail("unfinished string", endToken)
		case isNewline(c):
			l.fail("unfinished string", string(text))
		case c == '\\':
			text = l.appendEscaped(text)
		default:
			text = append(text, l.takeByte())
		}
	}
	return token{kind: stringToken, text: string(text) + l.take(1), value: string(text[1:])}
}

// appendEscaped reads an escape sequence, and appends the byte that it stands for.
func (l *lexer) appendEscaped(text []byte) []byte {
	l.take(1)
	if !isDigit(l.peek(0)) {
		c := l.takeByte()
		if i := strings.IndexByte("abfnrtv", c); i >= 0 {
			c = "\a\b\f\n\r\t\v"[i]
		}
		return append(text, c)
	}
	code := 0
	for i := 0; i < 3 && isDigit(l.peek(0)); i++ {
		code = 10*code + int(l.takeByte()-'0')
	}
	if code > 255 {
		l.fail("escape sequence too large", string(text))
	}
	return append(text, byte(code))
}

func (l *lexer) atLongBracket() bool {
	return l.peek(0) == '[' && strings.HasPrefix(strings.TrimLeft(l.rest[1:], "="), "[")
}

// long reads a string or comment in long brackets.
func (l *lexer) long(what string) token {
	opening := l.take(strings.IndexByte(l.rest[1:], '[') + 2)
	closing := strings.ReplaceAll(opening, "[", "]")
	var text []byte
	for !strings.HasPrefix(l.rest, closing) {
		if l.rest == "" {
			l.fail("unfinished long "+what, endToken)
		}
		text = append(text, l.takeByte())
	}
	value := strings.TrimPrefix(string(text), "\n")
	return token{kind: stringToken, text: opening + value + l.take(len(closing)), value: value}
}
