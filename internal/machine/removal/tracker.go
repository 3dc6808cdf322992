package removal

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// sweepInterval is the time between two searches for expired tracks.
const sweepInterval = time.Minute

// Tracker notes which keys of a shard change during removal rounds. The replica calls Changed for each change. A Tracker is only in
// memory, so a restart makes all rounds fail in which this node takes part.
type Tracker struct {
	layout  *ring.Layout // nil: there are no tracks
	tracks  map[ring.Partition][]*track
	sweepAt time.Duration // Mono
	dropped dropped
	crowded crowdedKeys

	roundCredit, expiryCredit credit
}

// track is what a holder keeps for one round. It goes by ring positions. If two keys have the same position, a change of either
// key keeps both, which is safe.
type track struct {
	round   uint64
	rules   kindRules
	serial  uint64 // see core.Tracked
	holders *holders
	silent  []id.Node     // see core.Track
	until   time.Duration // Mono, when the track expires

	// empty is set if this node is no owner, and has stored nothing of the partition when the track began. It then confirms all
	// keys without seeing them.
	empty     bool
	confirmed filter
	// digests replaces confirmed if the keys may be in use. It has the confirmed holders.endedDigest of each key.
	digests  map[ring.Position]uint64
	changed  filter // the confirmed keys that have changed since
	removing bool   // the current change is this round's own removal

	cuts map[ring.Position][]confirmedCuts // of an owner in a round for cuts
}

// NewTracker returns a Tracker without tracks.
func NewTracker() *Tracker {
	return &Tracker{tracks: make(map[ring.Partition][]*track), crowded: crowdedKeys{queued: make(map[string]bool)}}
}

// Changed notes a change. set is the new replica or hint at a position. It is empty if something was removed.
func (t *Tracker) Changed(at ring.Position, set version.Siblings) {
	t.earn(set)
	if len(t.tracks) == 0 {
		return
	}
	for _, k := range t.tracks[t.layout.At(at)] {
		if !k.removing && k.rules.invalidates(k, at, set) {
			// The confirmation of this key no longer holds. This node may have got a deleted value again, which would stay
			// if the round removed the tombstone, or a later expiry for a key that the round would remove.
			k.changed.add(at)
		}
	}
}

// NeedsWhole reports whether a round may look at the versions that Changed gets.
func (t *Tracker) NeedsWhole(at ring.Position) bool {
	return len(t.tracks) > 0 && slices.ContainsFunc(t.tracks[t.layout.At(at)], func(k *track) bool {
		_, confirmed := k.digests[at]
		return confirmed || k.empty
	})
}

// earn lets a delete, or a write with a TTL, pay for the removal of two such keys.
func (t *Tracker) earn(set version.Siblings) {
	const keys, readsInRound = 2, 2
	for i := range set.Versions {
		if v := &set.Versions[i]; v.Tombstone || v.Expires != 0 {
			t.expiryCredit.earn(keys * costOf(set))
			t.roundCredit.earn(keys * readsInRound * costOf(set))
			return
		}
	}
}

func costOf(set version.Siblings) int { return admission.ItemCost + set.Size() }

// addDigest tracks a key by a digest. It returns false if the key's position has another digest, perhaps of another key.
func (k *track) addDigest(key kvstore.Key, digest uint64) bool {
	if earlier, taken := k.digests[key.Position()]; taken {
		return earlier == digest
	}
	k.digests[key.Position()] = digest
	return true
}

// find returns the track of a round, or nil.
func (t *Tracker) find(p ring.Partition, round uint64) *track {
	for _, k := range t.tracks[p] {
		if k.round == round {
			return k
		}
	}
	return nil
}

// removeIf removes some tracks. It calls remove in any order.
func (t *Tracker) removeIf(remove func(ring.Partition, *track) bool) {
	for p, tracks := range t.tracks {
		t.tracks[p] = slices.DeleteFunc(tracks, func(k *track) bool { return remove(p, k) })
		if len(t.tracks[p]) == 0 {
			delete(t.tracks, p)
		}
	}
}

// expire removes what is no longer needed.
func (t *Tracker) expire(now time.Duration) {
	t.dropped.expire(now)
	if now >= t.sweepAt {
		t.sweepAt = now + sweepInterval
		t.removeIf(func(_ ring.Partition, k *track) bool { return k.until <= now })
	}
}

// next returns when expire is due.
func (t *Tracker) next() time.Duration {
	if len(t.tracks) == 0 {
		return t.dropped.next()
	}
	return min(t.sweepAt, t.dropped.next())
}
