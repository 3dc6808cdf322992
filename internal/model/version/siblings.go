package version

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sort"
)

// ErrConflict means that two different versions have the same dot. So a counter was used twice,
// which must never happen.
var ErrConflict = errors.New("two versions with one dot differ")

// Version is a value or a tombstone, with its dot.
type Version struct {
	Dot       Dot
	WriteID   WriteID // of the client's write; zero if there is none
	Timestamp int64   // wall clock of the coordinator in Unix nanoseconds; only informative
	Expires   int64   // when the value expires, in Unix nanoseconds; 0: never. See expiry.Key.ExpiryOf.
	Tombstone bool    // the write was a delete, or has set an expiry; Data is empty
	Dropped   bool    // the value has expired, and this copy has no Data any more, unless it is a Count
	Kind      Kind
	Life      Life   // 0 for whole values, deletes, and versions without a name; see LifeOf
	Born      int64  // when Life began, in Unix nanoseconds; 0 for puts and expiry versions, and before release 0.5. See IsLateTTL too.
	Data      []byte // immutable
}

// Kind says what the data of a version is.
type Kind uint8

// The kinds. Package types reads the data of parts and counts.
const (
	Value Kind = iota // the whole value of the key
	Part              // a member of a set or a field of a map
	// Count is a part that counts. Its data is kept until the version is replaced or removed, also by
	// deletes, so that later versions of the same count can be compared with it.
	Count
	// Expiry is a tombstone that says when a life of the key expires, or that it never does. It has no data. Links have this kind too.
	Expiry
)

// sameWrite reports whether v and o can be copies of one version. The data of a dropped copy is
// not known.
func (v *Version) sameWrite(o *Version) bool {
	return v.Dot == o.Dot && v.WriteID == o.WriteID && v.Tombstone == o.Tombstone && v.Kind == o.Kind && v.Life == o.Life &&
		v.Born == o.Born && v.Timestamp == o.Timestamp && v.Expires == o.Expires && (v.Dropped || o.Dropped || bytes.Equal(v.Data, o.Data))
}

// Siblings is the sibling set of a key: the versions that no other version has replaced. The zero
// Siblings is the set of a key that was never written. Sets are immutable.
type Siblings struct {
	// Clock covers each version that is present or was replaced, and no others. So it shows
	// whether a missing version was replaced or has not arrived yet.
	Clock Clock

	Versions []Version // sorted by dot, without duplicates; Clock covers all of them

	// encoded is the encoding of the set, or nil if it is unknown. It avoids to encode the set
	// again for peers and stores. The data of the versions is part of it. Code that creates a
	// set from parts of another one must not copy this field.
	encoded []byte
}

// Write is a write of a client.
type Write struct {
	ID        WriteID
	Tombstone bool
	Timestamp int64 // as in Version
	Expires   int64 // as in Version; ignored for a delete
	Kind      Kind
	Life      Life   // as in Version; ignored for a whole value and for a delete
	Born      int64  // as in Version; ignored with Life
	Data      []byte // ignored for a tombstone, unless it is a Count
}

// IsEmpty reports whether s is the set of a key that was never written.
func (s Siblings) IsEmpty() bool { return len(s.Versions) == 0 && s.Clock.IsEmpty() }

// Find returns the version with this write ID, if there is one. It finds none for the zero ID.
func (s Siblings) Find(w WriteID) (Version, bool) {
	if w.IsZero() {
		return Version{}, false
	}
	for i := range s.Versions {
		if s.Versions[i].WriteID == w {
			return s.Versions[i], true
		}
	}
	return Version{}, false
}

// FindAll returns the dots of the versions that have the ID of one of the writes. It finds none for the zero ID.
func (s Siblings) FindAll(writes []Write) Clock {
	if len(writes) == 0 || len(s.Versions) == 0 {
		return Clock{}
	}
	ids := make(map[WriteID]bool, len(writes))
	for i := range writes {
		ids[writes[i].ID] = !writes[i].ID.IsZero()
	}
	var dots []Dot
	for i := range s.Versions {
		if v := &s.Versions[i]; ids[v.WriteID] {
			dots = append(dots, v.Dot)
		}
	}
	return dotsClock(dots)
}

// CountParts returns the number of versions that are parts of a counter, set or map, or expiry versions.
func (s Siblings) CountParts() (n int) {
	for i := range s.Versions {
		if s.Versions[i].Kind != Value {
			n++
		}
	}
	return n
}

// HasCounts reports whether s has a version of the kind Count.
func (s Siblings) HasCounts() bool {
	return slices.ContainsFunc(s.Versions, func(v Version) bool { return v.Kind == Count })
}

