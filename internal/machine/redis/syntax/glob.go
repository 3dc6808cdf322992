package syntax

import "bytes"

// LiteralPrefix returns the bytes with which each key begins that matches a pattern.
func LiteralPrefix(pattern []byte) []byte {
	var prefix []byte
	for i := 0; i < len(pattern); i++ {
		c := pattern[i]
		switch {
		case c == '*' || c == '?' || c == '[':
			return prefix
		case c == '\\' && i+1 < len(pattern):
			i++
			c = pattern[i]
		}
		prefix = append(prefix, c)
	}
	return prefix
}

// Matches reports whether a text matches a pattern with the signs *, ?, [a-z], [^a] and \ of Redis. It goes back to the
// latest * only, so it takes at most len(pattern)*len(text) steps.
func Matches(pattern, text []byte) bool {
	star, from := -1, 0 // the latest * and the text that follows what it covers
	p, i := 0, 0
	for i < len(text) {
		if p < len(pattern) && pattern[p] == '*' {
			star, from = p, i
			p++
			continue
		}
		if next, ok := matchOne(pattern, p, text[i]); ok {
			p, i = next, i+1
			continue
		}
		if star < 0 {
			return false
		}
		from++
		p, i = star+1, from
	}
	return len(bytes.Trim(pattern[p:], "*")) == 0
}

// matchOne reports whether a byte matches the element of a pattern at p, and returns where the next element begins.
func matchOne(pattern []byte, p int, c byte) (next int, ok bool) {
	if p >= len(pattern) {
		return p, false
	}
	switch pattern[p] {
	case '?':
		return p + 1, true
	case '[':
		return matchClass(pattern, p+1, c)
	case '\\':
		if p+1 < len(pattern) {
			p++
		}
	}
	return p + 1, pattern[p] == c
}

// matchClass is matchOne for the rest of an element such as [a-z].
func matchClass(pattern []byte, p int, c byte) (next int, ok bool) {
	not := p < len(pattern) && pattern[p] == '^'
	if not {
		p++
	}
	found := false
	for ; p < len(pattern) && pattern[p] != ']'; p++ {
		if pattern[p] == '\\' && p+1 < len(pattern) {
			p++
		} else if p+2 < len(pattern) && pattern[p+1] == '-' {
			low, high := pattern[p], pattern[p+2]
			found = found || min(low, high) <= c && c <= max(low, high)
			p += 2
			continue
		}
		found = found || pattern[p] == c
	}
	return min(p+1, len(pattern)), found != not
}
