package types

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// SeparateSeen prepares the versions that an actor has minted since a clock for a cut. A put that replaces a counter has the
// amounts that it has seen, and those of earlier deletes. If a cut removed them, deleted increments would count again. So they move
// to a tombstone, which cuts leave alone. added covers these tombstones.
func SeparateSeen(set version.Siblings, since version.Clock, actor version.Actor) (_ version.Siblings, added version.Clock) {
	var tombstones []version.Write
	for i := range set.Versions {
		v := set.Versions[i]
		if v.Kind != version.Count || v.Tombstone || v.Dot.Actor != actor || since.Covers(v.Dot) || headOf(&v).counts {
			continue
		}
		p := partOf(&v)
		seen := part{typ: p.typ, field: p.field, seen: p.seen}
		p.seen = nil
		if p.typ == Value {
			v.Kind, v.Life, v.Born, v.Data = version.Value, 0, 0, p.text
		} else {
			v.Kind, v.Data = version.Part, p.encode()
		}
		if tombstones == nil {
			set = version.Siblings{Clock: set.Clock, Versions: slices.Clone(set.Versions)}
		}
		set.Versions[i] = v
		tombstones = append(tombstones, version.Write{ID: v.WriteID, Timestamp: v.Timestamp, Tombstone: true, Kind: version.Count, Data: seen.encode()})
	}
	if tombstones == nil {
		return set, added
	}
	set, first := set.PutAll(version.Clock{}, actor, tombstones)
	return set, version.RangeClock(actor, first, len(tombstones))
}
