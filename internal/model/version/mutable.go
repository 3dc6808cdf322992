package version

import (
	"encoding/binary"
	"slices"
	"sort"

	"github.com/cespare/xxhash/v2"
)

// Mutable is a large sibling set that is changed in place, so that a change need not visit the other versions.
type Mutable struct {
	clock  Clock
	actors map[Actor]*minted // only actors with versions; never iterated
	length int
	sum    uint64 // of hashOf over the dots of all versions
}

// minted has the versions of one actor.
type minted struct {
	versions []*Version // sorted
	// identity is their part of Siblings.AppendIdentity, for this index of the actor in the clock. It is nil until it is needed.
	identity []byte
	index    int
}

// NewMutable returns a Mutable with the versions of s. It shares them, and does not modify them.
func NewMutable(s Siblings) *Mutable {
	m := &Mutable{clock: s.Clock, actors: make(map[Actor]*minted), length: len(s.Versions)}
	for rest := s.Versions; len(rest) > 0; {
		actor := rest[0].Dot.Actor
		versions := make([]*Version, indexOf(rest, Dot{Actor: actor, Counter: MaxCounter + 1}))
		for i := range versions {
			versions[i] = &rest[i]
			m.sum += hashOf(rest[i].Dot)
		}
		m.actors[actor], rest = &minted{versions: versions}, rest[len(versions):]
	}
	return m
}

func hashOf(d Dot) uint64 {
	var memory [96]byte
	return xxhash.Sum64(binary.AppendUvarint(appendActor(memory[:0], d.Actor, ""), d.Counter))
}

// Clock returns the clock of the set.
func (m *Mutable) Clock() Clock { return m.clock }

// Len returns the number of versions.
func (m *Mutable) Len() int { return m.length }

// Unused is Siblings.Unused.
func (m *Mutable) Unused() int { return m.clock.tableLen() - len(m.actors) }

// Find returns the version with a dot, or nil.
func (m *Mutable) Find(d Dot) *Version {
	if of := m.actors[d.Actor]; of != nil {
		if i := of.search(d.Counter); i < len(of.versions) && of.versions[i].Dot == d {
			return of.versions[i]
		}
	}
	return nil
}

// Fits reports whether a change can follow this state: it removes only versions that the set has, adds only new ones, and does not
// lower the clock.
func (m *Mutable) Fits(c *Change, clock Clock) bool {
	isMissing := func(d Dot) bool { return m.Find(d) == nil }
	isOld := func(v Version) bool { return m.clock.Covers(v.Dot) }
	return clock.Dominates(m.clock) && !slices.ContainsFunc(c.Removed, isMissing) && !slices.ContainsFunc(c.Added, isOld)
}

// Apply applies a change that fits, and sets the clock.
func (m *Mutable) Apply(c *Change, clock Clock) {
	m.clock = clock
	m.length += len(c.Added) - len(c.Removed)
	for i := range c.Added {
		v := &c.Added[i]
		if m.actors[v.Dot.Actor] == nil {
			m.actors[v.Dot.Actor] = new(minted)
		}
		m.actors[v.Dot.Actor].add(v)
		m.sum += hashOf(v.Dot)
	}
	for _, d := range c.Removed {
		of := m.actors[d.Actor]
		of.remove(d.Counter)
		if len(of.versions) == 0 {
			delete(m.actors, d.Actor)
		}
		m.sum -= hashOf(d)
	}
}

// Siblings returns a copy of the present state.
func (m *Mutable) Siblings() Siblings {
	s := Siblings{Clock: m.clock, Versions: make([]Version, 0, m.length)}
	for w := walkTable(m.clock); w.next(); {
		if of := m.actors[w.entry.Actor]; of != nil {
			for _, v := range of.versions {
				s.Versions = append(s.Versions, *v)
			}
		}
	}
	return s
}

// AppendIdentity is Siblings.AppendIdentity. It only copies bytes, unless the clock has got a new actor.
func (m *Mutable) AppendIdentity(b []byte) []byte {
	b = binary.AppendUvarint(m.clock.AppendBinary(b), uint64(m.length))
	for w := walkTable(m.clock); w.next(); {
		of := m.actors[w.entry.Actor]
		if of == nil {
			continue
		}
		if of.identity == nil || of.index != w.index {
			of.identity, of.index = of.identity[:0], w.index
			for _, v := range of.versions {
				of.identity = v.appendIdentity(of.identity, of.index)
			}
		}
		b = append(b, of.identity...)
	}
	return b
}

// search returns the index of the first version whose counter is not below the given one.
func (of *minted) search(counter uint64) int {
	return sort.Search(len(of.versions), func(i int) bool { return of.versions[i].Dot.Counter >= counter })
}

func (of *minted) add(v *Version) {
	i := of.search(v.Dot.Counter)
	if of.identity != nil {
		var memory [2*binary.MaxVarintLen64 + 1]byte
		of.identity = slices.Insert(of.identity, of.offset(i), v.appendIdentity(memory[:0], of.index)...)
	}
	of.versions = slices.Insert(of.versions, i, v)
}

func (of *minted) remove(counter uint64) {
	i := of.search(counter)
	if of.identity != nil {
		of.identity = slices.Delete(of.identity, of.offset(i), of.offset(i+1))
	}
	of.versions = slices.Delete(of.versions, i, i+1)
}

// offset returns the length of the identity of the first n versions. Each has the index of the actor, a flag, and one byte for
// every 7 bits of its counter.
func (of *minted) offset(n int) int {
	length := n * (uvarintLen(uint64(of.index)) + 2)
	for bits := 7; n > 0 && of.versions[n-1].Dot.Counter>>bits > 0; bits += 7 {
		length += n - of.search(1<<bits)
	}
	return length
}
