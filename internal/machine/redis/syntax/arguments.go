package syntax

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Lower returns a name in lower case. A longer one is cut, since no command has it.
func Lower(name []byte, memory *[32]byte) []byte {
	n := copy(memory[:], name)
	for i, c := range memory[:n] {
		if c >= 'A' && c <= 'Z' {
			memory[i] = c + 'a' - 'A'
		}
	}
	if len(name) > len(memory) {
		return name
	}
	return memory[:n]
}

// Is reports whether an argument is a word, in any letter case.
func Is(arg []byte, word string) bool {
	return len(arg) == len(word) && bytes.EqualFold(arg, []byte(word))
}

// Part returns the bytes from first to last. Negative positions count from the end.
func Part(data []byte, first, last int64) []byte {
	if last < first && first < 0 { // also if both are before the first byte
		return nil
	}
	n := int64(len(data))
	if first < 0 {
		first = max(first+n, 0)
	}
	if last < 0 {
		last = max(last+n, 0)
	}
	last = min(last, n-1)
	if first > last {
		return nil
	}
	return data[first : last+1]
}

// ParseScan returns the pattern and the count in the options of SSCAN and HSCAN, or an error line.
func ParseScan(args [][]byte) (pattern []byte, count int, line string) {
	for i := 0; i < len(args); i += 2 {
		switch {
		case i+1 == len(args):
			return nil, 0, ErrSyntax
		case Is(args[i], "match"):
			pattern = bytes.Clone(args[i+1])
		case Is(args[i], "count"):
			var err error
			if count, err = strconv.Atoi(string(args[i+1])); err != nil {
				return nil, 0, ErrInteger
			}
		default:
			return nil, 0, ErrSyntax
		}
	}
	return pattern, count, ""
}

// Find returns the value of a member or field, or nil without it. The fields are sorted by name.
func Find(fields []types.Field, name []byte) []byte {
	i, found := Search(fields, name)
	switch {
	case !found:
		return nil
	case fields[i].Value == nil:
		return []byte{}
	}
	return fields[i].Value
}

// Search returns the index that a name has or would have in fields, which are sorted by name.
func Search(fields []types.Field, name []byte) (i int, found bool) {
	return slices.BinarySearchFunc(fields, name, func(f types.Field, name []byte) int { return bytes.Compare(f.Name, name) })
}

// HasArity reports whether a command has an allowed number of arguments, with its name. A negative arity is the least number.
func HasArity(args [][]byte, arity int) bool {
	return len(args) == arity || arity < 0 && len(args) >= -arity
}
