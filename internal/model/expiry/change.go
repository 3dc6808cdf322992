package expiry

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Longest returns the life that changes continue, of the visible ones with their expiries: the one that lasts longest.
func (w *View) Longest(visible map[version.Life]int64) (best version.Life) {
	for name, expires := range visible {
		order := cmp.Compare(uint64(visible[best]-1), uint64(expires-1)) // 0, which means never, becomes the highest
		if w.Hides && best != 0 && order == 0 {
			order = w.compareForChange(w.Find(name), w.Find(best))
		}
		if best == 0 || cmp.Or(order, cmp.Compare(name, best)) < 0 {
			best = name
		}
	}
	return best
}

// compareForChange orders two lives with the same expiry. The first is a life that is not over, then the life that has this expiry
// itself, and then the older one.
func (w *View) compareForChange(a, b *Life) int {
	switch over := w.IsOver(a.Name); {
	case over == w.IsOver(b.Name):
		return cmp.Or(cmp.Compare(b.end(), a.end()), cmp.Compare(a.Born, b.Born))
	case over:
		return 1
	}
	return -1
}

// NextBirth returns the birth of a life that begins at a wall time. It is later than the births of the other lives.
func (w *View) NextBirth(wall int64) int64 { return max(wall, w.latestBirth(w.At)+1, bornUnknown+1) }

// WasEmptied reports whether a set or map that is missing has lost its members before its expiry.
func (w *View) WasEmptied() bool {
	// The next life must then refuse the old TTL. Otherwise a concurrent addition to the emptied life would give
	// that TTL to the new life, whose members would expire although nobody has set a TTL for them.
	lasts := func(l Life) bool { return l.Name.IsSetOrMap() && l.Expires > w.At }
	return slices.ContainsFunc(w.Lives, lasts)
}

// LatestTTLChange returns the latest timestamp of the expiry versions of sets and maps, or 0.
func (k *Key) LatestTTLChange() (latest int64) {
	for _, l := range k.Lives {
		if l.Name.IsSetOrMap() {
			latest = max(latest, l.ttlSetAt)
		}
	}
	return latest
}

// Links returns a link for each life that loses members in a change, and the links that these replace. Other lives may have their expiry
// from such a life. Even without members, it then expires together with the overlapping lives that were born until the link's Timestamp.
// born is the birth of the life that the change begins, or 0.
func (w *View) Links(set version.Siblings, write version.WriteID, shrunk []version.Life, born int64) (links []version.Write, replaced []version.Dot) {
	lives := 0
	until := born
	hasTTL := false
	if born != 0 {
		lives++
	}
	for _, l := range w.Lives {
		if l.matters() && l.Name.IsSetOrMap() {
			lives++
			until = max(until, l.Born)
			hasTTL = hasTTL || l.Own != 0
		}
	}
	mayShareExpiry := lives >= 2 && hasTTL
	if !mayShareExpiry {
		return nil, nil
	}

	// The change may empty the life with the latest expiry. Without a link, the members of the other lives would fall
	// back to their own expiries, and could expire at once.
	for _, name := range shrunk {
		l := w.Find(name)
		if l.linkedUntil >= until {
			continue
		}
		for i := range set.Versions {
			if v := &set.Versions[i]; v.IsLink() && v.Life == name {
				replaced = append(replaced, v.Dot)
			}
		}
		links = append(links, version.Write{ID: write, Tombstone: true, Kind: version.Expiry, Life: name, Born: l.Born, Timestamp: until, Expires: l.Own})
	}
	return links, replaced
}

// Expire returns the set with a copy of an expiry version for each of the visible lives. It replaces only expiry versions.
func (w *View) Expire(set version.Siblings, lives []version.Life, actor version.Actor, write version.Write) version.Siblings {
	for _, l := range w.Lives { // an emptied life extends the others through its link, or when a concurrent addition arrives
		lastsLonger := l.Own > max(w.At, write.Expires) || l.Name.IsSetOrMap() && l.end() == Never && write.Expires != 0
		if w.Hides && !l.HasContent && lastsLonger {
			lives = append(lives, l.Name)
		}
	}
	replaced := w.SurplusExpiries(set)
	for i := range set.Versions {
		if v := &set.Versions[i]; v.Kind == version.Expiry && slices.Contains(lives, v.Life) && w.replaces(v) {
			replaced = append(replaced, *v)
		}
	}
	if latest := w.LatestTTLChange(); w.Hides && latest >= write.Timestamp {
		// This node's clock is behind. A life with a fresh start would take this TTL for one of the emptied key.
		write.Timestamp = latest + 1
	}
	writes := make([]version.Write, len(lives))
	for i, name := range lives {
		writes[i] = write
		writes[i].Life = name
		if !w.Hides {
			continue
		}
		l := w.Find(name)
		if isPast(write.Expires, l.written) {
			// A clock that is ahead has written content that this TTL has seen. That content must not count as late.
			writes[i].Timestamp = max(write.Timestamp, l.written)
		}
		if w.needsLateTTL(l) {
			writes[i].Born = -w.lateFrom(set, name)
		}
	}
	set, _ = set.PutAll(version.DotsOf(replaced), actor, writes)
	return set
}

// replaces reports whether a new TTL for a life replaces one of its expiry versions. Those that hide content must stay.
func (w *View) replaces(v *version.Version) bool {
	if v.IsLateTTL() {
		return !isPast(v.Expires, w.At)
	}
	return v.IsLifeTTL() && !w.needsLateTTL(w.Find(v.Life))
}

// KeepExpiries returns the result of a put or delete with the expiry versions that the key had before, up to MaxPastExpiries.
func KeepExpiries(set, before version.Siblings) version.Siblings {
	// The expiry versions still hold for the versions that the write has not seen. If a delete replaced them, a member
	// that another node adds concurrently would never expire (scenario expiry-stays).
	all := slices.Clip(set.Versions) // so that append copies them
	for i := range before.Versions {
		if v := &before.Versions[i]; v.Kind == version.Expiry && set.Clock.Covers(v.Dot) {
			all = append(all, *v)
		}
	}
	if len(all) == len(set.Versions) {
		return set
	}
	slices.SortFunc(all, func(a, b version.Version) int { return a.Dot.Compare(b.Dot) })
	out := version.Siblings{Clock: set.Clock, Versions: slices.CompactFunc(all, func(a, b version.Version) bool { return a.Dot == b.Dot })}
	k := Of(out)
	surplus := version.DotsOf(k.SurplusExpiries(out))
	out.Versions = slices.DeleteFunc(out.Versions, func(v version.Version) bool { return surplus.Covers(v.Dot) })
	return out
}

// AfterDropped returns the time for the versions of a change: wall, unless the clock is behind an expiry whose data was
// dropped. Then it is just after that expiry, because a count from before it would expire with it.
func AfterDropped(set version.Siblings, wall int64) int64 {
	k := Of(set)
	for i := range set.Versions {
		if v := &set.Versions[i]; v.Dropped {
			wall = max(wall, k.ExpiryOf(v)+1)
		}
	}
	return wall
}