// IsLive reports whether v has a value: it is no tombstone, and its data was not dropped.
func (v *Version) IsLive() bool { return !v.Tombstone && !v.Dropped }

// IsDelete reports whether v is the tombstone of a delete or removal.
func (v *Version) IsDelete() bool { return v.Tombstone && v.Kind != Expiry }

// Live returns the versions that have values, sorted by dot. They may have expired; see expiry.ReadAt.
func (s Siblings) Live() []Version {
	live := 0
	for i := range s.Versions {
		if s.Versions[i].IsLive() {
			live++
		}
	}
	if live == len(s.Versions) {
		return s.Versions
	}
	if live == 0 {
		return nil
	}
	out := make([]Version, 0, live)
	for i := range s.Versions {
		if s.Versions[i].IsLive() {
			out = append(out, s.Versions[i])
		}
	}
	return out
}

// Equal reports whether s and o have the same clock and the same versions.
func (s Siblings) Equal(o Siblings) bool {
	if s.encoded != nil && o.encoded != nil {
		return s.sameEncoding(o)
	}
	if len(s.Versions) != len(o.Versions) {
		return false
	}
	for i := range s.Versions {
		if a, b := &s.Versions[i], &o.Versions[i]; !a.sameWrite(b) || a.Dropped != b.Dropped {
			return false
		}
	}
	return s.Clock.Equal(o.Clock)
}

// Stores reports whether s is the same set as o, with all data that o has.
func (s Siblings) Stores(o Siblings) bool {
	if len(s.Versions) != len(o.Versions) || !s.Clock.Equal(o.Clock) {
		return false
	}
	for i := range s.Versions {
		if a, b := &s.Versions[i], &o.Versions[i]; !a.sameWrite(b) || a.Dropped && !b.Dropped {
			return false
		}
	}
	return true
}

// sameEncoding reports whether the encodings of both sets are known and equal. Then the sets are
// equal, because a set has only one encoding.
func (s Siblings) sameEncoding(o Siblings) bool {
	if len(s.Versions) > 0 && len(o.Versions) > 0 && s.Versions[0].Dot.Counter != o.Versions[0].Dot.Counter {
		return false // this needs no access to the encodings, which may not be in the CPU's caches
	}
	return s.encoded != nil && bytes.Equal(s.encoded, o.encoded)
}

// Covers reports whether merging o into s would not change s. It returns false if the merge would
// fail.
func (s Siblings) Covers(o Siblings) bool {
	if s.sameEncoding(o) {
		return true
	}
	if !s.Clock.Dominates(o.Clock) {
		return false
	}
	t, err := countMerge(s, o)
	return err == nil && t.total == len(s.Versions) && t.fromA == t.total
}

// Merge merges two sets of the same key. It keeps a version if both sets have it, or if one set has
// it and the clock of the other does not cover it. The new clock covers both clocks. If one copy of a
// version was dropped, Merge keeps the other one. Merge is commutative, associative and idempotent. If
// one set covers the other, Merge returns it without an allocation.
//
// If the sets have different versions with the same dot, the error wraps ErrConflict.
func Merge(a, b Siblings) (Siblings, error) {
	if a.sameEncoding(b) {
		return a, nil
	}
	t, err := countMerge(a, b)
	if err != nil {
		return Siblings{}, err
	}
	allA := t.fromA == t.total && len(a.Versions) == t.total
	allB := t.fromB == t.total && len(b.Versions) == t.total
	switch {
	case allA && a.Clock.Dominates(b.Clock):
		return a, nil
	case allB && b.Clock.Dominates(a.Clock):
		return b, nil
	}
	clock := a.Clock.Join(b.Clock)
	switch {
	case t.total == 0:
		return Siblings{Clock: clock}, nil
	case allA:
		return Siblings{Clock: clock, Versions: a.Versions}, nil
	case allB:
		return Siblings{Clock: clock, Versions: b.Versions}, nil
	}
	out := make([]Version, 0, t.total)
	for w := walkMerge(a, b); w.more(); {
		if v, keep, _ := w.next(); keep {
			out = append(out, *v)
		}
	}
	return Siblings{Clock: clock, Versions: out}, nil
}

// mergeCounts has the number of versions that a merge keeps. fromA and fromB both include versions
// of which both sets have the same copy.
type mergeCounts struct{ total, fromA, fromB int }

