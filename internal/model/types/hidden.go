package types

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Removable returns the versions that a removal round can take from a key: expiry.Removable, unless counters need them. copies has
// all different copies of the key, beginning with that of the node that removes them.
func Removable(copies []version.Siblings, b expiry.Bounds) version.Clock {
	var merged version.Siblings
	for _, set := range copies {
		var err error
		if merged, err = version.Merge(merged, set); err != nil {
			return version.Clock{}
		}
	}
	versions := expiry.Removable(copies, merged, b, func(*version.Version) bool { return false })

	// A node that has missed a delete, or was not asked, may go on counting in the deleted share.
	isBehind := func(set version.Siblings) bool { return !set.Clock.Dominates(versions) }
	if b.BornAfter != 0 || slices.ContainsFunc(copies, isBehind) || cancelsOthers(merged, versions) {
		return expiry.Removable(copies, merged, b, func(v *version.Version) bool { return headOf(v).hasSeen })
	}
	return versions
}

// cancelsOthers reports whether some versions record the delete of a share that has continued in one of the other versions.
func cancelsOthers(set version.Siblings, some version.Clock) bool {
	type counter struct {
		field string
		actor version.Actor
	}
	// The caller must keep such versions. Only they say how much of the continued share was deleted, and without
	// them the deleted amount would count again.
	deleted := make(map[counter]uint64) // the first of the latest deleted share
	for i := range set.Versions {
		if v := &set.Versions[i]; headOf(v).hasSeen && some.Covers(v.Dot) {
			for _, a := range partOf(v).seen {
				c := counter{string(nameOf(v)), a.actor}
				deleted[c] = max(deleted[c], a.first)
			}
		}
	}
	return len(deleted) > 0 && slices.ContainsFunc(set.Versions, func(v version.Version) bool {
		isDeleted := func(a amount) bool { return a.first <= deleted[counter{string(nameOf(&v)), a.actor}] }
		return headOf(&v).counts && !some.Covers(v.Dot) && slices.ContainsFunc(amounts([]share{partOf(&v).share}), isDeleted)
	})
}
