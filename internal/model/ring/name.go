package ring

import (
	"cmp"
	"fmt"
)

// Name identifies a layout by its number and a digest of its content. Two nodes may plan
// different layouts with the same number, and their digests differ.
type Name struct{ Number, Digest uint64 }

// IsZero reports whether n is the zero Name, which no layout has. Numbers start at 1.
func (n Name) IsZero() bool { return n == Name{} }

// Compare orders names by number, then by digest. If two layouts compete, the one with
// the higher name wins. The result is -1, 0 or 1.
func (n Name) Compare(o Name) int {
	return cmp.Or(cmp.Compare(n.Number, o.Number), cmp.Compare(n.Digest, o.Digest))
}

// String returns the number and the first 8 hexadecimal digits of the digest, for example
// "7-1a2b3c4d".
func (n Name) String() string {
	return fmt.Sprintf("%d-%08x", n.Number, n.Digest>>32)
}
