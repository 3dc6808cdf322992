package expiry

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// UsualLives is enough for the lives of most keys. So many are kept on the stack.
const UsualLives = 16

// Key has the lives of a key. It does not depend on the time. Its methods take only versions of the set that it was made of.
type Key struct {
	Lives []Life // empty if the key does not hide and no version names a life
	Hides bool   // expired members, fields and shares keep their data; Lives is in the order of births
}

// Life describes one life of a key. Like all times of this package, its times are in Unix nanoseconds.
type Life struct {
	Name version.Life
	Born int64
	// Own is the expiry that clients have given to this life, and Expires the one that holds. 0 means never.
	Own, Expires int64
	HasContent   bool // false if only expiry versions and links are left

	hasExpiry, hasPut bool
	isFresh           bool  // its only expiry version is a fresh start; see version.Version.IsFreshStart
	ttlSetAt          int64 // the latest timestamp of its expiry versions
	linkedUntil       int64 // the timestamp of its latest link, or 0; see View.Links
	written           int64 // the latest timestamp of its content
}

// Of returns the lives of a set. It is small enough to be inlined, which keeps them on the caller's stack.
func Of(set version.Siblings) Key { return collect(set, false, make([]Life, 0, UsualLives)) }

// collect is Of with the memory of room. With alwaysHides, even a set without births hides.
func collect(set version.Siblings, alwaysHides bool, room []Life) Key {
	if !alwaysHides && !set.HasLives() {
		return Key{}
	}
	k := Key{Lives: room, Hides: alwaysHides || set.Hides()}
	for i := range set.Versions {
		v := &set.Versions[i]
		if v.IsDelete() {
			continue
		}
		name := v.LifeOf()
		l := k.Find(name)
		if l == nil {
			k.Lives = append(k.Lives, Life{Name: name, Born: bornUnknown})
			l = &k.Lives[len(k.Lives)-1]
		}
		l.add(v)
	}
	if k.Hides && len(k.Lives) > 1 {
		// Nodes that have not heard of each other can begin overlapping lives, which clients see as one key. If each
		// life kept its own expiry, a part of the key would expire before the rest.
		slices.SortFunc(k.Lives, func(a, b Life) int { return cmp.Or(cmp.Compare(a.began(), b.began()), cmp.Compare(a.Name, b.Name)) })
		joinSetsAndMaps(k.Lives)
		joinFreshLives(k.Lives)
		joinCounters(k.Lives)
	}
	return k
}

// Find returns the life with a name, or nil.
func (k *Key) Find(name version.Life) *Life {
	for i := range k.Lives {
		if k.Lives[i].Name == name {
			return &k.Lives[i]
		}
	}
	return nil
}

// add adds a version of the life. Expiry versions override the time in the other versions. Of concurrent ones the latest
// time holds, and any time wins over "never".
func (l *Life) add(v *version.Version) {
	isExpiry := v.Kind == version.Expiry && !v.IsLink()
	if isExpiry {
		l.isFresh = !l.hasExpiry && v.IsFreshStart()
		l.ttlSetAt = max(l.ttlSetAt, v.Timestamp)
	}
	switch {
	case isExpiry && !l.hasExpiry:
		l.hasExpiry, l.Own = true, v.Expires
	case isExpiry || !l.hasExpiry:
		l.Own = max(l.Own, v.Expires)
	}
	l.Expires, l.Born = l.Own, max(l.Born, v.Born)
	switch {
	case v.IsLink():
		l.linkedUntil = max(l.linkedUntil, v.Timestamp)
	case v.IsPut():
		l.HasContent, l.hasPut, l.Born = true, true, max(l.Born, v.Timestamp)
	case !isExpiry:
		l.HasContent, l.written = true, max(l.written, v.Timestamp, v.Born)
	}
}

func isPast(expires, at int64) bool { return expires != 0 && expires <= at }

// matters reports whether the life has content or a link.
func (l *Life) matters() bool { return l.HasContent || l.linkedUntil != 0 }

