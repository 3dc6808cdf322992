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

	byName map[version.Life]int // the indexes in Lives, if there are more than UsualLives; never iterated
	late   *lateness            // nil unless something was added after its life's deadline
}

// Life describes one life of a key. Like all times of this package, its times are in Unix nanoseconds.
type Life struct {
	Name version.Life
	Born int64
	// Own is the expiry that clients have given to this life, and Expires the one that holds. 0 means never. Late additions
	// have other expiries; see Key.ExpiryOf.
	Own, Expires int64
	// NeededUntil is when all its content has expired, and all late counts that have taken the length of its TTL. 0 means never.
	NeededUntil int64
	HasContent  bool // false if only expiry versions and links are left

	hasExpiry, hasPut bool
	hasLateTTL        bool  // see version.Version.IsLateTTL
	isFresh           bool  // its only expiry version is a fresh start; see version.Version.IsFreshStart
	ttlSetAt          int64 // the latest timestamp of its expiry versions
	ttlLength         int64 // the longest time from one of these timestamps to its deadline
	linkedUntil       int64 // the timestamp of its latest link, or 0; see View.Links
	written           int64 // the latest timestamp of its content
	lateCountsExpire  int64 // when its late counts expire whose writers knew no TTL, or 0
	lentUntil         int64 // the latest lateCountsExpire of the other lives that have taken its ttlLength, or 0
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
			k.indexFrom(len(k.Lives) - 1)
		}
		l.add(v)
	}
	if k.Hides && len(k.Lives) > 1 {
		// Nodes that have not heard of each other can begin overlapping lives, which clients see as one key. If each
		// life kept its own expiry, a part of a set or map would expire before the rest.
		slices.SortFunc(k.Lives, func(a, b Life) int { return cmp.Or(cmp.Compare(a.began(), b.began()), cmp.Compare(a.Name, b.Name)) })
		k.indexFrom(0)
		joinSetsAndMaps(k.Lives)
		joinFreshLives(k.Lives)
		joinOldCounters(k.Lives)
		lendToCounters(k.Lives)
	}
	k.findLate(set)
	return k
}

// indexFrom updates byName after the lives from an index on have changed.
func (k *Key) indexFrom(first int) {
	if len(k.Lives) <= UsualLives {
		return
	}
	if k.byName == nil {
		k.byName, first = make(map[version.Life]int, 4*UsualLives), 0
	}
	for i := first; i < len(k.Lives); i++ {
		k.byName[k.Lives[i].Name] = i
	}
}

// Find returns the life with a name, or nil.
func (k *Key) Find(name version.Life) *Life {
	if k.byName != nil {
		if i, found := k.byName[name]; found {
			return &k.Lives[i]
		}
		return nil
	}
	for i := range k.Lives {
		if k.Lives[i].Name == name {
			return &k.Lives[i]
		}
	}
	return nil
}

// add adds a version of the life. Expiry versions override the time in the other versions.
func (l *Life) add(v *version.Version) {
	switch {
	case v.IsLateTTL():
		l.hasLateTTL = true
		return
	case v.IsLifeTTL():
		l.addTTL(v)
	case !l.hasExpiry:
		l.Own = max(l.Own, v.Expires)
	}
	l.Expires, l.Born = l.Own, max(l.Born, v.Born)
	switch {
	case v.IsLink():
		l.linkedUntil = max(l.linkedUntil, v.Timestamp)
	case v.IsPut():
		l.HasContent, l.hasPut, l.Born = true, true, max(l.Born, v.Timestamp)
	case v.Kind != version.Expiry:
		l.HasContent, l.written = true, max(l.written, v.Timestamp, v.Born)
	}
}

// addTTL adds an expiry version of the life.
func (l *Life) addTTL(v *version.Version) {
	own := v.Expires
	if l.hasExpiry {
		// The versions are concurrent. If a deadline won over "never", or the later timestamp won, a TTL could destroy
		// content that another client has extended.
		own = Later(l.Own, own)
	}
	l.isFresh = !l.hasExpiry && v.IsFreshStart()
	l.hasExpiry, l.Own = true, own
	l.ttlSetAt = max(l.ttlSetAt, v.Timestamp)
	l.ttlLength = max(l.ttlLength, v.Expires-v.Timestamp)
}

// Later returns the later of two expiries, where 0 means never.
func Later(a, b int64) int64 {
	if a == 0 || b == 0 {
		return 0
	}
	return max(a, b)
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

// end returns Own for comparisons with other lives: Never if a client has removed the TTL, and 0 if the life never had one.
func (l *Life) end() int64 {
	if l.Own == 0 && l.hasExpiry && !l.isFresh {
		return Never
	}
	return l.Own
}

// joins reports whether the life of a set or map expires together with those that it overlaps.
func (l *Life) joins() bool {
	return l.Name.IsSetOrMap() && l.Born != bornUnknown && l.matters() && !l.isFresh
}

// joinSetsAndMaps gives each group of overlapping lives of sets and maps its latest expiry.
func joinSetsAndMaps(all []Life) {
	for len(all) > 0 {
		n, expires := firstGroup(all)
		if expires == Never {
			expires = 0
		}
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
		group.Expires = max(group.Expires, l.end())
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

// lendToCounters gives each life of a counter that never had a TTL the expiry of the lives that it overlaps. All other lives keep
// their own expiries, so that no merge brings back a count that has expired by its own TTL.
func lendToCounters(all []Life) {
	var lenders periods
	for i := range all {
		l := &all[i]
		if !l.isCounter() || !l.neverHadTTL() {
			continue
		}
		if lenders == nil {
			lenders = periodsOf(all, false)
		}
		// A node has counted without knowing the counter's TTL. That count expires with the rest. Otherwise the
		// next period would begin with it, and never expire.
		l.Expires = lenders.at(l.written).expires
		if l.Expires == 0 && l.Name.IsCounter() {
			// The node has gone on counting after the last deadline, and no client may ever set a TTL for this count.
			limitLateCounts(all, l)
			l.Expires = l.lateCountsExpire
		}
	}
}
