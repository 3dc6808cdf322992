package expiry

import (
	"cmp"
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

const (
	// MaxHiddenLives is the number of hidden lives at which a key refuses to begin another life. It gets so many only while removal
	// rounds are blocked. Each write stores and sends all of them.
	MaxHiddenLives = 2000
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

// WithoutExpiring returns the set without the data of all values, members and fields that have a TTL. It must never be stored.
func WithoutExpiring(set version.Siblings) version.Siblings {
	k := Of(set)
	return drop(Drop(set, math.MaxInt64), func(v *version.Version) bool { return v.Kind == version.Part && k.HasExpired(v, math.MaxInt64) })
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