// countMerge counts the versions that a merge would keep. It returns an error if there is a conflict.
func countMerge(a, b Siblings) (mergeCounts, error) {
	var t mergeCounts
	for w := walkMerge(a, b); w.more(); {
		v, keep, from := w.next()
		if w.conflict {
			return t, fmt.Errorf("%w: %s", ErrConflict, v.Dot)
		}
		if !keep {
			continue
		}
		t.total++
		if from != onlyB {
			t.fromA++
		}
		if from != onlyA {
			t.fromB++
		}
	}
	return t, nil
}

// side says which of two sets has a version, or the better copy of it.
type side int

const (
	onlyA side = iota
	onlyB
	both
)

// mergeWalk visits the versions of two sets in the order of their dots.
type mergeWalk struct {
	a, b           []Version // not yet visited
	clockA, clockB coverWalk
	conflict       bool // the latest version differs between the sets
}

func walkMerge(a, b Siblings) mergeWalk {
	return mergeWalk{a: a.Versions, b: b.Versions, clockA: coverWalk(a.Clock), clockB: coverWalk(b.Clock)}
}

func (w *mergeWalk) more() bool { return len(w.a) > 0 || len(w.b) > 0 }

// next returns the version with the next dot, whether the merge keeps it, and which sets have it.
func (w *mergeWalk) next() (v *Version, keep bool, from side) {
	order := 0
	switch {
	case len(w.b) == 0:
		order = -1
	case len(w.a) == 0:
		order = 1
	default:
		order = w.a[0].Dot.Compare(w.b[0].Dot)
	}
	switch {
	case order < 0:
		v, w.a = &w.a[0], w.a[1:]
		return v, !w.clockB.covers(&v.Dot), onlyA
	case order > 0:
		v, w.b = &w.b[0], w.b[1:]
		return v, !w.clockA.covers(&v.Dot), onlyB
	}
	v, other := &w.a[0], &w.b[0]
	w.a, w.b = w.a[1:], w.b[1:]
	w.conflict = !v.sameWrite(other)
	switch {
	case v.Dropped == other.Dropped:
		return v, true, both
	case v.Dropped:
		return other, true, onlyB
	}
	return v, true, onlyA
}

// countUncovered returns the number of versions that ctx does not cover.
func (s Siblings) countUncovered(ctx Clock) int {
	n, walk := 0, coverWalk(ctx)
	for i := range s.Versions {
		if !walk.covers(&s.Versions[i].Dot) {
			n++
		}
	}
	return n
}

// appendUncovered appends the versions that ctx does not cover. It first reserves space for n
// versions.
func (s Siblings) appendUncovered(out []Version, n int, ctx Clock) []Version {
	out = slices.Grow(out, n)
	walk := coverWalk(ctx)
	for i := range s.Versions {
		if !walk.covers(&s.Versions[i].Dot) {
			out = append(out, s.Versions[i])
		}
	}
	return out
}

// WithoutVersions returns s without the versions that gone covers, as if another version had replaced them.
func (s Siblings) WithoutVersions(gone Clock) Siblings {
	return Siblings{Clock: s.Clock, Versions: s.appendUncovered(nil, s.countUncovered(gone), gone)}
}

// Put applies a write with the context ctx, and returns the new set and the new version's dot. Actor
// a mints the dot. Its counter is above all counters of a in the clock and in ctx.
//
// The new version replaces the versions that ctx covers. The new clock also covers ctx, so that
// covered versions that arrive later are removed. The data and the expiry of a tombstone are ignored.
//
// Put panics if a is invalid. It also panics if a has no counters left, which only happens with a
// forged clock.
func (s Siblings) Put(ctx Clock, a Actor, w Write) (Siblings, Dot) {
	clock := s.Clock.Join(ctx)
	dot := Dot{Actor: a, Counter: clock.Max(a) + 1}
	v := w.version(dot)
	kept := s.countUncovered(ctx)
	versions := s.appendUncovered(nil, kept+1, ctx)
	at := len(versions)
	for at > 0 && versions[at-1].Dot.Compare(dot) > 0 {
		at--
	}
	return Siblings{Clock: clock.With(dot), Versions: slices.Insert(versions, at, v)}, dot
}

// version returns the version that w creates.
func (w *Write) version(dot Dot) Version {
	v := Version{Dot: dot, WriteID: w.ID, Tombstone: w.Tombstone, Timestamp: w.Timestamp, Expires: w.Expires, Kind: w.Kind, Data: w.Data}
	if w.Kind == Expiry || w.Kind != Value && !w.Tombstone {
		v.Life, v.Born = w.Life, w.Born
	}
	if w.Tombstone && w.Kind != Expiry {
		v.Expires = 0
		if w.Kind != Count {
			v.Kind, v.Data = Value, nil
		}
	}
	return v
}

