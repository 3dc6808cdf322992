package version

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// Life names a life of a key. A put, or a change of a missing key, begins one, and later changes carry its name. A
// version of the kind End says when a life ends (internal/machine/replica/README.md, "Lives of keys").
//
// The lives of sets and maps have odd names, and those of values and counters even ones.
type Life uint64

const (
	// Unnamed is the life of all parts and counts without a name. Nodes write such versions until the members have
	// agreed on core.FormatLives.
	Unnamed Life = 1
	// OwnLife marks a count that a put has written. Like each whole value, it begins the life that its dot names.
	OwnLife Life = 2
)

// ValueLife returns the name of the life of a value or counter that begins with this dot.
func ValueLife(d Dot) Life {
	var memory [96]byte
	b := binary.AppendUvarint(appendActor(memory[:0], d.Actor, ""), d.Counter)
	return Life(xxhash.Sum64(b)&^1 | 4) // it is none of the constants
}

// CollectionLife returns the name of the life of a set or map that begins with this dot.
func CollectionLife(d Dot) Life { return ValueLife(d) | 1 }

// IsPut reports whether a put has written v. For a count without a name, only its data says so.
func (v *Version) IsPut() bool { return !v.Tombstone && (v.Kind == Value || v.Life == OwnLife) }

// LifeOf returns the life that v belongs to. v must not be a delete.
func (v *Version) LifeOf() Life {
	if v.IsPut() {
		return ValueLife(v.Dot)
	}
	return max(v.Life, Unnamed)
}

// fitsLife reports whether v has a name of a life only if its kind allows one. An end must have one, and so must a birth.
func (v *Version) fitsLife() bool {
	if v.Born != 0 && v.Life <= OwnLife {
		return false
	}
	if v.Kind == End {
		return v.Tombstone && v.Life != 0
	}
	return v.Life == 0 || v.Kind != Value && !v.Tombstone
}

// HasLives reports whether s has a version that needs core.FormatLives.
func (s Siblings) HasLives() bool {
	return slices.ContainsFunc(s.Versions, func(v Version) bool { return v.Life != 0 })
}

// CountEnds returns the number of versions of the kind End.
func (s Siblings) CountEnds() (n int) {
	for i := range s.Versions {
		if s.Versions[i].Kind == End {
			n++
		}
	}
	return n
}

// Resolved returns s with the end that holds for each value, part and count in its Expires:
//
//   - If its life has versions of the kind End, the latest of their ends holds. So an end wins over a concurrent
//     version that removes the end.
//   - Otherwise its own end holds.
//   - A count without either ends with the other values and counts of the key, if it was written before their end and
//     its life has no put. Otherwise a counter that two nodes have begun at once would never end.
//
// In a set that hides, overlapping lives expire together instead of the last rule; see Spans.
//
// The versions keep their indexes. The result is for readers, and must not be stored or merged.
func (s Siblings) Resolved() Siblings {
	if s.Hides() {
		var room [UsualLives]Span
		return s.Spans(room[:]).Resolve(s)
	}
	var ends map[Life]int64
	ending, endless := false, false
	for i := range s.Versions {
		v := &s.Versions[i]
		ending, endless = ending || v.Expires != 0, endless || v.isEndlessCount()
		if v.Kind == End {
			if ends == nil {
				ends = make(map[Life]int64)
			}
			ends[v.Life] = max(ends[v.Life], v.Expires)
		}
	}
	if ends == nil && (!ending || !endless) {
		return s
	}
	out := Siblings{Clock: s.Clock, Versions: slices.Clone(s.Versions)}
	for i := range out.Versions {
		if v := &out.Versions[i]; !v.Tombstone {
			if end, found := ends[v.LifeOf()]; found {
				v.Expires = end
			}
		}
	}
	if endless {
		out.endCounts(ends)
	}
	return out
}

// isEndlessCount reports whether v is a share of a counter that has a named life and no end.
func (v *Version) isEndlessCount() bool {
	return v.Kind == Count && !v.Tombstone && v.Expires == 0 && v.Life > OwnLife && v.Life%2 == 0
}

// endCounts applies the last rule of Resolved. It modifies the versions of s.
func (s Siblings) endCounts(ends map[Life]int64) {
	var latest int64
	var puts []Life
	for i := range s.Versions {
		v := &s.Versions[i]
		if !v.Tombstone && v.LifeOf()%2 == 0 {
			latest = max(latest, v.Expires)
		}
		if v.IsPut() {
			puts = append(puts, v.LifeOf())
		}
	}
	for i := range s.Versions {
		v := &s.Versions[i]
		if _, set := ends[v.Life]; v.isEndlessCount() && !set && v.Timestamp <= latest && !slices.Contains(puts, v.Life) {
			v.Expires = latest
		}
	}
}

// MaxPastEnds is for how many lives of which nothing is left a key keeps the end. A node that was cut off may still
// bring versions of such a life. The limit is for keys that are always in use, and so are never forgotten.
const MaxPastEnds = 4

// SurplusEnds returns the versions of the kind End that exceed MaxPastEnds: the oldest ones. A life is not past while its link may
// hold for other content.
func (s Siblings) SurplusEnds() []Version {
	if s.CountEnds() <= MaxPastEnds {
		return nil
	}
	var room [UsualLives]Span
	spans, oldest := s.Spans(room[:]), int64(math.MaxInt64)
	for i := range spans {
		if l := &spans[i]; l.HasContent && l.joins() {
			oldest = min(oldest, l.Born)
		}
	}
	var past []Version
	for i := range s.Versions {
		v := &s.Versions[i]
		if v.Kind != End {
			continue
		}
		if l := spans.Of(v); !l.HasContent && l.LinkedUntil < oldest {
			past = append(past, *v)
		}
	}
	slices.SortStableFunc(past, func(a, b Version) int { return cmp.Compare(b.Timestamp, a.Timestamp) })
	return past[min(len(past), MaxPastEnds):]
}

// WithEndsOf returns s, which is the result of a put or delete, with the versions of the kind End that the key had
// before, up to MaxPastEnds. They still hold for the versions that the write has not seen.
func (s Siblings) WithEndsOf(before Siblings) Siblings {
	var ends []Version
	for i := range before.Versions {
		if v := &before.Versions[i]; v.Kind == End && s.Clock.Covers(v.Dot) {
			ends = append(ends, *v)
		}
	}
	if ends == nil {
		return s
	}
	all := slices.Concat(s.Versions, ends)
	slices.SortFunc(all, func(a, b Version) int { return a.Dot.Compare(b.Dot) })
	out := Siblings{Clock: s.Clock, Versions: slices.CompactFunc(all, func(a, b Version) bool { return a.Dot == b.Dot })}
	surplus := DotsOf(out.SurplusEnds())
	out.Versions = slices.DeleteFunc(out.Versions, func(v Version) bool { return surplus.Covers(v.Dot) })
	return out
}
