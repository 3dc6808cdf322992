package version

import "slices"

// Ended reports whether the value of v has ended at a time, in Unix nanoseconds. A copy that was
// dropped has ended at any time. v must be from a set that Resolved has returned.
func (v *Version) Ended(at int64) bool {
	return v.Dropped || !v.Tombstone && v.Expires != 0 && v.Expires <= at
}

// IsGone reports whether the key has been deleted or has ended at a time: s has versions, and all are
// tombstones or values that end by then. It does not matter whether their data was dropped, because the
// clock of another node may have decided that.
func (s Siblings) IsGone(at int64) bool {
	s = s.Resolved()
	for i := range s.Versions {
		if v := &s.Versions[i]; !v.Tombstone && (v.Expires == 0 || v.Expires > at) {
			return false
		}
	}
	return len(s.Versions) > 0
}

// Exists reports whether the key has a value, part or count that has not ended at a time.
func (s Siblings) Exists(at int64) bool {
	return slices.ContainsFunc(s.Resolved().Versions, func(v Version) bool { return !v.Tombstone && !v.Ended(at) })
}

// DependsOnTime reports whether the time decides what the key has: something has an end, and was not dropped.
func (s Siblings) DependsOnTime() bool {
	return slices.ContainsFunc(s.Resolved().Versions, func(v Version) bool { return v.IsLive() && v.Expires != 0 })
}

// ReadAt returns s as a reader sees it at a time. Each value has the end that holds for it. Values that have ended,
// and versions of the kind End, are plain tombstones.
func (s Siblings) ReadAt(at int64) Siblings {
	s = s.Resolved()
	return s.change(func(i int) bool { return s.Versions[i].Ended(at) || s.Versions[i].Kind == End }, func(v *Version) {
		*v = Version{Dot: v.Dot, WriteID: v.WriteID, Timestamp: v.Timestamp, Tombstone: true}
	})
}

// Drop returns s without the data of the values that have ended at a time. Counts keep theirs, and hidden content stays as it is.
func (s Siblings) Drop(at int64) Siblings {
	hides := s.Hides()
	return s.drop(at, func(v *Version) bool { return !hides || !v.MayHide() })
}

// DropHidden returns s without the data of the members and fields that have ended at a time.
func (s Siblings) DropHidden(at int64) Siblings {
	return s.drop(at, func(v *Version) bool { return v.Kind == Part })
}

func (s Siblings) drop(at int64, may func(*Version) bool) Siblings {
	var resolved []Version
	applies := func(i int) bool {
		if v := &s.Versions[i]; !v.IsLive() || !may(v) {
			return false
		}
		if resolved == nil {
			resolved = s.Resolved().Versions
		}
		return resolved[i].Ended(at)
	}
	return s.change(applies, func(v *Version) {
		v.Dropped = true
		if v.Kind != Count {
			v.Data = nil
		}
	})
}

// change returns s with changes of the versions for whose indexes applies returns true.
func (s Siblings) change(applies func(i int) bool, apply func(*Version)) Siblings {
	var versions []Version
	for i := range s.Versions {
		if !applies(i) {
			continue
		}
		if versions == nil {
			versions = slices.Clone(s.Versions)
		}
		apply(&versions[i])
	}
	if versions == nil {
		return s
	}
	return Siblings{Clock: s.Clock, Versions: versions}
}

// WithoutEnded returns s without the values that have ended at a time, as if another version had
// replaced them. It keeps counts and hidden content.
func (s Siblings) WithoutEnded(at int64) Siblings {
	resolved := s.Resolved().Versions
	hides := s.Hides()
	ended := func(v Version) bool {
		stays := v.Kind == Count || hides && v.MayHide()
		return !stays && v.Ended(at)
	}
	if !slices.ContainsFunc(resolved, ended) {
		return s
	}
	out := Siblings{Clock: s.Clock}
	for i := range resolved {
		if !ended(resolved[i]) {
			out.Versions = append(out.Versions, s.Versions[i])
		}
	}
	return out
}

// CountNotEnded returns the number of versions that have not ended at a time.
func (s Siblings) CountNotEnded(at int64) (n int) {
	s = s.Resolved()
	for i := range s.Versions {
		if !s.Versions[i].Ended(at) {
			n++
		}
	}
	return n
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
