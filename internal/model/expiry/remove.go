package expiry

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

const (
	// KeptLives is how many of its oldest hidden lives a key keeps, and how many of its newest. The oldest ones are those that the
	// other side of a network partition knows too. Lives that expire together count as one.
	KeptLives = 4
	// keptLivesUnsure replaces KeptLives at a node whose clock may be wrong.
	keptLivesUnsure = 32
	// MaxPastExpiries is for how many lives of which nothing is left a key keeps the expiry version. A node that was cut off may still
	// bring versions of such a life. The limit is for keys that are always in use, and so are never removed.
	MaxPastExpiries = 4
)

// KeepsData reports whether v is hidden at its expiry, instead of losing its data.
func (k *Key) KeepsData(v *version.Version) bool {
	// Another node may have extended the life without having this member, field or share. If this node dropped the
	// data, the only copy of an acknowledged write could be lost.
	return k.Hides && v.Life > version.OwnLife && !v.Tombstone
}

// Drop returns the set without the data of the values that have expired at a time. Counts and hidden content keep theirs. The
// versions stay, so that an owner that knows a later expiry can give the data back.
func Drop(set version.Siblings, at int64) version.Siblings {
	k := Of(set)
	return drop(set, func(v *version.Version) bool { return !k.KeepsData(v) && k.HasExpired(v, at) })
}

// DropHidden returns the set without the data of the members and fields that have expired at a time.
func DropHidden(set version.Siblings, at int64) version.Siblings {
	k := Of(set)
	return drop(set, func(v *version.Version) bool { return v.Kind == version.Part && k.HasExpired(v, at) })
}

func drop(set version.Siblings, drops func(*version.Version) bool) version.Siblings {
	out := set
	for i := range set.Versions {
		if v := &set.Versions[i]; v.IsLive() && drops(v) {
			v = edit(&out, v, i)
			v.Dropped = true
			if v.Kind != version.Count {
				v.Data = nil
			}
		}
	}
	return out
}

// WithoutExpired returns the set without the values that have expired at a time, as if another version had
// replaced them. It keeps counts and hidden content.
func WithoutExpired(set version.Siblings, at int64) version.Siblings {
	k := Of(set)
	goes := func(v version.Version) bool {
		return v.Kind != version.Count && !k.KeepsData(&v) && k.HasExpired(&v, at)
	}
	if !slices.ContainsFunc(set.Versions, goes) {
		return set
	}
	return version.Siblings{Clock: set.Clock, Versions: slices.DeleteFunc(slices.Clone(set.Versions), goes)}
}

// Surplus returns the expiries of the lives that a write evicts: those between the oldest and the newest hidden ones. hidden is
// from Key.Expiries, and unsure says that the clock may be wrong.
func Surplus(hidden []int64, unsure bool) []int64 {
	newest := KeptLives
	if unsure {
		newest = keptLivesUnsure
	}

	// As many of the oldest lives stay. A node that is cut off can pass through many lives, while the others have
	// extended the life from before the cut. Evicting that life would delete content that has not expired.
	oldest := newest
	if len(hidden) <= oldest+newest {
		return nil
	}
	return hidden[oldest : len(hidden)-newest]
}

// ExpiringAt returns the names of the lives that become hidden at one of the times.
func ExpiringAt(set version.Siblings, times []int64) (names []version.Life) {
	for _, l := range collect(set, true, make([]Life, 0, UsualLives)).Lives {
		if l.isHidden(Never) && slices.Contains(times, l.NeededUntil) {
			names = append(names, l.Name)
		}
	}
	return names
}

// OldestHidden returns the versions of the oldest lives that have expired until a time, unless they are all that the key has.
// Writes do not evict these, so a key in constant use keeps them throughout a removal round. latest is their latest expiry, or 0.
func OldestHidden(set version.Siblings, until int64) (versions version.Clock, latest int64) {
	k := Of(set)
	hidden := k.Expiries(make([]int64, 0, UsualLives), until)
	if len(hidden) == 0 {
		return version.Clock{}, 0
	}
	latest = hidden[min(len(hidden), KeptLives)-1]
	dots, keyStays := make([]version.Dot, 0, UsualLives), false
	for i := range set.Versions {
		if v := &set.Versions[i]; !v.IsDelete() && k.isRemovable(v, latest) {
			dots = append(dots, v.Dot)
		} else if v.Kind != version.Expiry {
			keyStays = true
		}
	}
	if !keyStays || len(dots) == 0 {
		return version.Clock{}, 0
	}
	return version.ClockOfDots(dots), latest
}

// SurplusExpiries returns the expiry versions that exceed MaxPastExpiries: the oldest ones. A life is not past while its link may
// hold for other content.
func (k *Key) SurplusExpiries(set version.Siblings) (past []version.Version) {
	if set.CountExpiries() <= MaxPastExpiries {
		return nil
	}
	oldest := int64(Never)
	for _, l := range k.Lives {
		if l.HasContent && (l.joins() || l.isFresh) {
			oldest = min(oldest, l.Born)
		}
	}
	isPastLife := func(l *Life) bool { return !l.HasContent && l.linkedUntil < oldest }
	for i := range set.Versions {
		if v := &set.Versions[i]; v.Kind == version.Expiry && isPastLife(k.Find(v.Life)) {
			past = append(past, *v)
		}
	}
	slices.SortStableFunc(past, func(a, b version.Version) int { return cmp.Compare(b.Timestamp, a.Timestamp) })
	return past[min(len(past), MaxPastExpiries):]
}