// PutAll applies several writes of one actor in one step, and returns the new set and the counter of the first
// new version. The others follow it. ctx covers the versions that the writes replace.
func (s Siblings) PutAll(ctx Clock, a Actor, writes []Write) (Siblings, uint64) {
	clock, first := s.Clock.Join(ctx).withNext(a, len(writes))
	kept := s.countUncovered(ctx)
	versions := s.appendUncovered(nil, kept+len(writes), ctx)
	at := indexOf(versions, Dot{Actor: a, Counter: first})
	versions = versions[:kept+len(writes)]
	copy(versions[at+len(writes):], versions[at:kept])
	for i := range writes {
		versions[at+i] = writes[i].version(Dot{Actor: a, Counter: first + uint64(i)})
	}
	return Siblings{Clock: clock, Versions: versions}, first
}

// indexOf returns the index of the first of the sorted versions whose dot is not below d.
func indexOf(versions []Version, d Dot) int {
	return sort.Search(len(versions), func(i int) bool { return versions[i].Dot.Compare(d) >= 0 })
}

// Since returns the difference between an earlier state of a key and s: the new versions, with a clock that covers these and the
// versions that they have replaced.
func (s Siblings) Since(before Siblings) Siblings {
	var added []Version
	var dots []Dot
	for w := walkMerge(s, before); w.more(); {
		v, _, from := w.next()
		if from != both {
			dots = append(dots, v.Dot)
		}
		if from == onlyA {
			added = append(added, *v)
		}
	}
	return Siblings{Clock: dotsClock(dots), Versions: added}
}

// ClockOf returns a clock for version i, to show to users and to resolve siblings. It covers the
// dot of the version, and as much of the set's vector as possible without covering another
// version. Merging needs the clock of the set instead.
func (s Siblings) ClockOf(i int) Clock {
	if len(s.Versions) == 1 && len(s.Clock.dots) == 0 {
		return s.Clock
	}
	own := s.Versions[i].Dot
	out := Clock{vector: make([]Dot, 0, len(s.Clock.vector))}
	for _, d := range s.Clock.vector {
		if d.Counter = min(d.Counter, s.below(d.Actor, own)); d.Counter > 0 {
			out.vector = append(out.vector, d)
		}
	}
	return out.With(own)
}

// below returns the highest counter of a that is below those of all its versions in s, except own. If
// there are none, it returns MaxCounter.
func (s Siblings) below(a Actor, own Dot) uint64 {
	for _, v := range s.Versions[indexOf(s.Versions, Dot{Actor: a}):] {
		if v.Dot.Actor != a {
			break
		}
		if v.Dot != own { // they are sorted, so the first one is the lowest
			return v.Dot.Counter - 1
		}
	}
	return MaxCounter
}

// Validate checks the invariants of a set that other code has built, for example from a message.
// Sets from this package are always valid. The error wraps ErrMalformed.
func (s Siblings) Validate() error {
	for i := range s.Versions {
		v := &s.Versions[i]
		switch {
		case i > 0 && s.Versions[i-1].Dot.Compare(v.Dot) >= 0:
			return fmt.Errorf("%w siblings: %s follows %s; versions must be sorted by dot, without duplicates", ErrMalformed, v.Dot, s.Versions[i-1].Dot)
		case !s.Clock.Covers(v.Dot):
			return fmt.Errorf("%w siblings: the clock does not cover the version %s", ErrMalformed, v.Dot)
		case v.Kind > Expiry:
			return fmt.Errorf("%w siblings: the version %s is of the unknown kind %d", ErrMalformed, v.Dot, v.Kind)
		case v.Tombstone && v.Kind == Part:
			return fmt.Errorf("%w siblings: the tombstone %s is a part", ErrMalformed, v.Dot)
		case v.Tombstone && len(v.Data) > 0 && v.Kind != Count:
			return fmt.Errorf("%w siblings: the tombstone %s has %d bytes of data", ErrMalformed, v.Dot, len(v.Data))
		case !v.fitsLife():
			return fmt.Errorf("%w siblings: the version %s has a life that does not fit its kind, or is an expiry version and no tombstone", ErrMalformed, v.Dot)
		case v.Tombstone && v.Expires != 0 && v.Kind != Expiry:
			return fmt.Errorf("%w siblings: the tombstone %s has a time at which it expires", ErrMalformed, v.Dot)
		case v.Dropped && (v.Tombstone || len(v.Data) > 0 && v.Kind != Count):
			return fmt.Errorf("%w siblings: the value of %s was dropped, but it is a tombstone or has data", ErrMalformed, v.Dot)
		}
	}
	return nil
}
