package version

import (
	"slices"
	"sort"
	"time"
)

// History has the latest writes of a key that a node has heard of, whether or not it has stored them. A gap in it costs only
// speed. The zero History is empty.
type History struct {
	order     []*Written           // as they have arrived
	unsent    int                  // how many of the last ones TakeUnsent has not returned
	bytes     int                  // of their encodings
	byActor   map[Actor][]*Written // sorted by dot; never iterated
	removedBy map[Dot][]*Written   // concurrent writes can remove the same version; never iterated
}

// Bytes returns the size of the encoded writes.
func (h *History) Bytes() int { return h.bytes }

// Add adds a write, unless the history has it.
func (h *History) Add(w *Written) {
	if h.byActor == nil {
		h.byActor, h.removedBy = make(map[Actor][]*Written), make(map[Dot][]*Written)
	}
	list := h.byActor[w.dot().Actor]
	i := firstAfter(list, w.dot().Counter)
	if i > 0 && list[i-1].dot() == w.dot() {
		return
	}
	h.byActor[w.dot().Actor] = slices.Insert(list, i, w)
	for _, d := range w.change.Removed {
		h.removedBy[d] = append(h.removedBy[d], w)
	}
	h.order = append(h.order, w)
	h.unsent++
	h.bytes += len(w.encoded)
}

// firstAfter returns the index of the first write of an actor with a higher counter.
func firstAfter(list []*Written, counter uint64) int {
	return sort.Search(len(list), func(i int) bool { return list[i].dot().Counter > counter })
}

// A history keeps keptWrites however old they are, and more only for keptFor, which is much longer than a message takes.
const keptWrites, keptFor = 16, 10 * time.Second

// hasOldWrite reports whether the first write is no longer worth its memory.
func (h *History) hasOldWrite() bool {
	timeOf := func(i int) time.Duration { return time.Duration(h.order[i].change.Added[0].Timestamp) }
	return len(h.order) > keptWrites && timeOf(len(h.order)-1)-timeOf(0) > keptFor
}

// Shrink removes old writes, and further ones until the others have at most so many bytes.
func (h *History) Shrink(limit int) {
	for h.bytes > limit || h.hasOldWrite() {
		w := h.order[0]
		h.order[0] = nil
		h.order = h.order[1:]
		h.bytes -= len(w.encoded)
		removeWrite(h.byActor, w.dot().Actor, w)
		for _, d := range w.change.Removed {
			removeWrite(h.removedBy, d, w)
		}
	}
	h.unsent = min(h.unsent, len(h.order))
}

func removeWrite[K comparable](lists map[K][]*Written, key K, w *Written) {
	i := slices.Index(lists[key], w)
	if lists[key] = slices.Delete(lists[key], i, i+1); len(lists[key]) == 0 {
		delete(lists, key)
	}
}

// TakeUnsent returns the writes that were added since its previous call.
func (h *History) TakeUnsent() []*Written {
	writes := slices.Clone(h.order[len(h.order)-h.unsent:])
	h.unsent = 0
	return writes
}

// Between returns the writes that the vector of to covers, and that of from does not.
func (h *History) Between(from, to Clock) (writes []*Written) {
	for _, d := range to.vector {
		if seen := from.Counter(d.Actor); seen < d.Counter {
			list := h.byActor[d.Actor]
			writes = append(writes, list[firstAfter(list, seen):firstAfter(list, d.Counter)]...)
		}
	}
	return writes
}

// Merge returns the change that a merge with the summarized set makes to m. ok is false if the history does not explain how the two
// sets differ. The caller must add the writes of the summary first.
func (h *History) Merge(m *Mutable, s *Summary) (c Change, ok bool) {
	sum := m.sum // becomes that of the other set
	for _, t := range touchedBy(append(h.Between(m.clock, s.Clock), h.Between(s.Clock, m.clock)...)) {
		isHere := m.Find(t.dot) != nil
		isThere := h.isLeft(t.dot, s.Clock)
		switch {
		case isHere == isThere:
		case isHere:
			sum -= hashOf(t.dot)
			if s.Clock.Covers(t.dot) {
				c.Removed = append(c.Removed, t.dot)
			}
		case m.clock.Covers(t.dot): // it was replaced here
			sum += hashOf(t.dot)
		case t.version != nil:
			sum += hashOf(t.dot)
			c.Added = append(c.Added, *t.version)
		}
	}

	// The sums differ if the history lacks a write, such as the removal of a member. This node would then take a clock
	// that covers the removal, and still keep the member.
	explainsAll := sum == s.Sum
	return c, explainsAll
}

// isLeft reports whether a set with this clock should have a version: it has seen the version, and no write that has removed it.
func (h *History) isLeft(d Dot, clock Clock) bool {
	return clock.Covers(d) && !slices.ContainsFunc(h.removedBy[d], func(w *Written) bool { return clock.Covers(w.dot()) })
}

// touched is a version that some writes have added or removed. version is nil if they have only removed it.
type touched struct {
	dot     Dot
	version *Version
}

// touchedBy returns each such version once, sorted by dot.
func touchedBy(writes []*Written) []touched {
	all := make([]touched, 0, 2*len(writes))
	for _, w := range writes {
		for i := range w.change.Added {
			all = append(all, touched{w.change.Added[i].Dot, &w.change.Added[i]})
		}
	}
	for _, w := range writes {
		for _, d := range w.change.Removed {
			all = append(all, touched{dot: d})
		}
	}
	slices.SortStableFunc(all, func(a, b touched) int { return a.dot.Compare(b.dot) })
	return slices.CompactFunc(all, func(a, b touched) bool { return a.dot == b.dot })
}
