package syntax

import (
	"bytes"
	"testing"
)

// FuzzMatches compares Matches with a simple recursive twin.
func FuzzMatches(f *testing.F) {
	for _, one := range [][2]string{
		{"*", ""}, {"a*c", "abc"}, {"a?c", "abc"}, {"[a-c]x", "bx"}, {"[^a]", "b"}, {`\*`, "*"}, {"*a*b", "aab"}, {"[", "["}, {"[a", "a"}, {"", ""}, {`a\`, `a\`}, {"[z-a]", "c"},
	} {
		f.Add(one[0], one[1])
	}
	f.Fuzz(func(t *testing.T, pattern, text string) {
		if len(pattern) > 12 || len(text) > 12 {
			return // the twin takes exponential time
		}
		p, s := []byte(pattern), []byte(text)
		got := Matches(p, s)
		if want := matchesSimply(p, s); got != want {
			t.Fatalf("Matches(%q, %q) is %v", pattern, text, got)
		}
		if got && !bytes.HasPrefix(s, LiteralPrefix(p)) {
			t.Fatalf("%q matches %q, and does not begin with %q", text, pattern, LiteralPrefix(p))
		}
	})
}

func matchesSimply(pattern, text []byte) bool {
	switch {
	case len(pattern) == 0:
		return len(text) == 0
	case pattern[0] == '*':
		return matchesSimply(pattern[1:], text) || len(text) > 0 && matchesSimply(pattern, text[1:])
	case len(text) == 0:
		return false
	}
	next, ok := matchOne(pattern, 0, text[0])
	return ok && matchesSimply(pattern[next:], text[1:])
}
