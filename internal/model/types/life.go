package types

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// chooseLife returns the name that the versions of a change get. A change of a missing key begins a new life.
func (w *writer) chooseLife() version.Life {
	next := version.Dot{Actor: w.stamp.Actor, Counter: w.set.Clock.Max(w.stamp.Actor) + 1}
	switch {
	case !w.stamp.Lives, w.content.life == version.Unnamed, bug.On(bug.OneLife):
		return 0
	case w.content.life != 0:
		return w.content.life
	case w.content.typ == Value:
		return version.ValueLife(next)
	}
	return version.CollectionLife(next)
}

// afterDropped returns the time for the versions of a change: wall, unless the clock is behind an end whose data was
// dropped. Then it is just after that end, because a count from before it would end with it.
func afterDropped(set version.Siblings, wall int64) int64 {
	for _, v := range set.Resolved().Versions {
		if v.Dropped {
			wall = max(wall, v.Expires+1)
		}
	}
	return wall
}

// spares reports whether a version must stay, because only a clock that may be wrong says that it has ended.
func (w *writer) spares(v *version.Version) bool {
	return w.stamp.Unsure && v.Ended(w.content.at) && !bug.On(bug.TrustUncomparedClock)
}

// end sets when a key ends. It writes one version without data for each life that has not ended, and replaces only
// the ends of these lives.
//
// The result has no Delta, so all owners get the whole key. One that has dropped the data at an earlier end needs it.
func end(set version.Siblings, s Stamp) Result {
	if !s.Lives || bug.On(bug.EndWritesAgain) {
		return writeAgain(set, s)
	}
	resolved := set.Resolved()
	c := content{at: s.Wall, lapsed: lapsedBefore(resolved, s.Wall)}
	var lives []version.Life
	for i := range resolved.Versions {
		v := &resolved.Versions[i]
		if !c.isGone(v, headOf(v)) && !slices.Contains(lives, v.LifeOf()) {
			lives = append(lives, v.LifeOf())
		}
	}
	if len(lives) == 0 {
		return Result{Set: set}
	}
	replaced := set.SurplusEnds()
	for i := range set.Versions {
		if v := &set.Versions[i]; v.Kind == version.End && slices.Contains(lives, v.Life) {
			replaced = append(replaced, *v)
		}
	}
	writes := make([]version.Write, len(lives))
	for i, life := range lives {
		writes[i] = version.Write{ID: s.ID, Tombstone: true, Timestamp: s.Wall, Expires: s.Expires, Kind: version.End, Life: life}
	}
	set, _ = set.PutAll(version.DotsOf(replaced), s.Actor, writes)
	return Result{Set: set, Number: 1}
}

// writeAgain sets when a key ends in a form that members without core.FormatLives read: it writes all fields again with
// the end. They keep their times, so a field that another node changes meanwhile is still newer.
func writeAgain(set version.Siblings, s Stamp) Result {
	w := writer{set: set, stamp: s, content: read(set, s.Wall, None, nil)}
	number := int64(0)
	for name, f := range w.content.fields {
		text, exists := f.value(w.set.Clock)
		if exists {
			number = 1
			w.stamp.Wall = f.written()
			w.replace(f, &part{typ: w.content.typ, field: []byte(name), hasText: true, text: text})
		}
	}
	slices.SortFunc(w.writes, func(a, b version.Write) int { return slices.Compare(a.Data, b.Data) })
	return w.result(number)
}
