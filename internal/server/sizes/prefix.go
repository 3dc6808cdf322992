package sizes

import (
	"bytes"
	"strings"
	"unicode"
)

const (
	separators = "/:|#"
	// weakSeparators also join words, as in "rate-limit:7". They count only in a name without separators.
	weakSeparators = "._-"

	// A word counts as an ID, such as a hash or a token, if it has at least minIDBytes, of which minIDDigits are digits.
	minIDBytes  = 16
	minIDDigits = 3
	// uuidShape has an x for each hexadecimal digit of a UUID.
	uuidShape = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"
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
	searched := beforeID(name[start:])
	for _, candidates := range []string{separators, weakSeparators} {
		if i := bytes.IndexAny(searched, candidates); i >= 0 {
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

// beforeID returns a name up to its first ID. A prefix that ended in or after the ID would have only one key. For example, Django's
// page keys have two hashes, and then a time zone with a slash.
func beforeID(name []byte) []byte {
	for at := 0; at < len(name); {
		length, isID := firstWord(name[at:])
		// A leading ID with a separator, as in "ID/orders/7", may be a tenant with many keys.
		isTenant := at == 0 && length < len(name) && strings.IndexByte(separators, name[length]) >= 0
		if isID && !isTenant {
			return name[:at]
		}
		at += length + 1
	}
	return name
}

// firstWord returns the length of a UUID at the start of a text, or else of all that precedes its first separator of any kind.
func firstWord(text []byte) (length int, isID bool) {
	if startsWithUUID(text) {
		return len(uuidShape), true
	}
	if length = bytes.IndexAny(text, separators+weakSeparators); length < 0 {
		length = len(text)
	}
	digits := 0
	for _, c := range text[:length] {
		if '0' <= c && c <= '9' {
			digits++
		}
	}
	return length, length >= minIDBytes && digits >= minIDDigits
}

func startsWithUUID(text []byte) bool {
	if len(text) < len(uuidShape) {
		return false
	}
	for i, c := range text[:len(uuidShape)] {
		fits := c == '-'
		if uuidShape[i] == 'x' {
			fits = unicode.Is(unicode.ASCII_Hex_Digit, rune(c))
		}
		if !fits {
			return false
		}
	}
	return true
}
