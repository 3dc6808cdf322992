package lua

import (
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/lua/pattern"
)

// The limits of State.matchers, whose memory does not count.
const (
	maxIdleMatchers     = 16
	maxIdlePatternBytes = 256
)

// search is the use of a pattern in a Native.
type search struct {
	*pattern.Matcher
	s *State
}

// startSearch reuses an idle matcher if it can, so that a loop compiles its patterns only once.
func (s *State) startSearch(subject, wanted string) search {
	m := search{s: s}
	if i := slices.IndexFunc(s.matchers, func(idle *pattern.Matcher) bool { return idle.Pattern == wanted }); i >= 0 {
		m.Matcher = s.matchers[i]
		s.matchers = slices.Delete(s.matchers, i, i+1)
	} else {
		m.Matcher = pattern.New(wanted, s)
	}
	m.Subject = subject
	return m
}

// end makes the matcher idle, unless the search has raised an error.
func (m search) end() {
	if m.s.raised != nil || len(m.Pattern) > maxIdlePatternBytes {
		return
	}
	m.Subject = ""
	m.s.matchers = append(m.s.matchers, m.Matcher)
	if len(m.s.matchers) > maxIdleMatchers {
		m.s.matchers = slices.Delete(m.s.matchers, 0, 1)
	}
}

func (m search) find(from int) bool {
	found, err := m.Find(from)
	if err != nil {
		m.s.failCall("%v", err)
	}
	return found
}

func (m search) matched() string { return m.Subject[m.Match.Start:m.Match.End] }

// capture returns a capture. If the pattern has none, the whole match counts as the first.
func (m search) capture(i int) Value {
	c := m.Match
	if i < len(m.Captures) {
		c = m.Captures[i]
	} else if i > 0 {
		m.s.failCall("invalid capture index")
	}
	switch {
	case c.Unfinished:
		m.s.failCall("unfinished capture")
	case c.IsPosition:
		return Number(c.Start + 1)
	}
	return m.s.NewString(strings.Clone(m.Subject[c.Start:c.End]))
}

// pushCaptures pushes the captures, but at least so many, and returns their number.
func (m search) pushCaptures(least int) int {
	count := max(len(m.Captures), least)
	for i := range count {
		m.s.push(m.capture(i))
	}
	return count
}

// searchArgs returns the arguments of find and match.
func (s *State) searchArgs() (subject, wanted string, from int) {
	subject, wanted = s.textArg(1), s.textArg(2)
	return subject, wanted, max(0, offset(subject, optional(s, s.int64Arg, 3, 1)))
}

func stringFind(s *State) int {
	subject, wanted, from := s.searchArgs()
	if isTrue(s.Arg(4)) || !strings.ContainsAny(UntilZero(wanted), pattern.Specials) {
		return s.findPlain(subject, wanted, from)
	}
	m := s.startSearch(subject, wanted)
	defer m.end()
	if m.find(from) {
		return s.Return(Number(m.Match.Start+1), Number(m.Match.End)) + m.pushCaptures(0)
	}
	return s.Return(nil)
}

// findPlain searches only for the head of a text at a time, because strings.Index can take quadratic time for a long one.
func (s *State) findPlain(subject, wanted string, from int) int {
	const headBytes = 16
	for at := from; ; at++ {
		s.CheckTime()
		skipped := strings.Index(subject[at:], wanted[:min(len(wanted), headBytes)])
		if skipped < 0 {
			return s.Return(nil)
		}
		at += skipped
		if strings.HasPrefix(subject[at:], wanted) {
			return s.Return(Number(at+1), Number(at+len(wanted)))
		}
	}
}

func stringMatch(s *State) int {
	subject, wanted, from := s.searchArgs()
	m := s.startSearch(subject, wanted)
	defer m.end()
	if m.find(from) {
		return m.pushCaptures(1)
	}
	return s.Return(nil)
}

func stringGmatch(s *State) int {
	subject, wanted, from := s.stringArg(1), s.stringArg(2), 0
	if strings.HasPrefix(wanted.text, "^") { // no anchor here
		wanted = s.NewString("%" + wanted.text)
	}
	return s.Return(s.newNative(func(s *State) int {
		m := s.startSearch(subject.text, wanted.text)
		defer m.end()
		if !m.find(from) {
			return 0
		}
		from = m.Next()
		return m.pushCaptures(1)
	}, subject, wanted))
}

func stringGsub(s *State) int {
	m, replacement := s.startSearch(s.textArg(1), s.textArg(2)), s.Arg(3)
	defer m.end()
	most := optional(s, s.intArg, 4, len(m.Subject)+1)
	template, isTemplate := ToText(replacement)
	s.checkArg(isTemplate || is[*Table](replacement) || is[*Function](replacement), 3, "string/function/table expected")
	out, count, copied := buffer{s: s}, 0, 0
	for from := 0; count < most && m.find(from); from = m.Next() {
		out.write(m.Subject[copied:m.Match.Start])
		if isTemplate {
			m.expand(&out, template)
		} else {
			out.write(m.lookUp(replacement))
		}
		copied = m.Match.End
		count++
	}
	out.write(m.Subject[copied:])
	return s.Return(out.finish(), Number(count))
}

// expand writes a template with the captures in place of %0 to %9.
func (m search) expand(out *buffer, template string) {
	for template != "" {
		plain, rest, found := strings.Cut(template, "%")
		out.write(plain)
		switch {
		case !found:
		case rest == "":
			out.write("\x00") // as in Redis
		case rest[0] == '0':
			out.write(m.matched())
		case '1' <= rest[0] && rest[0] <= '9':
			text, _ := ToText(m.capture(int(rest[0] - '1')))
			out.write(text)
		default:
			out.write(rest[:1])
		}
		template = rest[min(1, len(rest)):]
	}
}

// lookUp returns the text that a table or function has for the match.
func (m search) lookUp(replacement Value) string {
	var v Value
	if s := m.s; is[*Table](replacement) {
		v = s.index(replacement, m.capture(0))
	} else {
		first := s.top
		m.pushCaptures(1)
		v = s.Call(replacement, s.stack[first:s.top]...)
		s.top = first
	}
	if !isTrue(v) {
		return m.matched()
	}
	text, ok := ToText(v)
	if !ok {
		m.s.failCall("invalid replacement value (a %s)", typeName(v))
	}
	return text
}
