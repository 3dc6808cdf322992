package types

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// This file has the two ways in which hidden lives leave a key: a write evicts them, or a removal round removes them.

const (
	// KeptLives is how many of its oldest hidden lives a key keeps, and how many of its newest. The oldest ones are those that the
	// other side of a network partition knows too. Lives that expire together count as one.
	KeptLives = 4
	// keptLivesUnsure replaces KeptLives at a node whose clock may be wrong.
	keptLivesUnsure = 32
)

// HasContent reports whether a key has anything but tombstones. Expired content counts, because another node may have extended it.
// With onlyValues, sets and maps do not count.
func HasContent(set version.Siblings, onlyValues bool) bool {
	return !bug.On(bug.RemovalSkipsHidden) && slices.ContainsFunc(set.Versions, func(v version.Version) bool {
		return !v.Tombstone && (!onlyValues || !v.LifeOf().IsCollection())
	})
}

// evictSurplus evicts the hidden lives between the oldest and the newest ones, and more while the key is too large. hidden has the
// expiries of all hidden lives.
func (r *Result) evictSurplus(hidden []int64, s *Stamp) {
	oldest, newest := KeptLives, KeptLives
	switch {
	case s.Unsure:
		oldest, newest = keptLivesUnsure, keptLivesUnsure
	case bug.On(bug.EvictOldest):
		oldest = 0
	}
	if len(hidden) > oldest+newest {
		r.evict(hidden[oldest:len(hidden)-newest], s)
	}
	for n := len(hidden); n > 0 && !s.Unsure && r.Set.Size() > id.MaxSetBytes; n-- {
		r.evict(hidden[n-1:n], s)
	}
}

// evict replaces the content and the links of the lives that have one of the expiries. What their counts say about deletes stays, in
// remnants. The evicted shares are not recorded as deleted, because that would also cancel the earlier shares of their actors.
func (r *Result) evict(expiries []int64, s *Stamp) {
	var lives []version.Life
	for _, l := range r.Set.Spans(nil) {
		if l.Matters() && l.Life != version.Unnamed && slices.Contains(expiries, l.Expires) {
			lives = append(lives, l.Life)
		}
	}
	if len(lives) == 0 {
		return
	}
	w := writer{set: r.Set, stamp: *s}
	for i := range r.Set.Versions {
		v := &r.Set.Versions[i]
		if v.Tombstone && !v.IsLink() || !slices.Contains(lives, v.LifeOf()) {
			continue
		}
		w.replaced = append(w.replaced, v.Dot)
		if p := partOf(v); len(p.seen) > 0 && !bug.On(bug.EvictDeletes) {
			w.write(&part{typ: p.typ, field: p.field, seen: p.seen})
		}
	}
	context := version.ClockOfDots(w.replaced)
	if len(w.writes) > 0 {
		r.Set, _ = r.Set.PutAll(context, s.Actor, w.writes)
	} else {
		r.Set = r.Set.WithoutVersions(context)
	}
	r.Delta = version.Siblings{} // the other owners may have earlier versions of these lives
	r.Evicted += len(lives)
}

// Removable returns the versions that a removal round can take from a key that stays: those of its oldest lives that have expired
// until a time. Writes do not evict these, so a key in constant use keeps them throughout a round. latest is their latest expiry.
func Removable(set version.Siblings, until int64) (versions version.Clock, latest int64) {
	if !set.Hides() {
		return versions, 0
	}
	var room [version.UsualLives]version.Span
	var times [version.UsualLives]int64
	spans := set.Spans(room[:])
	expiries := spans.Expiries(times[:], until)
	if len(expiries) == 0 {
		return versions, 0
	}
	latest = expiries[min(len(expiries), KeptLives)-1]
	dots, keyStays := make([]version.Dot, 0, version.UsualLives), false
	for i := range set.Versions {
		v := &set.Versions[i]
		if l := spans.Of(v); l != nil && l.Matters() && l.HasExpired(latest) && l.Life != version.Unnamed {
			dots = append(dots, v.Dot)
		} else if v.Kind != version.End {
			keyStays = true
		}
	}
	versions = version.ClockOfDots(dots)
	if !keyStays || cancelsOthers(set, versions) {
		return version.Clock{}, 0
	}
	return versions, latest
}

// cancelsOthers reports whether some versions record the delete of a share that has continued in one of the other versions.
func cancelsOthers(set version.Siblings, some version.Clock) bool {
	type counter struct {
		field string
		actor version.Actor
	}
	deleted := make(map[counter]uint64) // the first of the latest deleted share
	for i := range set.Versions {
		if v := &set.Versions[i]; headOf(v).hasSeen && some.Covers(v.Dot) && !bug.On(bug.EvictDeletes) {
			for _, a := range partOf(v).seen {
				c := counter{string(nameOf(v)), a.actor}
				deleted[c] = max(deleted[c], a.first)
			}
		}
	}
	return len(deleted) > 0 && slices.ContainsFunc(set.Versions, func(v version.Version) bool {
		isDeleted := func(a amount) bool { return a.first <= deleted[counter{string(nameOf(&v)), a.actor}] }
		return headOf(&v).counts && !some.Covers(v.Dot) && slices.ContainsFunc(amounts([]share{partOf(&v).share}), isDeleted)
	})
}
