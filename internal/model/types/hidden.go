package types

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// This file has the two ways in which hidden lives leave a key: a write evicts them, or a removal round removes them.

// evictSurplus evicts the hidden lives between the oldest and the newest ones, and more while the key is too large. hidden has the
// expiries of all hidden lives.
func (r *Result) evictSurplus(hidden []int64, s *Stamp) {
	if surplus := expiry.Surplus(hidden, s.Unsure); len(surplus) > 0 {
		r.evict(surplus, s)
	}
	for n := len(hidden); n > 0 && !s.Unsure && r.Set.Size() > id.MaxSetBytes; n-- {
		r.evict(hidden[n-1:n], s)
	}
}

// evict replaces the content and the links of the lives that have one of the expiries. What their counts say about deletes stays, in
// remnants. The evicted shares are not recorded as deleted, because that would also cancel the earlier shares of their actors.
func (r *Result) evict(expiries []int64, s *Stamp) {
	lives := expiry.ExpiringAt(r.Set, expiries)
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
		p := partOf(v)
		recordsDeletes := len(p.seen) > 0
		if recordsDeletes {
			// Another node may still count in a share that was deleted here. Without a remnant that records the delete,
			// the deleted amount would come back with that share.
			w.write(&part{typ: p.typ, field: p.field, seen: p.seen})
		}
	}
	context := version.ClockOfDots(w.replaced)
	if len(w.writes) > 0 {
		r.Set, _ = r.Set.PutAll(context, s.Actor, w.writes)
	} else {
		r.Set = r.Set.WithoutVersions(context)
	}
	r.Evicted += len(lives)
}

// Removable returns the versions that a removal round can take from a key that stays: expiry.OldestHidden, unless counters need them.
func Removable(set version.Siblings, until int64) (versions version.Clock, latest int64) {
	versions, latest = expiry.OldestHidden(set, until)
	if latest == 0 || cancelsOthers(set, versions) {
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
	// The caller must keep such versions. Only they say how much of the continued share was deleted, and without
	// them the deleted amount would count again.
	deleted := make(map[counter]uint64) // the first of the latest deleted share
	for i := range set.Versions {
		if v := &set.Versions[i]; headOf(v).hasSeen && some.Covers(v.Dot) {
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
