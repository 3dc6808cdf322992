package types

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// nextGeneration returns the generation of a new share that carries the earlier ones.
func nextGeneration(earlier []share) (generation uint64) {
	for i := range earlier {
		generation = max(generation, earlier[i].generation+1)
	}
	return generation
}

// settled returns the live shares after each has absorbed the amounts that no other version can have any more.
func (t *tally) settled(clock version.Clock) []share {
	if !slices.ContainsFunc(t.live, func(s share) bool { return len(s.carried) > 0 }) {
		return t.live
	}
	out, seen := slices.Clone(t.live), latestOfActors(slices.Clone(t.seen))
	for i := range out {
		t.absorb(&out[i], seen, clock)
	}
	return out
}

// absorb makes the carried amounts a part of s whose generation is above those of all open amounts. seen is as for
// remaining.
func (t *tally) absorb(s *share, seen []amount, clock version.Clock) {
	lowest := uint64(0) // the lowest generation that is absorbed
	for i := range s.carried {
		if c := &s.carried[i]; c.generation >= lowest && t.isOpen(c, s, clock) {
			lowest = c.generation + 1
		}
	}
	absorbs := func(c amount) bool {
		// Another node may have an unknown state of an open amount's share. That state still carries the amounts of
		// earlier generations, which would count twice if s absorbed them. Within one generation the order is unknown,
		// so those amounts wait too.
		return c.generation >= lowest
	}
	if !slices.ContainsFunc(s.carried, absorbs) {
		return
	}
	var kept []amount
	for _, c := range s.carried {
		if absorbs(c) {
			rest, _ := remaining(&c, seen)
			s.before += rest
			s.absorbed++
		} else {
			kept = append(kept, c)
		}
	}
	s.carried = kept
}

// isOpen reports whether an amount that s carries can also appear outside s: its actor is still in the clock, or another
// share of its node carries it too.
func (t *tally) isOpen(c *amount, s *share, clock version.Clock) bool {
	return clock.Max(c.actor) > 0 || slices.ContainsFunc(t.live, func(o share) bool {
		return o.actor.Node == s.actor.Node && o.compare(&s.amount) != 0 && o.carries(c)
	})
}

// mayAbsorbAny reports whether s may have absorbed one of the amounts that a client has read, or may do so at its next increment.
func (s *share) mayAbsorbAny(read []amount, clock version.Clock) bool {
	wasRead := func(a amount) bool {
		return slices.ContainsFunc(read, func(r amount) bool { return r.actor == a.actor && r.first >= a.first })
	}
	if wasRead(s.amount) { // whoever has seen any state of a share has seen all that it absorbs
		return false
	}
	hasAbsorbed := slices.ContainsFunc(amounts([]share{*s}), func(a amount) bool { return a.before != 0 && !wasRead(a) })
	return slices.ContainsFunc(read, func(r amount) bool {
		isRemoved := r.actor.Node == s.actor.Node && clock.Max(r.actor) == 0
		return isRemoved && (hasAbsorbed || s.carries(&r))
	})
}
