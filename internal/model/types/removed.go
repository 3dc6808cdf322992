package types

import (
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// AppendRemovedAmounts appends a digest of the amounts that a removal has seen without the share that may carry them now. It appends
// nothing if there are none. leaving has the clock entries that a round would remove.
//
// A share absorbs what it carries when these entries are gone. Its node must know such a removal by then, because the removal could
// not cancel the amount afterwards.
func AppendRemovedAmounts(b []byte, set version.Siblings, leaving version.Clock) []byte {
	var hashes []uint64
	for i := range set.Versions {
		v := &set.Versions[i]
		if v.Kind != version.Count || !headOf(v).hasSeen {
			continue
		}
		p := partOf(v)
		for _, a := range p.seen {
			// If the removal has also seen a share whose actor stays, that share carries the amount, or nothing absorbs it yet.
			stays := func(o amount) bool {
				return o.actor.Node == a.actor.Node && set.Clock.Max(o.actor) > 0 && leaving.Max(o.actor) == 0
			}
			if leaving.Max(a.actor) > 0 && !slices.ContainsFunc(p.seen, stays) {
				hashes = append(hashes, xxhash.Sum64(appendAmounts(appendBytes(nil, p.field), []amount{a})))
			}
		}
	}
	slices.Sort(hashes)
	for _, hash := range slices.Compact(hashes) { // concurrent increments take over the same amounts
		b = binary.BigEndian.AppendUint64(b, hash)
	}
	return b
}
