package types

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// HasAll reports whether a key exists at a time and, if it is a set or map, has all members or fields with these names.
func HasAll(set version.Siblings, at int64, names Names) bool {
	typ, fields := Read(set, at)
	if typ == None || typ == Value {
		return typ == Value
	}
	for _, name := range names {
		isNamed := func(f Field) bool { return hashName(f.Name) == name }
		if !slices.Contains(NoNames(), name) && !slices.ContainsFunc(fields, isNamed) {
			return false
		}
	}
	return true
}
