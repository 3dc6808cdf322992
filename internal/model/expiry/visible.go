package expiry

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// ExpiryOf returns the expiry that holds for a value, part or count, or 0 if it never expires.
func (k *Key) ExpiryOf(v *version.Version) int64 {
	if len(k.Lives) == 0 || v.Tombstone {
		return v.Expires
	}
	l := k.Find(v.LifeOf())
	if k.late != nil && l.hasLate() {
		return k.lateExpiryOf(v, l)
	}
	if l.hasExpiry || k.Hides && l.Name != version.Unnamed {
		return l.Expires
	}
	return k.oldExpiryOf(v, l)
}

// HasExpired reports whether v has expired at a time. A copy that was dropped has expired at any time, and a tombstone at none.
func (k *Key) HasExpired(v *version.Version, at int64) bool {
	return v.Dropped || !v.Tombstone && isPast(k.ExpiryOf(v), at)
}

// View is a key at the time of one read or change of a counter, set or map.
type View struct {
	Key
	At int64 // the caller's time, or a slightly later one; see latestBirth

	lapsed int64 // see hasLapsed
}

// At returns the view of a set at a time.
func At(set version.Siblings, at int64) View { return viewOf(collect(set, false, nil), set, at) }

// ForChange is At for a change of members, fields or shares. In this view the data of old releases hides too, so the change
// leaves its expired content alone.
func ForChange(set version.Siblings, at int64) View {
	return viewOf(collect(set, true, nil), set, at)
}

func viewOf(k Key, set version.Siblings, at int64) View {
	if k.Hides {
		at = max(at, k.latestBirth(at))
	}
	return View{Key: k, At: at, lapsed: k.lapsedBefore(set, at)}
}

// latestBirth returns the latest birth or link that a right clock can have written until a time.
func (k *Key) latestBirth(at int64) (latest int64) {
	for _, l := range k.Lives {
		born := max(l.Born, l.linkedUntil)
		isPlausible := born-at <= int64(id.MaxClockError)
		if isPlausible {
			// A node whose clock is a little behind goes by this time. Otherwise it would show the expired life beside
			// the new one, and a new TTL would extend both.
			latest = max(latest, born)
		}
	}
	return latest
}

// IsGone reports whether v was deleted or has expired. isShare says that v is a share of a counter that is not in a map.
func (w *View) IsGone(v *version.Version, isShare bool) bool {
	return !v.IsLive() || isPast(w.ExpiryOf(v), w.At) || isShare && w.hasLapsed(v)
}

// IsHidden reports whether a change must leave a version that is gone.
func (w *View) IsHidden(v *version.Version) bool {
	if !w.Hides || v.Tombstone {
		return false
	}
	// The version has expired here, but another node may have extended its life. If a change replaced it, adding one
	// member would delete all others from a key that has not expired.
	return v.Life != 0 || v.Kind == version.Value
}

// Exists reports whether the key has a value, part or count that has not expired at a time.
func Exists(set version.Siblings, at int64) bool {
	k := Of(set)
	return slices.ContainsFunc(set.Versions, func(v version.Version) bool { return !v.Tombstone && !k.HasExpired(&v, at) })
}

// IsGone reports whether the key has versions, and all are tombstones or expire until a time. It does not matter
// whether their data was dropped, because the clock of another node may have decided that.
func IsGone(set version.Siblings, at int64) bool {
	k := Of(set)
	lasts := func(v version.Version) bool { return !v.Tombstone && !isPast(k.ExpiryOf(&v), at) }
	return len(set.Versions) > 0 && !slices.ContainsFunc(set.Versions, lasts)
}

// DependsOnTime reports whether the time decides what the key has: something has an expiry, and was not dropped.
func DependsOnTime(set version.Siblings) bool {
	k := Of(set)
	return slices.ContainsFunc(set.Versions, func(v version.Version) bool { return v.IsLive() && k.ExpiryOf(&v) != 0 })
}

// HasContent reports whether a key has anything but tombstones. With onlyValues, sets and maps do not count.
func HasContent(set version.Siblings, onlyValues bool) bool {
	// Expired content counts, because another node may have extended its TTL. If a delete skipped such a key, the
	// content would come back when the extension arrives.
	return slices.ContainsFunc(set.Versions, func(v version.Version) bool {
		return !v.Tombstone && (!onlyValues || !v.LifeOf().IsSetOrMap())
	})
}

// CountUnexpired returns the number of versions that have not expired at a time.
func CountUnexpired(set version.Siblings, at int64) (n int) {
	k := Of(set)
	for i := range set.Versions {
		if !k.HasExpired(&set.Versions[i], at) {
			n++
		}
	}
	return n
}

// ReadAt returns the set as a reader sees it at a time. Each value has the expiry that holds for it. Expired values and
// expiry versions are plain tombstones. The result must not be stored or merged.
func ReadAt(set version.Siblings, at int64) version.Siblings {
	k, out := Of(set), set
	for i := range set.Versions {
		v := &set.Versions[i]
		if v.Kind == version.Expiry || k.HasExpired(v, at) {
			*edit(&out, v, i) = version.Version{Dot: v.Dot, WriteID: v.WriteID, Timestamp: v.Timestamp, Tombstone: true}
		} else if expires := k.ExpiryOf(v); expires != v.Expires {
			edit(&out, v, i).Expires = expires
		}
	}
	return out
}

// edit returns version i of a set for modification. If that is still the immutable original, it first copies the versions.
func edit(set *version.Siblings, original *version.Version, i int) *version.Version {
	if &set.Versions[i] == original {
		*set = version.Siblings{Clock: set.Clock, Versions: slices.Clone(set.Versions)}
	}
	return &set.Versions[i]
}