// began returns when the life began, for comparisons with other lives. Links are written and compared with Born itself.
func (l *Life) began() int64 {
	bornAfterExpiry := l.Own != 0 && l.Own <= l.Born
	if l.Name.IsSetOrMap() && bornAfterExpiry {
		// A clock that was ahead has written this birth. The lives that begin after the expiry would look older than
		// this one and take its expiry, so their acknowledged members would read as expired.
		return l.Own - 1
	}
	return l.Born
}

// neverHadTTL reports whether no client has set or removed the TTL of the life. A put always does one of both.
func (l *Life) neverHadTTL() bool { return l.Own == 0 && !l.hasExpiry && !l.hasPut }

// joins reports whether the life of a set or map expires together with those that it overlaps.
func (l *Life) joins() bool {
	wasPersisted := l.Own == 0 && !l.neverHadTTL()
	if wasPersisted {
		// A client has removed the TTL. If the life took that of another life, the key would still expire.
		return false
	}
	return l.Name.IsSetOrMap() && l.Born != bornUnknown && l.matters()
}

// joinSetsAndMaps gives each group of overlapping lives of sets and maps its latest expiry.
func joinSetsAndMaps(all []Life) {
	for len(all) > 0 {
		n, expires := firstGroup(all)
		for i := range all[:n] {
			if all[i].joins() {
				all[i].Expires = expires
			}
		}
		all = all[n:]
	}
}

// firstGroup returns the index at which the second group begins, and the expiry of the first one.
func firstGroup(all []Life) (n int, expires int64) {
	var group Life
	for i := range all {
		l := &all[i]
		if !l.joins() {
			continue
		}
		wasEmptied := !group.HasContent && l.Born > group.linkedUntil

		// A life joins if it overlaps any life of the group, not only the first. Otherwise the older members of a key
		// whose TTL was extended several times would expire before the TTL that the key shows.
		hadExpired := isPast(group.Expires, l.began())
		if group.matters() && (wasEmptied || hadExpired) {
			return i, group.Expires
		}
		group.Expires = max(group.Expires, l.Own)
		group.HasContent = group.HasContent || l.HasContent
		group.linkedUntil = max(group.linkedUntil, l.linkedUntil)
	}
	return len(all), group.Expires
}

// joinFreshLives gives each life with a fresh start the expiry of the first overlapping life whose TTL is newer than the
// TTLs of the emptied key. Otherwise half of a key that two nodes have created again would never expire.
func joinFreshLives(all []Life) {
	for i := range all {
		fresh := &all[i]
		if !fresh.isFresh {
			continue
		}
		for _, other := range all {
			overlaps := other.Expires > fresh.Born && (other.HasContent || other.linkedUntil >= fresh.Born)
			if other.joins() && overlaps && other.ttlSetAt > fresh.ttlSetAt {
				fresh.Expires = other.Expires
				break
			}
		}
	}
}

func (l *Life) isCounter() bool { return !l.Name.IsSetOrMap() && l.HasContent }

// joinCounters lets each life of a counter last as long as the older lives that it overlaps.
func joinCounters(all []Life) {
	var latest int64 // of the older lives
	for i := range all {
		l := &all[i]
		if !l.isCounter() || l.Own == 0 || l.Born == bornUnknown {
			continue
		}
		overlapsOlder := l.Born < latest
		if overlapsOlder && !l.hasPut {
			// Only the younger life is extended. The windows of a rate limiter in two datacentres overlap in turn, and
			// none would ever expire if each also extended the one before it.
			l.Expires = max(l.Own, latest)
		}
		latest = max(latest, l.Own)
	}
	for i := range all {
		if l := &all[i]; l.isCounter() && l.neverHadTTL() {
			// A node has counted without knowing the counter's TTL. That count expires with the rest. Otherwise the
			// next period would begin with it, and never expire.
			l.Expires = counterExpiryAt(all, l.written)
		}
	}
}

// counterExpiryAt returns the latest expiry of the lives that a counter had at a time, or else that of its next life.
func counterExpiryAt(all []Life, at int64) (expires int64) {
	for i := range all {
		l := &all[i]
		if l.isCounter() && l.Own > at && (l.Born <= at || expires == 0) {
			expires = max(expires, l.Expires)
		}
	}
	return expires
}
