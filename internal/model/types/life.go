package types

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/id"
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

// latestBirth returns the latest birth or link that a right clock can have written until a time. A node whose clock is a little behind
// goes by it. Otherwise it would show the previous life beside the new one, and extend both.
func latestBirth(spans version.Spans, at int64) (latest int64) {
	for i := range spans {
		if born := max(spans[i].Born, spans[i].LinkedUntil); born-at <= int64(id.MaxClockError) && !bug.On(bug.IgnoreBirths) {
			latest = max(latest, born)
		}
	}
	return latest
}

// chooseBirth sets the birth that the versions of a change get. They also get their life's own expiry, and not that of other lives.
func (w *writer) chooseBirth() {
	switch l := w.content.spans.Find(w.life); {
	case !w.stamp.Hides || w.life == 0:
	case l != nil:
		w.born, w.stamp.Expires = l.Born, l.Own
	default:
		w.born = max(w.stamp.Wall, latestBirth(w.content.spans, w.content.at)+1, version.BornUnknown+1)
	}
}

// begins reports whether the change begins a life of a set or map.
func (w *writer) begins() bool {
	hasContent := func(out version.Write) bool { return !out.Tombstone }
	return w.content.life == 0 && w.life.IsCollection() && slices.ContainsFunc(w.writes, hasContent)
}

// link writes a link for each life that loses members, because other lives may have their expiry from it.
func (w *writer) link() {
	lives, until, hasTTL := 0, int64(0), false
	if w.begins() {
		lives, until = 1, w.born
	}
	for i := range w.content.spans {
		if l := &w.content.spans[i]; l.Matters() && l.Life.IsCollection() {
			lives++
			until, hasTTL = max(until, l.Born), hasTTL || l.Own != 0
		}
	}
	if lives < 2 || !hasTTL || bug.On(bug.NoLinks) {
		return
	}
	for _, life := range w.shrunk {
		l := w.content.spans.Find(life)
		if l.LinkedUntil >= until {
			continue
		}
		for i := range w.set.Versions {
			if v := &w.set.Versions[i]; v.IsLink() && v.Life == life {
				w.replaced = append(w.replaced, v.Dot)
			}
		}
		link := w.stamp.endOf(life)
		link.Born, link.Timestamp, link.Expires = l.Born, until, l.Own
		w.writes = append(w.writes, link)
	}
}

// persistNewLife writes that a new life never expires, if the key was emptied before its expiry. Otherwise a concurrent addition to the emptied
// life would give the old TTL to the new one.
func (w *writer) persistNewLife() {
	wasEmptied := func(l version.Span) bool { return l.Life.IsCollection() && l.Expires > w.content.at }
	if w.begins() && slices.ContainsFunc(w.content.spans, wasEmptied) && !bug.On(bug.JoinEmptied) {
		w.writes = append(w.writes, w.stamp.endOf(w.life))
	}
}

// endOf returns the version that gives a life the expiry of the stamp.
func (s *Stamp) endOf(life version.Life) version.Write {
	return version.Write{ID: s.ID, Tombstone: true, Timestamp: s.Wall, Expires: s.Expires, Kind: version.End, Life: life}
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
// The result has no Delta, because an owner that has dropped the data at an earlier end needs the whole key.
func end(set version.Siblings, s Stamp) Result {
	if !s.Lives || bug.On(bug.EndWritesAgain) {
		return writeAgain(set, s)
	}
	c, resolved := contentAt(set, s.Wall, false)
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
	for _, l := range c.spans { // an emptied life extends the others through its link, or when a concurrent addition arrives
		if !l.HasContent && l.Own > max(c.at, s.Expires) {
			lives = append(lives, l.Life)
		}
	}
	replaced := set.SurplusEnds()
	for i := range set.Versions {
		if v := &set.Versions[i]; v.Kind == version.End && !v.IsLink() && slices.Contains(lives, v.Life) {
			replaced = append(replaced, *v)
		}
	}
	writes := make([]version.Write, len(lives))
	for i, life := range lives {
		writes[i] = s.endOf(life)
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
