package forget

import (
	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// This file has the tokens for clock entries of keys in use ("Clock entries" in the package
// documentation).

// entryToken is a token for the clock entries of a key. It is valid while no set is stored that has
// a version of an ended actor, other than the actors in the digest ended.
type entryToken struct {
	removal uint64 // its number
	ended   uint64 // digest of the ended actors with a version
	batch   uint64 // the token can be confirmed when this batch is durable
}

// ended reports whether an actor mints no more versions, because its process has ended. All members
// agree on this, because they compare their starts.
func (t *Tokens) ended(a version.Actor) bool {
	start, member := t.starts[a.Node]
	return !member || start != a.Epoch.Start
}

// endedDigest returns a digest of the ended actors that have a version in a set.
func (t *Tokens) endedDigest(set version.Siblings) uint64 {
	return digestOfActors(set.Minters(t.ended))
}

// digestOfActors returns a digest of some actors. It differs from the digests of sibling sets, whose
// encoding never begins with 0.
func digestOfActors(actors []version.Actor) uint64 {
	b := []byte{0}
	for _, a := range actors {
		b = append(append(b, a.String()...), '\n')
	}
	return xxhash.Sum64(b)
}

// updateEntryToken removes the entry token at a position if the new set has a version of another
// ended actor.
func (t *Tokens) updateEntryToken(at ring.Position, set version.Siblings) {
	token, ok := t.entries.get(at)
	if !ok {
		return
	}
	if digest := t.endedDigest(set); digest != digestOfActors(nil) && digest != token.ended {
		t.entries.drop(at)
	}
}

// prunable reports whether a clock is long and has entries of ended actors without a version.
func (t *Tokens) prunable(set version.Siblings) bool {
	return set.Clock.Len() > id.PruneClockEntries && !set.Replaced(t.ended).IsEmpty()
}

// confirmsEntries reports whether a digest is that of the ended actors with a version in this node's
// set and hint. It is not, if the request is about a whole sibling set.
func (t *Tokens) confirmsEntries(digest uint64, owner bool, set, hint version.Siblings) bool {
	hinted := t.endedDigest(hint)
	if !owner {
		return set.IsEmpty() && hinted == digest
	}
	return t.endedDigest(set) == digest && (hinted == digest || hinted == digestOfActors(nil))
}
