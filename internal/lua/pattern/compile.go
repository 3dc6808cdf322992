package pattern

import (
	"errors"
	"strings"
	"sync"
)

// Specials has the bytes without which string.find takes a pattern as plain text.
const Specials = "^$*+?.([%-"

// maxCaptures is the limit of Redis.
const maxCaptures = 32

type kind uint8

const (
	once          kind = iota // a byte of a set
	optional                  // ?
	anyNumber                 // *
	atLeastOne                // +
	fewest                    // -
	literal                   // bytes that stand for themselves
	balanced                  // %b
	frontier                  // %f
	backReference             // %1
	openCapture               // (
	closeCapture              // )
	endOfSubject              // $
)

type item struct {
	kind    kind
	capture int // index
	text    string
	set     set
}

// set has a bit for each byte.
type set [4]uint64

func (s *set) has(c byte) bool { return s[c/64]>>(c%64)&1 != 0 }
func (s set) inverse() set     { return set{^s[0], ^s[1], ^s[2], ^s[3]} }
func (s set) union(t set) set  { return set{s[0] | t[0], s[1] | t[1], s[2] | t[2], s[3] | t[3]} }

func span(first, last byte) (s set) {
	for c := int(first); c <= int(last); c++ {
		s[c/64] |= 1 << (c % 64)
	}
	return s
}

// escapes returns the set that each byte stands for after a percent sign.
//
//nolint:gochecknoglobals // a constant table
var escapes = sync.OnceValue(func() *[256]set {
	var sets [256]set
	for c := range sets {
		sets[c] = span(byte(c), byte(c))
	}
	for letter, bounds := range map[byte]string{
		'a': "azAZ", 'c': "\x00\x1f\x7f\x7f", 'd': "09", 'l': "az", 'p': "!/:@[`{~",
		's': "\t\r  ", 'u': "AZ", 'w': "azAZ09", 'x': "afAF09", 'z': "\x00\x00",
	} {
		var class set
		for i := 0; i < len(bounds); i += 2 {
			class = class.union(span(bounds[i], bounds[i+1]))
		}
		sets[letter], sets[letter-'a'+'A'] = class, class.inverse()
	}
	return &sets
})

// compileNext moves an item from m.rest to m.items. The matcher calls it only when it needs the item, because a mistake in a
// pattern is an error only if a match gets that far.
func (m *Matcher) compileNext() error {
	m.limiter.Reserve(itemBytes)
	next, err := m.readItem()
	m.items = append(m.items, next)
	return err
}

func (m *Matcher) take(n int) (text string) {
	text, m.rest = m.rest[:n], m.rest[n:]
	return text
}

func (m *Matcher) accept(prefix string) (found bool) {
	m.rest, found = strings.CutPrefix(m.rest, prefix)
	return found
}

func (m *Matcher) readItem() (item, error) {
	switch {
	case m.accept("("):
		return m.readOpening()
	case m.accept(")"):
		return m.readClosing()
	case m.rest == "$":
		return item{kind: endOfSubject, text: m.take(1)}, nil
	case m.accept("%b"):
		if len(m.rest) < 2 {
			return item{}, errors.New("unbalanced pattern")
		}
		return item{kind: balanced, text: m.take(2)}, nil
	case m.accept("%f"):
		if !m.accept("[") {
			return item{}, errors.New("missing '[' after '%f' in pattern")
		}
		s, err := m.readBrackets()
		return item{kind: frontier, set: s}, err
	case len(m.rest) > 1 && m.rest[0] == '%' && escapes()['d'].has(m.rest[1]):
		i := int(m.take(2)[1]) - '1'
		if i < 0 || i >= len(m.Captures) || m.Captures[i].Unfinished {
			return item{}, errors.New("invalid capture index")
		}
		return item{kind: backReference, capture: i}, nil
	}
	return m.readBytes()
}

func (m *Matcher) readOpening() (item, error) {
	if len(m.Captures) == maxCaptures {
		return item{}, errors.New("too many captures")
	}
	isPosition := m.accept(")")
	m.Captures = append(m.Captures, Capture{IsPosition: isPosition, Unfinished: !isPosition})
	return item{kind: openCapture, capture: len(m.Captures) - 1}, nil
}

func (m *Matcher) readClosing() (item, error) {
	for i := len(m.Captures) - 1; i >= 0; i-- {
		if m.Captures[i].Unfinished {
			m.Captures[i].Unfinished = false
			return item{kind: closeCapture, capture: i}, nil
		}
	}
	return item{}, errors.New("invalid pattern capture")
}

// readBytes reads a literal text, or a set with its repetition.
func (m *Matcher) readBytes() (next item, err error) {
	switch plain := strings.IndexAny(m.rest, Specials+")"); {
	case plain < 0:
		return item{kind: literal, text: m.take(len(m.rest))}, nil
	case plain > 1: // the last plain byte may have a repetition
		return item{kind: literal, text: m.take(plain - 1)}, nil
	case m.rest == "%":
		err = errors.New("malformed pattern (ends with '%')")
	case m.accept("%"):
		next.set = escapes()[m.take(1)[0]]
	case m.accept("."):
		next.set = set{}.inverse()
	case m.accept("["):
		next.set, err = m.readBrackets()
	default:
		c := m.take(1)[0]
		next.set = span(c, c)
	}
	switch {
	case m.accept("?"):
		next.kind = optional
	case m.accept("*"):
		next.kind = anyNumber
	case m.accept("+"):
		next.kind = atLeastOne
	case m.accept("-"):
		next.kind = fewest
	}
	return next, err
}

// readBrackets reads a set after its opening bracket.
func (m *Matcher) readBrackets() (s set, err error) {
	negated := m.accept("^")
	end := closingBracket(m.rest)
	if end < 0 {
		return s, errors.New("malformed pattern (missing ']')")
	}
	for body := m.take(end + 1); len(body) > 1; {
		m.limiter.CheckTime()
		switch {
		case body[0] == '%':
			s, body = s.union(escapes()[body[1]]), body[2:]
		case len(body) > 3 && body[1] == '-':
			s, body = s.union(span(body[0], body[2])), body[3:]
		default:
			s, body = s.union(span(body[0], body[0])), body[1:]
		}
	}
	if negated {
		s = s.inverse()
	}
	return s, nil
}

// closingBracket returns the index of the bracket that ends a set, or -1. A bracket at the start is a member of the set.
func closingBracket(text string) int {
	for i := 0; i < len(text); i++ {
		if text[i] == '%' {
			i++
		} else if text[i] == ']' && i > 0 {
			return i
		}
	}
	return -1
}
