package version

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
)

// BornUnknown is the Born of a life that began before core.FormatRounds. Such a life extends no other life, and none extends it.
const BornUnknown = 1

// UsualLives is enough for the lives of most keys. Callers of Spans keep so many on the stack.
const UsualLives = 16

// Span describes one life of a key. Its times are in Unix nanoseconds.
type Span struct {
	Life Life
	Born int64
	// Own is the expiry that clients have given to this life, and Expires the one that holds. 0 means never.
	Own, Expires int64
	// HasContent is false if only ends and links are left of the life.
	HasContent bool
	// LinkedUntil is the time in the life's latest link, or 0. See Version.IsLink.
	LinkedUntil int64

	hasEnd, hasPut bool
	written        int64 // the latest timestamp of its content
}

// IsLink reports whether v is a link. A change writes one for a life whose members it removes. Even without members, that life then
// expires together with the overlapping lives that were born until the link's Timestamp.
func (v *Version) IsLink() bool { return v.Kind == End && v.Born != 0 }

// IsCollection reports whether l is the life of a set or map.
func (l Life) IsCollection() bool { return l%2 == 1 }

// Hides reports whether expiry only hides the members, fields and shares of s. That begins with the first change under
// core.FormatRounds.
func (s Siblings) Hides() bool {
	for i := range s.Versions {
		if s.Versions[i].Born != 0 {
			return true
		}
	}
	return false
}

// MayHide reports whether v keeps its data after its expiry, if its set hides. A whole value does not, because a node that extends it
// has a copy.
func (v *Version) MayHide() bool { return v.Life > OwnLife && !v.Tombstone && !bug.On(bug.DropHidden) }

// Matters reports whether the life has content or a link.
func (l *Span) Matters() bool { return l.HasContent || l.LinkedUntil != 0 }

// HasExpired reports whether the life has expired at a time.
func (l *Span) HasExpired(at int64) bool { return l.Expires != 0 && l.Expires <= at }

// began returns when the life began, for comparisons with other lives. A set or map began before its expiry, even if a wrong clock has
// given it a later birth. Otherwise it would overlap the lives after its expiry, and these would begin as expired.
// Links are written and compared with Born itself.
func (l *Span) began() int64 {
	if l.Life.IsCollection() && l.Own != 0 && l.Own <= l.Born && !bug.On(bug.BornAfterExpiry) {
		return l.Own - 1
	}
	return l.Born
}

// neverHadTTL reports whether no client has set or removed the TTL of the life. A put always does one of both.
func (l *Span) neverHadTTL() bool { return l.Own == 0 && !l.hasEnd && !l.hasPut }

// Spans are the lives of a key, in the order of their births.
type Spans []Span

// Find returns the span of a life, or nil.
func (all Spans) Find(life Life) *Span {
	for i := range all {
		if all[i].Life == life {
			return &all[i]
		}
	}
	return nil
}

// Of returns the span of a version, or nil for a delete.
func (all Spans) Of(v *Version) *Span {
	if v.IsDelete() {
		return nil
	}
	return all.Find(v.LifeOf())
}

// Spans returns the lives of a set that hides. It uses the memory of room.
func (s Siblings) Spans(room []Span) Spans {
	all := Spans(room[:0])
	for i := range s.Versions {
		v := &s.Versions[i]
		if v.IsDelete() {
			continue
		}
		life := v.LifeOf()
		l := all.Find(life)
		if l == nil {
			all = append(all, Span{Life: life, Born: BornUnknown})
			l = &all[len(all)-1]
		}
		l.add(v)
	}
	if len(all) > 1 && !bug.On(bug.LivesExpireAlone) {
		slices.SortFunc(all, func(a, b Span) int { return cmp.Or(cmp.Compare(a.began(), b.began()), cmp.Compare(a.Life, b.Life)) })
		all.joinCollections()
		all.joinCounters()
	}
	return all
}

// add adds a version of the life. Ends override the expiry in the other versions.
func (l *Span) add(v *Version) {
	isEnd := v.Kind == End && !v.IsLink()
	switch {
	case isEnd && !l.hasEnd:
		l.hasEnd, l.Own = true, v.Expires
	case isEnd || !l.hasEnd:
		l.Own = max(l.Own, v.Expires)
	}
	l.Expires, l.Born = l.Own, max(l.Born, v.Born)
	switch {
	case v.IsLink():
		l.LinkedUntil = max(l.LinkedUntil, v.Timestamp)
	case v.IsPut():
		l.HasContent, l.hasPut, l.Born = true, true, max(l.Born, v.Timestamp)
	case !isEnd:
		l.HasContent, l.written = true, max(l.written, v.Timestamp, v.Born)
	}
}

