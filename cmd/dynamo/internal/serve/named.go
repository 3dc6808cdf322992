package serve

import (
	"strconv"
	"strings"
)

// namedNumber is the value of a flag that takes a number or the name of one.
type namedNumber struct {
	number *int
	names  map[string]int
}

// Set implements pflag.Value.
func (n namedNumber) Set(text string) (err error) {
	number, isName := n.names[strings.ToLower(strings.TrimSpace(text))]
	if !isName {
		number, err = strconv.Atoi(strings.TrimSpace(text))
	}
	*n.number = number
	return err
}

// String implements pflag.Value. It prefers the longest name.
func (n namedNumber) String() string {
	best, isNamed := "", false
	for name, number := range n.names {
		if number == *n.number && len(name) >= len(best) {
			best, isNamed = name, true
		}
	}
	if isNamed {
		return best
	}
	return strconv.Itoa(*n.number)
}

// Type implements pflag.Value.
func (namedNumber) Type() string { return "string" }
