package expiry

import (
	"slices"
	"sort"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// This file has the rules for late additions: what a node has added to a life after a deadline that it had not heard of.

// lateness is what a key with late additions needs to find their expiries.
type lateness struct {
	ttls     []*version.Version // see version.Version.IsLateTTL
	lenders  periods            // of sets and maps
	expiries []int64            // at which a part of a life becomes hidden
}

// HasLate reports whether the content of a life may have different expiries, because a part of it is late.
func (k *Key) HasLate() bool { return k.late != nil }

// isLate reports whether content with a timestamp was added after the life's deadline.
func (l *Life) isLate(timestamp int64) bool {
	// A deadline can be past when a client sets it, or when a life begins. It still holds for what is there by then.
	return isPast(l.Expires, timestamp) && timestamp > max(l.ttlSetAt, l.Born)
}

func (l *Life) hasLate() bool { return l.hasLateTTL || l.isLate(l.written) }

// findLate sets k.late, and NeededUntil of each life.
func (k *Key) findLate(set version.Siblings) {
	if k.Hides && slices.ContainsFunc(k.Lives, func(l Life) bool { return l.hasLate() || l.lentUntil != 0 }) {
		k.late = &lateness{lenders: periodsOf(k.Lives, true)}
		for i := range k.Lives {
			if l := &k.Lives[i]; l.hasLate() {
				limitLateCounts(k.Lives, l)
			}
		}
	}
	for i := range k.Lives {
		l := &k.Lives[i]
		l.NeededUntil = l.Expires
		if l.lentUntil != 0 {
			l.NeededUntil = Later(l.Expires, l.lentUntil)
			k.late.expiries = append(k.late.expiries, l.Expires)
		}
	}
	if k.late != nil {
		k.addLateContent(set)
	}
}

// addLateContent takes the expiries of the content of the lives with late additions into account.
func (k *Key) addLateContent(set version.Siblings) {
	for i := range set.Versions {
		if v := &set.Versions[i]; v.IsLateTTL() {
			k.late.ttls = append(k.late.ttls, v)
		}
	}
	for i := range k.Lives {
		if l := &k.Lives[i]; l.hasLate() && l.HasContent {
			l.NeededUntil = max(1, l.lentUntil) // late TTLs can end all its content before l.Expires
		}
	}
	for i := range set.Versions {
		v := &set.Versions[i]
		if v.Tombstone {
			continue
		}
		if l := k.Find(v.LifeOf()); l.hasLate() {
			expires := k.ExpiryOf(v)
			l.NeededUntil = Later(l.NeededUntil, expires)
			if !slices.Contains(k.late.expiries, expires) {
				k.late.expiries = append(k.late.expiries, expires)
			}
		}
	}
}

// lateExpiryOf is ExpiryOf for the content of a life that has late additions.
func (k *Key) lateExpiryOf(v *version.Version, l *Life) int64 {
	isLate := v.Born != 0 && l.isLate(v.Timestamp)
	expires, hasTTL := k.late.ttlOf(v)
	switch {
	case hasTTL && l.hasExpiry && !isLate: // an extension of the whole life is concurrent with the late TTL
		return Later(expires, l.Expires)
	case hasTTL:
		return expires
	case !isLate:
		return l.Expires
	}

	// On one server the addition would have begun a new key. So it survives the deadline, and has the expiry that its writer knew.
	if v.Expires > v.Timestamp {
		expires = v.Expires
	} else if v.IsShare() {
		expires = l.lateCountsExpire
	}
	if l.Name.IsSetOrMap() {
		// Other lives may have begun since the deadline. The addition is a part of their key, and expires with it.
		if p := k.late.lenders.at(v.Timestamp); !isPast(expires, p.born) {
			expires = max(expires, p.expires)
		}
	}
	return expires
}

// ttlOf returns the expiry that late TTLs give to some content.
func (x *lateness) ttlOf(v *version.Version) (expires int64, found bool) {
	for _, ttl := range x.ttls {
		isInTime := !isPast(ttl.Expires, v.Timestamp) || v.Timestamp <= ttl.Timestamp
		if ttl.Life != v.Life || v.Timestamp < -ttl.Born || !isInTime {
			continue
		}
		if !found {
			expires, found = ttl.Expires, true
		}
		expires = Later(expires, ttl.Expires)
	}
	return expires, found
}

// limitLateCounts lets the late counts of a life last for the length of the TTL that they have missed. A share has all increments
// of its node, also those from before the deadline. If it stayed, a rate limiter would block its user for ever.
func limitLateCounts(all []Life, l *Life) {
	if l.Own != 0 {
		l.lateCountsExpire = l.written + l.length()
		return
	}
	var lender *Life
	for i := range all {
		other := &all[i]
		wasMissed := other.Own != 0 && other.Expires > l.Born && other.Expires <= l.written
		if other.lends(l.Name.IsSetOrMap()) && wasMissed && (lender == nil || other.length() >= lender.length()) {
			lender = other
		}
	}
	if lender != nil {
		l.lateCountsExpire = l.written + lender.length()

		// If a round removed the lender first, the counts would no longer be late, and would never expire.
		lender.lentUntil = max(lender.lentUntil, l.lateCountsExpire)
	}
}

// length returns the length of the life's own TTL.
func (l *Life) length() int64 {
	if l.hasExpiry {
		return max(1, l.ttlLength)
	}
	return max(1, l.Own-l.Born)
}

// lends reports whether content without a TTL takes the expiry of this life. ofSetOrMap says which type that content has.
func (l *Life) lends(ofSetOrMap bool) bool {
	if ofSetOrMap {
		return l.joins() && l.Expires != 0
	}
	return l.isCounter() && l.Own != 0
}

// period says that the lives that were born until a time expire at another time at the latest.
type period struct{ born, expires int64 }

// periods is sorted by both times.
type periods []period

// periodsOf returns the periods of the lives that lend their expiries. It never returns nil.
func periodsOf(all []Life, ofSetOrMap bool) periods {
	list := periods{}
	var latest int64
	for i := range all {
		if l := &all[i]; l.lends(ofSetOrMap) && l.Expires > latest {
			list, latest = append(list, period{l.began(), l.Expires}), l.Expires
		}
	}
	return list
}

// at returns the period that includes a time and lasts longest, or else the next one. It is zero if there is none.
func (list periods) at(t int64) period {
	current := sort.Search(len(list), func(i int) bool { return list[i].born > t }) - 1
	for _, p := range list[max(0, current):] {
		if p.expires > t {
			return p
		}
	}
	return period{}
}

// IsOver reports whether a life is visible only through its late additions. A change must then begin a new life. If it continued
// this one, it would be late too, and each increment would put off the expiry of the count.
func (w *View) IsOver(name version.Life) bool {
	if w.late == nil {
		return false
	}
	l := w.Find(name)
	return l.lateCountsExpire != 0 && l.neverHadTTL() && l.isCounter() || w.needsLateTTL(l)
}

// needsLateTTL reports whether an expiry version for the whole life would bring back content that has expired.
func (w *View) needsLateTTL(l *Life) bool {
	return l.hasLate() && isPast(l.Expires, w.At) || l.hasLateTTL && !l.hasExpiry
}

// lateFrom returns the time from which a new late TTL must hold, to cover the visible content of a life and the late TTLs that it replaces.
func (w *View) lateFrom(set version.Siblings, name version.Life) int64 {
	from := int64(Never)
	for i := range set.Versions {
		switch v := &set.Versions[i]; {
		case v.Life != name:
		case v.IsLateTTL() && !isPast(v.Expires, w.At):
			from = min(from, -v.Born)
		case !v.Tombstone && !w.HasExpired(v, w.At):
			from = min(from, v.Timestamp)
		}
	}
	return max(1, from)
}

// isRemovable reports whether a round may remove a version, which is not a delete, of a life that has expired until a time. Expired
// content does not wait for the late additions to its life. The expiry versions do, because they say what is late.
func (k *Key) isRemovable(v *version.Version, until int64) bool {
	l := k.Find(v.LifeOf())
	if k.late == nil || !l.hasLate() || v.Tombstone {
		return l.isHidden(until)
	}
	return isPast(k.ExpiryOf(v), until) && l.lentUntil <= until
}
