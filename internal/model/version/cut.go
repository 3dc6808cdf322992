package version

import (
	"cmp"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"
)

const (
	// MaxAttempts is the highest number of an attempt at a write.
	MaxAttempts = math.MaxUint8

	// MaxCuts limits the cuts of a clock, which keeps the latest ones. Removal rounds need all nodes, so only a limit keeps the
	// clock small while a node is down. It is far above the number of writes that one key has in flight when a node fails.
	MaxCuts = 256
)

// Cut cancels the first attempts at a write. A dot can only cover a version that someone has seen. A cut also covers the versions
// that an attempt has minted at a node which has not answered since.
type Cut struct {
	Write    uint64 // hash of the write's ID
	Attempts uint8  // how many are cancelled, at least 1
	At       int64  // Unix nanoseconds; it only decides which cuts a full clock keeps
}

// CutClock returns the clock that only cancels so many attempts at a write.
func CutClock(w WriteID, attempts uint8, at int64) Clock {
	return Clock{}.withCuts([]Cut{{Write: w.hash(), Attempts: attempts, At: at}})
}

func (w WriteID) hash() uint64 { return xxhash.Sum64(w[:]) }

// Cuts returns the cuts, sorted by write. Do not modify them.
func (c Clock) Cuts() []Cut {
	if c.cuts == nil {
		return nil
	}
	return *c.cuts
}

// withCuts returns the dots of c with other cuts, which must be sorted.
func (c Clock) withCuts(cuts []Cut) Clock {
	if len(cuts) == 0 {
		return c.WithoutCuts()
	}
	c.cuts = new(cuts)
	return c
}

// WithoutCuts returns only the dots of c.
func (c Clock) WithoutCuts() Clock {
	c.cuts = nil
	return c
}

// OnlyCuts returns only the cuts of c.
func (c Clock) OnlyCuts() Clock { return Clock{cuts: c.cuts} }

// KeepCuts returns c with the cuts for which keep returns true.
func (c Clock) KeepCuts(keep func(Cut) bool) Clock {
	goes := func(cut Cut) bool { return !keep(cut) }
	if !slices.ContainsFunc(c.Cuts(), goes) {
		return c
	}
	return c.withCuts(slices.DeleteFunc(slices.Clone(c.Cuts()), goes))
}

// WithLatestCuts returns c with at most n cuts.
func (c Clock) WithLatestCuts(n int) Clock {
	switch cuts := c.Cuts(); {
	case len(cuts) <= n:
		return c
	case len(cuts) == n+1: // the usual case needs no sorting
		oldest := slices.MinFunc(cuts, compareAges)
		return c.KeepCuts(func(cut Cut) bool { return cut != oldest })
	default:
		oldestKept := slices.SortedFunc(slices.Values(cuts), compareAges)[len(cuts)-n]
		return c.KeepCuts(func(cut Cut) bool { return compareAges(cut, oldestKept) >= 0 })
	}
}

func compareAges(a, b Cut) int { return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Write, b.Write)) }

// cancelled returns how many attempts at a write c cancels.
func (c Clock) cancelled(write uint64) uint8 {
	cuts := c.Cuts()
	if i, found := slices.BinarySearchFunc(cuts, write, func(cut Cut, w uint64) int { return cmp.Compare(cut.Write, w) }); found {
		return cuts[i].Attempts
	}
	return 0
}

// Cancels reports whether c cancels the attempt at a write that had so many attempts before it.
func (c Clock) Cancels(w WriteID, retry uint8) bool {
	return c.cuts != nil && retry < c.cancelled(w.hash())
}

// CancelsVersion reports whether a cut of c removes v. Tombstones stay, because they bring no data back, and may say when
// the versions of other writes expire.
func (c Clock) CancelsVersion(v *Version) bool { return !v.Tombstone && c.Cancels(v.WriteID, v.Retry) }

// CancelsAllOf reports whether c cancels all attempts that o cancels.
func (c Clock) CancelsAllOf(o Clock) bool {
	return !slices.ContainsFunc(o.Cuts(), func(cut Cut) bool { return cut.Attempts > c.cancelled(cut.Write) })
}

// SameCuts reports whether c and o have equal cuts.
func (c Clock) SameCuts(o Clock) bool { return c.cuts == o.cuts || slices.Equal(c.Cuts(), o.Cuts()) }

// joinCuts returns c with the cuts of both clocks, up to MaxCuts.
func (c Clock) joinCuts(o Clock) Clock {
	if o.cuts == nil || c.SameCuts(o) {
		return c
	}
	a, b := c.Cuts(), o.Cuts()
	all := make([]Cut, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		switch order := cmp.Compare(a[0].Write, b[0].Write); {
		case order < 0:
			all, a = append(all, a[0]), a[1:]
		case order > 0:
			all, b = append(all, b[0]), b[1:]
		default:
			all = append(all, Cut{Write: a[0].Write, Attempts: max(a[0].Attempts, b[0].Attempts), At: max(a[0].At, b[0].At)})
			a, b = a[1:], b[1:]
		}
	}
	return c.withCuts(append(append(all, a...), b...)).WithLatestCuts(MaxCuts)
}

// HasCancelled reports whether s has a version that a cut of c removes.
func (s Siblings) HasCancelled(c Clock) bool {
	return c.cuts != nil && slices.ContainsFunc(s.Versions, func(v Version) bool { return c.CancelsVersion(&v) })
}

// cutBy returns s with the cuts of c, and without the versions that they cancel.
func (s Siblings) cutBy(c Clock) Siblings {
	clock := s.Clock.joinCuts(c)
	switch {
	case s.HasCancelled(c):
		return Siblings{Clock: clock, Versions: slices.DeleteFunc(slices.Clone(s.Versions), func(v Version) bool { return c.CancelsVersion(&v) })}
	case clock.SameCuts(s.Clock):
		return s
	}
	return Siblings{Clock: clock, Versions: s.Versions}
}

// AsRetry returns s after a write, which had so many attempts before it, has changed the clock from before. The new versions of the
// write get that number, and cancel the earlier attempts.
func (s Siblings) AsRetry(before Clock, w WriteID, retry uint8, at int64) Siblings {
	out := Siblings{Clock: s.Clock, Versions: slices.Clone(s.Versions)}
	hasData := false
	for i := range out.Versions {
		if v := &out.Versions[i]; v.WriteID == w && !before.Covers(v.Dot) {
			v.Retry = retry
			hasData = hasData || !v.Tombstone
		}
	}
	if !hasData {
		// A cut must travel with the data that takes the place of what it cancels. Otherwise the write would be lost.
		return out
	}
	return out.cutBy(CutClock(w, retry, at))
}
