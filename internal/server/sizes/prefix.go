package sizes

import (
	"bytes"
	"unicode"
)

const (
	separators = "/:|#"
	// weakSeparators also join words, as in "rate-limit:7". They count only in a name without separators.
	weakSeparators = "._-"
)

// prefixOf returns the prefix under which a record is counted: the first known bytes of its name, and the next part.
func prefixOf(r *record, known int) []byte {
	part := firstPartLen(r.name[known:])
	if part == 0 && r.kind == Rows {
		return r.name // one collection can fill a disk, so it gets a line of its own
	}
	return r.name[:known+part]
}

// firstPartLen returns the length of the first part of a name with its separator, or 0 if the name has only one part.
func firstPartLen(name []byte) int {
	// Separators at the beginning, as in "/users/7", end no part.
	start := len(name) - len(bytes.TrimLeft(name, separators+weakSeparators))
	for _, candidates := range []string{separators, weakSeparators} {
		if i := bytes.IndexAny(name[start:], candidates); i >= 0 {
			return start + i + 1
		}
	}

	// A word and a number, as in "user17", are two parts.
	word := bytes.TrimRightFunc(name, unicode.IsDigit)
	if len(word) < len(name) && !bytes.ContainsFunc(word, unicode.IsDigit) {
		return len(word)
	}
	return 0
}
