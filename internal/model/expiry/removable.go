package expiry

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Bounds says which lives a removal round may take. Its times are in Unix nanoseconds.
type Bounds struct {
	// ExpiredBy is a time that has passed for all nodes, so that none of them extends a life that has expired until then.
	ExpiredBy int64
	// BornAfter is the time after which the nodes that were not asked have heard of no life. It is 0 if all nodes were asked.
	BornAfter int64
}

// CountHidden returns the number of lives that are hidden at a time.
func (k *Key) CountHidden(at int64) (n int) {
	for i := range k.Lives {
		if k.Lives[i].isHidden(at) {
			n++
		}
	}
	return n
}

// Removable returns the versions of the lives that have expired in all copies of a key, and in their merge. The first copy is that of
// the node that removes them. A life stays if it has a version for which isNeeded returns true.
func Removable(copies []version.Siblings, merged version.Siblings, b Bounds, isNeeded func(*version.Version) bool) version.Clock {
	all := collect(merged, true, nil) // so that whole values have lives too

	// Lives with the same expiry stay together, because one may have it from the other, and would come back without it.
	stays := make(map[int64]bool)
	for _, set := range append(slices.Clip(copies), merged) {
		k := Of(set)
		for i := range set.Versions {
			v := &set.Versions[i]
			l := all.expiredLifeOf(v, b.ExpiredBy)
			if l == nil {
				continue
			}

			// The merge is not enough. A node that has missed a shorter TTL still shows the life, and may extend it.
			lasts := !v.Tombstone && !isPast(k.ExpiryOf(v), b.ExpiredBy)

			// The remover's clock must cover the whole life. A version that outlived its expiry version might never expire.
			isUnknown := !copies[0].Clock.Covers(v.Dot)
			if lasts || isUnknown || b.mayBeKnown(l) || isNeeded(v) {
				stays[l.Expires], stays[l.NeededUntil] = true, true
			}
		}
	}
	goes := func(v *version.Version) bool {
		l := all.expiredLifeOf(v, b.ExpiredBy)
		return l != nil && !stays[l.Expires] && !stays[l.NeededUntil]
	}
	keyStays := slices.ContainsFunc(merged.Versions, func(v version.Version) bool { return v.Kind != version.Expiry && !goes(&v) })
	var dots []version.Dot
	for _, set := range copies {
		for i := range set.Versions {
			// If nothing else is left, the expiry versions stay until the whole key is removed.
			if v := &set.Versions[i]; goes(v) && (keyStays || v.Kind != version.Expiry) {
				dots = append(dots, v.Dot)
			}
		}
	}
	return version.ClockOfDots(dots)
}

// expiredLifeOf returns the life of a version that has expired until a time and is no longer needed, and otherwise nil.
func (k *Key) expiredLifeOf(v *version.Version, until int64) *Life {
	if v.IsDelete() {
		return nil
	}
	if l := k.Find(v.LifeOf()); l != nil && k.isRemovable(v, until) {
		return l
	}
	return nil
}

// mayBeKnown reports whether a node that was not asked may have heard of a life, and so may have extended it.
func (b Bounds) mayBeKnown(l *Life) bool {
	// A birth long after the expiry was written by a wrong clock, and does not say who has heard of the life.
	isPlausible := l.Born-l.Expires <= int64(id.MaxClockError)
	return b.BornAfter != 0 && (l.Born <= b.BornAfter || !isPlausible)
}
