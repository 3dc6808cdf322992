package kvstore

import (
	"bytes"
	"slices"
)

// KeyRange is the range [From, To) of store keys. The bounds need not be valid keys.
type KeyRange struct{ From, To []byte }

// StartAfter returns where a scan that begins at from continues after a store key.
func StartAfter(from, after []byte) []byte {
	if bytes.Compare(after, from) < 0 {
		return from
	}
	return append(slices.Clip(after), 0)
}

// PrefixEnd returns the lowest bytes above all that have a prefix, or nil if there are none.
func PrefixEnd(prefix []byte) []byte {
	for i, b := range slices.Backward(prefix) {
		if b != 0xff {
			return append(bytes.Clone(prefix[:i]), b+1)
		}
	}
	return nil
}
