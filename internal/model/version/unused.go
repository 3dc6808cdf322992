package version

import "slices"

// Unused returns the number of unused clock entries. These are the entries of actors whose versions
// were all replaced.
func (s Siblings) Unused() int {
	n := 0
	for w := walkTable(s.Clock); w.next(); {
		if !s.hasVersionOf(w.entry.Actor) {
			n++
		}
	}
	return n
}

// WithoutUnused returns s without its unused clock entries. Callers must follow the rules for
// removal. In particular, a node that removes the entry of its own actor must take a new epoch,
// because it would use old dots again.
func (s Siblings) WithoutUnused() Siblings {
	return Siblings{Clock: s.Clock.only(s.hasVersionOf).withCuts(s.Clock.Cuts()), Versions: s.Versions}
}

// Replaced returns the unused clock entries of the actors for which include returns true.
func (s Siblings) Replaced(include func(Actor) bool) Clock {
	return s.Clock.only(func(a Actor) bool { return include(a) && !s.hasVersionOf(a) })
}

// only returns the entries and isolated dots of the actors for which include returns true.
func (c Clock) only(include func(Actor) bool) Clock {
	part := func(list []Dot) (out []Dot) {
		for _, d := range list {
			if include(d.Actor) {
				out = append(out, d)
			}
		}
		return out
	}
	return Clock{vector: part(c.vector), dots: part(c.dots)}
}

// Minters returns the actors of the versions for which include returns true, sorted and without
// duplicates.
func (s Siblings) Minters(include func(Actor) bool) (actors []Actor) {
	for i := range s.Versions {
		a := s.Versions[i].Dot.Actor
		if (len(actors) == 0 || actors[len(actors)-1] != a) && include(a) {
			actors = append(actors, a)
		}
	}
	return actors
}

// Without returns s without the clock entries and isolated dots that removed covers, and without its cuts. It keeps the entries
// of actors that have a version in s.
func (s Siblings) Without(removed Clock) Siblings {
	clock := s.Clock.without(removed, s.hasVersionOf)
	if clock.Len() == s.Clock.Len() && clock.cuts == s.Clock.cuts {
		return s
	}
	return Siblings{Clock: clock, Versions: s.Versions}
}

// Without returns c without the entries, isolated dots and cuts that removed covers.
func (c Clock) Without(removed Clock) Clock {
	return c.without(removed, func(Actor) bool { return false })
}

// without is Without, but keeps the entries of actors for which keep returns true.
func (c Clock) without(removed Clock, keep func(Actor) bool) Clock {
	if removed.IsEmpty() {
		return c
	}
	rest := func(list []Dot, covered func(Dot) bool) []Dot {
		remove := func(d Dot) bool { return covered(d) && !keep(d.Actor) }
		if !slices.ContainsFunc(list, remove) {
			return list
		}
		if list = slices.DeleteFunc(slices.Clone(list), remove); len(list) == 0 {
			return nil
		}
		return list
	}
	return Clock{
		vector: rest(c.vector, func(d Dot) bool { return d.Counter <= removed.Counter(d.Actor) }),
		dots:   rest(c.dots, removed.Covers),
		cuts:   c.KeepCuts(func(cut Cut) bool { return cut.Attempts > removed.cancelled(cut.Write) }).cuts,
	}
}

// hasVersionOf reports whether s has a version that a has minted.
func (s Siblings) hasVersionOf(a Actor) bool {
	i, _ := slices.BinarySearchFunc(s.Versions, a, func(v Version, a Actor) int { return v.Dot.Actor.Compare(a) })
	return i < len(s.Versions) && s.Versions[i].Dot.Actor == a
}

// Shape returns s without the data of its versions. This is enough to compare s with other sets of
// the key, because versions with the same dot have the same data. It does not show which copies were
// dropped.
func (s Siblings) Shape() Siblings {
	out := Siblings{Clock: s.Clock, Versions: slices.Clone(s.Versions)}
	for i := range out.Versions {
		out.Versions[i].Data, out.Versions[i].Dropped = nil, false
	}
	return out
}
