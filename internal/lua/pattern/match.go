package pattern

import "strings"

const (
	// itemBytes is the memory of an item.
	itemBytes = 64
	// failed stands in place of a position in the subject.
	failed = -1
)

// Limiter watches the time and memory of a search. Its methods panic to end the search.
type Limiter interface {
	CheckTime()
	Reserve(bytes int)
}

// Capture is a part of the subject.
type Capture struct {
	Start, End int
	IsPosition bool // the pattern has "()"; only Start is set
	Unfinished bool // the pattern lacks the closing parenthesis
}

// Matcher searches for one pattern. It does not recurse, and has at most one choice for each item.
type Matcher struct {
	Pattern  string
	Subject  string    // the caller sets it before a search
	Match    Capture   // the latest match
	Captures []Capture // of the latest match

	limiter  Limiter
	anchored bool
	items    []item
	rest     string // the part of the pattern that is not compiled yet
	choices  []choice
}

// choice is a repeated item that could match with another length.
type choice struct {
	item     int // index
	end      int // where its present match ends
	leastEnd int // where its shortest match ends
}

// New returns a Matcher. A zero byte ends the pattern.
func New(pattern string, limiter Limiter) *Matcher {
	m := &Matcher{Pattern: pattern, limiter: limiter}
	m.rest, _, _ = strings.Cut(pattern, "\x00")
	m.anchored = m.accept("^")
	return m
}

// Find looks for the first match that begins at a position or later. An error is a mistake in the pattern,
// after which the Matcher must not be used again.
func (m *Matcher) Find(from int) (found bool, err error) {
	for start := from; start <= len(m.Subject); start++ {
		if found, err = m.matchAt(start); found || err != nil || m.anchored {
			break
		}
	}
	return found, err
}

// Next returns the position from which to look for a further match.
func (m *Matcher) Next() int {
	if m.anchored {
		return len(m.Subject) + 1
	}
	return max(m.Match.End, m.Match.Start+1)
}

func (m *Matcher) matchAt(start int) (found bool, err error) {
	m.choices = m.choices[:0]
	at := start
	for i := 0; i < len(m.items) || m.rest != ""; i++ {
		m.limiter.CheckTime()
		if i == len(m.items) {
			if err := m.compileNext(); err != nil {
				return false, err
			}
		}
		if at = m.matchItem(i, at); at == failed {
			i, at = m.backtrack()
		}
		if at == failed {
			return false, nil
		}
	}
	m.Match = Capture{Start: start, End: at}
	return true, nil
}

// matchItem returns where the preferred match of an item ends, or failed.
func (m *Matcher) matchItem(i, at int) int {
	switch it := &m.items[i]; it.kind {
	case once:
		return endIf(m.isIn(&it.set, at), at+1)
	case optional:
		return m.repeat(i, at, 0, 1)
	case anyNumber:
		return m.repeat(i, at, 0, len(m.Subject))
	case atLeastOne:
		return m.repeat(i, at, 1, len(m.Subject))
	case fewest:
		return m.repeat(i, at, 0, 0)
	case literal:
		return m.matchText(it.text, at)
	case balanced:
		return m.matchBalanced(it.text[0], it.text[1], at)
	case frontier:
		return endIf(!it.set.has(m.byteAt(at-1)) && it.set.has(m.byteAt(at)), at)
	case backReference:
		if c := m.Captures[it.capture]; !c.IsPosition {
			return m.matchText(m.Subject[c.Start:c.End], at)
		}
		return failed
	case openCapture:
		m.Captures[it.capture].Start = at
	case closeCapture:
		m.Captures[it.capture].End = at
	case endOfSubject:
		return endIf(at == len(m.Subject), at)
	}
	return at
}

func endIf(matches bool, end int) int {
	if matches {
		return end
	}
	return failed
}

func (m *Matcher) isIn(s *set, at int) bool { return at < len(m.Subject) && s.has(m.Subject[at]) }

// byteAt returns a byte of the subject, or 0 outside of it.
func (m *Matcher) byteAt(at int) byte {
	if at < 0 || at >= len(m.Subject) {
		return 0
	}
	return m.Subject[at]
}

func (m *Matcher) matchText(text string, at int) int {
	return endIf(strings.HasPrefix(m.Subject[at:], text), at+len(text))
}

// repeat matches as many bytes of an item's set as the bounds allow, and records the choice.
func (m *Matcher) repeat(i, at, least, most int) int {
	n := 0
	for n < most && m.isIn(&m.items[i].set, at+n) {
		n++
	}
	if n < least {
		return failed
	}
	m.choices = append(m.choices, choice{item: i, end: at + n, leastEnd: at + least})
	return at + n
}

// backtrack changes the latest choice that has an alternative. It returns the item and its new end, or failed.
func (m *Matcher) backtrack() (i, end int) {
	for ; len(m.choices) > 0; m.choices = m.choices[:len(m.choices)-1] {
		c := &m.choices[len(m.choices)-1]
		switch it := &m.items[c.item]; {
		case it.kind == fewest && m.isIn(&it.set, c.end):
			c.end++
			return c.item, c.end
		case it.kind != fewest && c.end > c.leastEnd:
			c.end--
			return c.item, c.end
		}
	}
	return 0, failed
}

func (m *Matcher) matchBalanced(opening, closing byte, at int) int {
	if m.byteAt(at) != opening {
		return failed
	}
	depth := 1
	for at++; at < len(m.Subject) && depth > 0; at++ {
		switch m.Subject[at] {
		case closing:
			depth--
		case opening:
			depth++
		}
	}
	return endIf(depth == 0, at)
}
