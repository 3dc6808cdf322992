package expiry

import (
	"cmp"
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Never is the time of work that a key does not need.
const Never = math.MaxInt64

// Due has the times from which a key needs background work, or Never. They are stored in the due index, so a release may
// make the times of a given set later, but never earlier.
type Due struct {
	Drop    int64 // the next value expires whose data can be dropped
	Expired int64 // all content has expired, and the key can be removed
	Deleted int64 // the key was deleted, and its tombstones can be removed
	Hidden  int64 // the first life of a key that stays expires
}

// DueOf returns when a key needs background work. A key that keeps expired content (Key.Hides) is removed as a whole after its
// last life has expired. If it has a tombstone, its lives are removed first, because they need not wait as long as the tombstone.
func DueOf(set version.Siblings) Due {
	k, d := Of(set), Due{Never, Never, Never, Never}
	var latest int64 // of the deletes and expiries
	deleted, stays := false, len(set.Versions) == 0
	for i := range set.Versions {
		switch v := &set.Versions[i]; {
		case v.IsDelete():
			deleted, latest = true, max(latest, v.Timestamp)
		case v.IsLive() && !k.KeepsData(v):
			stays, d.Drop = true, min(d.Drop, cmp.Or(k.ExpiryOf(v), Never))
		case v.Dropped && !k.Hides:
			latest = max(latest, k.ExpiryOf(v))
		}
	}
	for _, l := range k.Lives {
		if k.Hides && l.HasContent {
			stays = stays || deleted || l.NeededUntil == 0
			latest = max(latest, l.NeededUntil)
		}
	}
	switch {
	case stays: // the key cannot be removed as a whole yet
	case deleted:
		d.Deleted = latest
		return d
	default:
		d.Expired = latest
	}
	// Only lives that expire before the whole key need a removal of their own.
	if hidden := k.Expiries(make([]int64, 0, UsualLives), d.Expired-1); len(hidden) > 0 {
		d.Hidden = hidden[0]
	}
	return d
}

// Expiries returns the different times at which lives become hidden, up to a time and in order. It uses the memory of room. Lives with
// the same expiry may have it from each other, so they are only removed together.
func (k *Key) Expiries(room []int64, until int64) []int64 {
	times := room[:0]
	for _, l := range k.Lives {
		if k.Hides && l.isHidden(until) {
			times = append(times, l.NeededUntil)
		}
	}
	for i := 0; k.late != nil && i < len(k.late.expiries); i++ {
		if at := k.late.expiries[i]; isPast(at, until) {
			times = append(times, at)
		}
	}
	slices.Sort(times)
	return slices.Compact(times)
}

func (l *Life) isHidden(at int64) bool {
	return l.matters() && isPast(l.NeededUntil, at) && l.Name != version.Unnamed
}
