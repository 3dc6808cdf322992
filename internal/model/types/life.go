package types

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// chooseLife returns the name that the versions of a change get.
func (w *writer) chooseLife() version.Life {
	switch {
	case w.content.life == version.Unnamed:
		return 0
	case w.content.life != 0 && !w.content.IsOver(w.content.life):
		return w.content.life
	}

	// The key is missing or has only late additions, so the change begins a new life with the expiry that the key shows. An
	// expiry version of the previous life may remain, and the new content would otherwise expire by that old TTL.
	next := version.Dot{Actor: w.stamp.Actor, Counter: w.set.Clock.Max(w.stamp.Actor) + 1}
	if w.content.typ == Value {
		return version.CounterLife(next)
	}
	return version.SetOrMapLife(next)
}

// chooseBirth sets the birth that the versions of a change get. They also get their life's own expiry, and not that of other lives.
func (w *writer) chooseBirth() {
	switch l := w.content.Find(w.life); {
	case w.life == 0:
	case l != nil:
		w.born, w.stamp.Expires = l.Born, l.Own
	default:
		w.born = w.content.NextBirth(w.stamp.Wall)
	}
}

// linkLives writes the versions that say which lives of a set or map expire together after a change. ttlFollows is set if the
// change goes on to set the expiry.
func (w *writer) linkLives(ttlFollows bool) {
	hasContent := func(out version.Write) bool { return !out.Tombstone }
	var born int64 // of the life that the change begins
	if w.content.Find(w.life) == nil && w.life.IsSetOrMap() && slices.ContainsFunc(w.writes, hasContent) {
		born = w.born
	}
	links, replaced := w.content.Links(w.set, w.stamp.ID, w.shrunk, born)
	w.writes, w.replaced = append(w.writes, links...), append(w.replaced, replaced...)
	if born != 0 && w.content.life == 0 && !ttlFollows && w.content.WasEmptied() {
		w.refuseOldTTLs()
	}
}

// refuseOldTTLs writes the expiry version that protects a new life from the TTLs of the emptied key.
func (w *writer) refuseOldTTLs() {
	never := w.stamp.expiryVersion(w.life)
	never.Timestamp = w.content.LatestTTLChange()
	w.writes = slices.Insert(w.writes, 0, never) // it gets the dot that names the life
}

// expiryVersion returns the version that gives a life the expiry of the stamp.
func (s *Stamp) expiryVersion(life version.Life) version.Write {
	return version.Write{ID: s.ID, Tombstone: true, Timestamp: s.Wall, Expires: s.Expires, Kind: version.Expiry, Life: life}
}

// spares reports whether a version must stay, because only a clock that may be wrong says that it has expired.
func (w *writer) spares(v *version.Version) bool {
	// A node that could not compare its clock may be ahead. It would replace content that has not expired, for example
	// begin a counter again and lose the counts of the other nodes.
	return w.stamp.Unsure && w.content.HasExpired(v, w.content.At)
}

// expire sets when a key expires. It writes one version without data for each life that has not expired, and replaces only
// the expiry versions of these lives.
func expire(set version.Siblings, s Stamp) Result {
	// The content is not written again with the new expiry, because that competes with concurrent writes: it can lose an
	// increment, undo a delete, or replace a sibling.
	c := content{View: expiry.At(set, s.Wall)}
	var lives []version.Life
	for i := range set.Versions {
		v := &set.Versions[i]
		if !c.isGone(v, headOf(v)) && !slices.Contains(lives, v.LifeOf()) {
			lives = append(lives, v.LifeOf())
		}
	}
	if len(lives) == 0 {
		return Result{Set: set}
	}
	return Result{Set: c.Expire(set, lives, s.Actor, s.expiryVersion(0)), Number: 1}
}
