package exec

import (
	"bytes"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// fewKeys is the number of keys up to which a search is faster than a map.
const fewKeys = 16

// Distinct returns keys without repetitions and empty names. It stops when it has more than a transaction can use.
func Distinct(keys [][]byte) [][]byte {
	if len(keys) == 1 && len(keys[0]) > 0 {
		return keys
	}
	var distinct KeySet
	for _, key := range keys {
		if len(distinct.Keys) <= clientop.MaxTransactionKeys && len(key) > 0 {
			distinct.Add(key)
		}
	}
	return distinct.Keys
}

// Contains reports whether a key is among some keys.
func Contains(keys [][]byte, key []byte) bool {
	return slices.ContainsFunc(keys, func(other []byte) bool { return bytes.Equal(other, key) })
}

// KeySet has different keys in the order in which they were added. The zero value is empty.
type KeySet struct {
	Keys  [][]byte
	names map[string]bool // of the first keys; nil while there are few
}

// Has reports whether the set has a key.
func (s *KeySet) Has(key []byte) bool {
	if len(s.Keys) <= fewKeys {
		return Contains(s.Keys, key)
	}
	if s.names == nil {
		s.names = make(map[string]bool, 2*len(s.Keys))
	}
	for _, added := range s.Keys[len(s.names):] {
		s.names[string(added)] = true
	}
	return s.names[string(key)]
}

// Add adds a key unless the set has it, and reports whether it did.
func (s *KeySet) Add(key []byte) bool {
	isNew := !s.Has(key)
	if isNew {
		s.Keys = append(s.Keys, key)
	}
	return isNew
}
