package expiry

import "github.com/dynamo-kv/dynamo/internal/model/version"

// bornUnknown is the birth of a life that began before release 0.5. Such a life extends no other life, and none extends it.
const bornUnknown = 1

// HasBirth reports whether v says when its life began. Only such a life needs links.
func HasBirth(v *version.Version) bool { return v.Born > bornUnknown }

// oldExpiryOf is ExpiryOf for a life without an expiry version, if the life has no name (release 0.2) or its key does not
// hide (before release 0.5). Each version then has its own expiry. A share without one expires with the rest of the counter, if
// it was written before that time and its life has no put. Otherwise a counter that two nodes have begun at once would never expire.
func (k *Key) oldExpiryOf(v *version.Version, l *Life) (expires int64) {
	isShare := v.Kind == version.Count && l.isCounter()
	if !isShare || v.Expires != 0 || l.hasPut {
		return v.Expires
	}
	for _, other := range k.Lives {
		if other.isCounter() && other.Own >= v.Timestamp {
			expires = max(expires, other.Own)
		}
	}
	return expires
}

// lapsedBefore returns the latest expiry of an unnamed count that has expired at a time.
func (k *Key) lapsedBefore(set version.Siblings, at int64) (latest int64) {
	for i := range set.Versions {
		if v := &set.Versions[i]; v.Kind == version.Count && v.Life == 0 && k.HasExpired(v, at) {
			latest = max(latest, k.ExpiryOf(v))
		}
	}
	return latest
}

// hasLapsed reports whether an unnamed share without a TTL was written before another one expired. It has then expired too.
// Otherwise the next period would begin with it, and might never expire.
func (w *View) hasLapsed(v *version.Version) bool {
	return v.Life == 0 && v.Timestamp <= w.lapsed && w.ExpiryOf(v) == 0
}

// joinOldCounters lets each life that release 0.9 may have begun last as long as the older lives of its counter that it overlaps.
// That release did so for all lives, and an upgrade must not let them expire earlier.
func joinOldCounters(all []Life) {
	var latest int64 // of the older lives
	for i := range all {
		l := &all[i]
		if !l.isCounter() || l.Own == 0 || l.Born == bornUnknown {
			continue
		}
		mayBeOld := !l.Name.IsCounter() && !l.hasPut
		if mayBeOld && l.Born < latest {
			l.Expires = max(l.Own, latest)
		}
		latest = max(latest, l.Own)
	}
}
