package types

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// IsMintedIn reports whether a node has written the whole content of a set in one start. It has minted all versions in
// that start, and no share of a counter carries what an earlier start has counted.
func IsMintedIn(set version.Siblings, node id.Node, start uint64) bool {
	isOther := func(a version.Actor) bool { return a.Node != node || a.Epoch.Start != start }
	for i := range set.Versions {
		v := &set.Versions[i]
		if isOther(v.Dot.Actor) {
			return false
		}
		if v.Kind != version.Count {
			continue
		}
		// A new share can carry amounts from an old disk. The counter may have been deleted since, and its tombstone
		// removed. If the share counted as new, the node would bring the deleted count back to the owners.
		if slices.ContainsFunc(partOf(v).share.carried, func(a amount) bool { return isOther(a.actor) }) {
			return false
		}
	}
	return len(set.Versions) > 0
}

// IsMember reports whether v is the addition of a member to a set. Its data then names the member.
func IsMember(v *version.Version) bool { return v.Kind == version.Part && headOf(v).typ == Set }
