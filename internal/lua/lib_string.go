package lua

import (
	"slices"
	"strings"
)

func stringLibrary() *Table {
	return NewLibrary("string", Functions{
		"byte": stringByte, "char": stringChar, "format": stringFormat, "rep": stringRepeat, "reverse": stringReverse, "sub": stringSub,
		"find": stringFind, "match": stringMatch, "gmatch": stringGmatch, "gsub": stringGsub,
		"lower": changeCase('A', 'a'), "upper": changeCase('a', 'A'),
		"len": func(s *State) int { return s.Return(Number(len(s.textArg(1)))) },
	}, nil).withAlias("gfind", "gmatch")
}

// offset returns the number of bytes before a position, which counts from 1, or from the end if it is negative. The result is
// -1 for all positions before the text, and its length for all after it.
func offset(text string, position int64) int {
	if position < 0 {
		position += int64(len(text)) + 1
	}
	return int(min(max(position, 0)-1, int64(len(text))))
}

// substring returns the bytes from one position to another.
func substring(text string, first, last int64) string {
	start, end := max(offset(text, first), 0), min(offset(text, last)+1, len(text))
	return text[start:max(start, end)]
}

func stringSub(s *State) int {
	return s.returnText(strings.Clone(substring(s.textArg(1), s.int64Arg(2), optional(s, s.int64Arg, 3, -1))))
}

func stringByte(s *State) int {
	text, first := s.textArg(1), optional(s, s.int64Arg, 2, 1)
	text = substring(text, first, optional(s, s.int64Arg, 3, first))
	if !s.canReturn(int64(len(text))) {
		s.failCall("stack overflow (string slice too long)")
	}
	for i := range len(text) {
		s.push(Number(text[i]))
	}
	return len(text)
}

func stringChar(s *State) int {
	text := make([]byte, len(s.Args()))
	for i := range text {
		code := s.intArg(i + 1)
		s.checkArg(0 <= code && code <= 255, i+1, "invalid value")
		text[i] = byte(code)
	}
	return s.returnText(string(text))
}

func stringRepeat(s *State) int {
	text, n := s.textArg(1), max(0, s.intArg(2))
	s.CheckBytes(int64(len(text)) * int64(n))
	return s.returnText(strings.Repeat(text, n))
}

func stringReverse(s *State) int {
	text := []byte(s.textArg(1))
	slices.Reverse(text)
	return s.returnText(string(text))
}

// changeCase returns a function that replaces the ASCII letters of one case by those of the other.
func changeCase(from, to byte) Native {
	return func(s *State) int {
		text := []byte(s.textArg(1))
		for i, c := range text {
			if letter := c - from; letter < 26 {
				text[i] = to + letter
			}
		}
		return s.returnText(string(text))
	}
}
