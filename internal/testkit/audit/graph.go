package audit

import "github.com/dynamo-kv/dynamo/internal/model/version"

// VersionGraph has the versions of one key, and for each the versions that it replaces. A
// version is named by its index, in the order in which the versions were added, and also by its
// dot.
type VersionGraph struct {
	replaced []Set
	// byActor has the version of each counter of an actor, beginning with counter 1; -1: none.
	// It is never iterated, so that results do not depend on the order.
	byActor map[version.Actor][]int
}

// Add adds a version and returns its index. replaced must be transitive: it has the versions
// that the new one replaces, and all that these replace.
func (g *VersionGraph) Add(replaced Set) int {
	g.replaced = append(g.replaced, replaced)
	return len(g.replaced) - 1
}

// Replaced returns all versions that version i replaces, directly or through others.
func (g *VersionGraph) Replaced(i int) Set { return g.replaced[i] }

// Name sets the dot of version i.
func (g *VersionGraph) Name(i int, d version.Dot) {
	if g.byActor == nil {
		g.byActor = make(map[version.Actor][]int)
	}
	counters := g.byActor[d.Actor]
	for uint64(len(counters)) < d.Counter {
		counters = append(counters, -1)
	}
	counters[d.Counter-1], g.byActor[d.Actor] = i, counters
}

// At returns the version with this dot.
func (g *VersionGraph) At(d version.Dot) (i int, ok bool) {
	counters := g.byActor[d.Actor]
	if d.Counter == 0 || d.Counter > uint64(len(counters)) {
		return -1, false
	}
	return counters[d.Counter-1], counters[d.Counter-1] >= 0
}

// CoveredBy returns the versions that a clock covers. unknown is the number of covered dots
// that belong to no version.
func (g *VersionGraph) CoveredBy(c version.Clock) (covered Set, unknown uint64) {
	covered = make(Set, (len(g.replaced)+63)/64)
	take := func(a version.Actor, from, to uint64) {
		counters := g.byActor[a]
		known := counters[min(from-1, uint64(len(counters))):min(to, uint64(len(counters)))]
		unknown += to - from + 1 - uint64(len(known))
		for _, i := range known {
			if i < 0 {
				unknown++
			} else {
				covered[i>>6] |= 1 << (i & 63)
			}
		}
	}
	for _, d := range c.Vector() {
		take(d.Actor, 1, d.Counter)
	}
	for _, d := range c.Dots() {
		take(d.Actor, d.Counter, d.Counter)
	}
	return covered, unknown
}

// Closure returns the given versions and all that they replace.
func (g *VersionGraph) Closure(of Set) Set {
	out := g.ReplacedBy(of)
	out.AddAll(of)
	return out
}

// ReplacedBy returns all versions that the given ones replace. It begins with the latest ones, because what they
// replace need not be looked at.
func (g *VersionGraph) ReplacedBy(by Set) (out Set) {
	for i := min(len(g.replaced), 64*len(by)) - 1; i >= 0; i-- {
		if by.Has(i) && !out.Has(i) {
			out.AddAll(g.replaced[i])
		}
	}
	return out
}

// FalseSiblings calls f for each version i in shown that another version has replaced. The
// other version must be in shown or in certain, the versions that were certainly written.
func (g *VersionGraph) FalseSiblings(shown, certain Set, f func(i, by int)) {
	certain = certain.Clone()
	certain.AddAll(shown)
	replaced := g.ReplacedBy(certain)
	shown.Each(func(i int) {
		if !replaced.Has(i) {
			return
		}
		latest := 0
		certain.Each(func(j int) {
			if g.replaced[j].Has(i) {
				latest = j
			}
		})
		f(i, latest)
	})
}

// QuorumsThatMiss calls f for each choice of r owners that together do not cover all of must,
// with the versions that they miss. covered has the versions that each owner's clock covers.
func QuorumsThatMiss(covered []Set, r int, must Set, f func(missing Set)) {
	for choice := range 1 << len(covered) {
		var seen Set
		n := 0
		for i := range covered {
			if choice&(1<<i) != 0 {
				seen.AddAll(covered[i])
				n++
			}
		}
		if missing := must.Minus(seen); n == r && !missing.IsEmpty() {
			f(missing)
		}
	}
}