// joins reports whether the life of a set or map expires together with those that it overlaps. A life whose TTL was removed does not.
func (l *Span) joins() bool {
	mayExpire := l.Own != 0 || l.neverHadTTL() || bug.On(bug.JoinPersisted)
	return l.Life.IsCollection() && l.Born != BornUnknown && l.Matters() && mayExpire
}

// joinCollections gives each group of overlapping lives of sets and maps its latest expiry.
func (all Spans) joinCollections() {
	for len(all) > 0 {
		n, expires := all.firstGroup()
		for i := range all[:n] {
			if all[i].joins() {
				all[i].Expires = expires
			}
		}
		all = all[n:]
	}
}

// firstGroup returns the index at which the second group begins, and the expiry of the first one.
func (all Spans) firstGroup() (n int, expires int64) {
	var group Span
	for i := range all {
		l := &all[i]
		if !l.joins() {
			continue
		}
		wasEmptied := !group.HasContent && l.Born > group.LinkedUntil
		hadExpired := group.HasExpired(l.began()) || bug.On(bug.JoinOnlyFirst) && all[0].HasExpired(l.Born)
		if group.Matters() && (wasEmptied || hadExpired) {
			return i, group.Expires
		}
		group.Expires = max(group.Expires, l.Own)
		group.HasContent = group.HasContent || l.HasContent
		group.LinkedUntil = max(group.LinkedUntil, l.LinkedUntil)
	}
	return len(all), group.Expires
}

func (l *Span) isCounter() bool { return !l.Life.IsCollection() && l.HasContent }

// joinCounters lets each life of a counter last as long as the older lives that it overlaps. A younger life extends no older one,
// because the windows of a rate limiter in two datacentres would then never end.
func (all Spans) joinCounters() {
	var latest int64 // of the older lives
	for i := range all {
		l := &all[i]
		if !l.isCounter() || l.Own == 0 || l.Born == BornUnknown {
			continue
		}
		if l.Born < latest && !l.hasPut {
			l.Expires = max(l.Own, latest)
		}
		if bug.On(bug.YoungerExtendsOlder) && l.Born < latest {
			all[i-1].Expires = l.Expires
		}
		latest = max(latest, l.Own)
	}
	for i := range all {
		if l := &all[i]; l.isCounter() && l.neverHadTTL() {
			l.Expires = all.counterExpiryAt(l.written)
		}
	}
}

// counterExpiryAt returns the latest expiry of the lives that a counter had at a time, or else that of its next life.
func (all Spans) counterExpiryAt(at int64) (expires int64) {
	for i := range all {
		l := &all[i]
		if l.isCounter() && l.Own > at && (l.Born <= at || expires == 0) {
			expires = max(expires, l.Expires)
		}
	}
	return expires
}

// ExpiryOf returns the expiry that holds for a value, part or count.
func (all Spans) ExpiryOf(v *Version) int64 {
	if l := all.Find(v.LifeOf()); l.Life != Unnamed || l.hasEnd {
		return l.Expires
	}
	return v.Expires
}

// Resolve is Siblings.Resolved for the set that has these spans.
func (all Spans) Resolve(s Siblings) Siblings {
	var versions []Version
	for i := range s.Versions {
		v := &s.Versions[i]
		if v.Tombstone {
			continue
		}
		expires := all.ExpiryOf(v)
		if expires == v.Expires {
			continue
		}
		if versions == nil {
			versions = slices.Clone(s.Versions)
		}
		versions[i].Expires = expires
	}
	if versions == nil {
		return s
	}
	return Siblings{Clock: s.Clock, Versions: versions}
}

// Expiries returns the different times at which named lives expire, up to a time and in order. It uses the memory of room. Lives with
// the same expiry may have it from each other, so they are only removed together.
func (all Spans) Expiries(room []int64, until int64) []int64 {
	times := room[:0]
	for i := range all {
		if l := &all[i]; l.Matters() && l.HasExpired(until) && l.Life != Unnamed {
			times = append(times, l.Expires)
		}
	}
	slices.Sort(times)
	return slices.Compact(times)
}
