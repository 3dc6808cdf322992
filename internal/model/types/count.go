package types

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// tally adds the shares of a counter. Sums wrap around, so their order does not matter.
type tally struct {
	live []share  // present in the set, with a version each
	seen []amount // replaced by puts and deletes, or expired in a key that does not hide
}

// fewAmounts is enough for most counters. Functions that run for each field of a map keep so many on the stack.
const fewAmounts = 4

// sum returns what the live shares have counted and no put or delete has seen. counted is false if there is
// nothing of the kind.
func (t *tally) sum(clock version.Clock) (sum int64, counted bool) {
	var room [2][fewAmounts]amount
	live, seen := latest(appendAmountsOf(room[0][:0], t.settled(clock))), latestOfActors(append(room[1][:0], t.seen...))
	for i := range live {
		if rest, left := remaining(&live[i], seen); left && !t.isVoid(&live[i]) {
			sum, counted = sum+rest, true
		}
	}
	return sum, counted
}

// remaining returns what is left of an amount after puts and deletes have seen a part of it. seen has the latest
// amount of each actor.
func remaining(a *amount, seen []amount) (rest int64, left bool) {
	i, found := slices.BinarySearchFunc(seen, a.actor, func(s amount, actor version.Actor) int { return s.actor.Compare(actor) })
	switch {
	case !found || seen[i].first < a.first:
		return a.sum + a.before, true
	case seen[i].first > a.first || seen[i].at >= a.at:
		return 0, false
	}
	return a.sum - seen[i].sum, true
}

// isVoid reports whether the actor of a share has begun another one since, which should carry it and does not. So the actor
// has seen that it was deleted or has expired.
func (t *tally) isVoid(a *amount) bool {
	return slices.ContainsFunc(t.live, func(s share) bool {
		follows := s.actor == a.actor && s.first > a.first && !s.carries(a)
		if !follows {
			return false
		}
		// A share of one life never carries the amounts of other lives, so it does not show that they are gone. If it
		// cancelled them, an increment of an expired counter would erase a count whose TTL another node has extended.
		return !s.ofOneLife || t.isIn(s.life, a)
	})
}

// isIn reports whether a live share of a life has or carries an amount.
func (t *tally) isIn(life version.Life, a *amount) bool {
	return slices.ContainsFunc(t.live, func(s share) bool { return s.life == life && (s.compare(a) == 0 || s.carries(a)) })
}

// amounts returns the amounts of shares, and those that they carry.
func amounts(shares []share) []amount { return appendAmountsOf(nil, shares) }

// appendAmountsOf appends the amounts of shares, and those that they carry.
func appendAmountsOf(all []amount, shares []share) []amount {
	for i := range shares {
		all = append(append(all, shares[i].amount), shares[i].carried...)
	}
	return all
}

// latest returns the latest amount of each share, in order. It modifies all.
func latest(all []amount) []amount {
	slices.SortFunc(all, func(a, b amount) int { return cmp.Or(a.compare(&b), cmp.Compare(b.at, a.at)) })
	for i := len(all) - 1; i > 0; i-- {
		earlier := &all[i]
		later := &all[i-1]
		hasAbsorbedSince := earlier.absorbed < later.absorbed && earlier.compare(later) == 0
		if hasAbsorbedSince {
			// The earlier state of this share still carries amounts that the later state has absorbed. These amounts are
			// in the input too, and would count twice. So the state that has absorbed fewer says what was absorbed.
			later.before = earlier.before
			later.absorbed = earlier.absorbed
		}
	}
	return slices.CompactFunc(all, func(a, b amount) bool { return a.compare(&b) == 0 })
}

// latestOfActors returns the latest amount of each actor, in order. Whoever has seen a share of an actor has also
// seen its earlier ones, because an actor never loses what it has counted. It modifies all.
func latestOfActors(all []amount) []amount {
	slices.SortFunc(all, func(a, b amount) int {
		return cmp.Or(a.actor.Compare(b.actor), cmp.Compare(b.first, a.first), cmp.Compare(b.at, a.at))
	})
	return slices.CompactFunc(all, func(a, b amount) bool { return a.actor == b.actor })
}

// add returns the share of the writer's actor after it has counted delta more in a field. A new share carries the earlier ones that
// it replaces.
func (w *writer) add(f *field, delta int64) share {
	actor := w.stamp.Actor
	own := make([]share, 0, 1)
	for _, s := range f.tally.settled(w.set.Clock) {
		if w.replacesShare(s.actor, s.life) {
			own = append(own, s)
		}
	}
	isOfThisActor := len(own) == 1 && own[0].actor == actor
	if isOfThisActor && (w.born == 0 || f.isLatest(&own[0])) {
		own[0].sum += delta
		return own[0]
	}

	// A share of an earlier start is carried, and never continued. A crash may have lost its last increments here
	// while peers have them. If this node went on from the sum on its disk, the counter would be wrong after a merge.
	return share{actor: actor, sum: delta, generation: nextGeneration(own), carried: latest(amounts(own))}
}

// replacesShare reports whether the new share takes the place of another one.
func (w *writer) replacesShare(of version.Actor, life version.Life) bool {
	if of.Node != w.stamp.Actor.Node {
		return false
	}
	// A node has one share in each life. If the new share took over that of another life, the earlier increments would
	// expire with the wrong life.
	return w.born == 0 || life == w.life
}

// isLatest reports whether the actor of a share has counted in no other life since. Only then may it continue the share.
func (f *field) isLatest(s *share) bool {
	isLater := func(v *version.Version) bool {
		return v.Dot.Counter > s.at && v.Dot.Actor == s.actor && headOf(v).counts
	}
	// A delete that has seen a later share cancels all of this one. An increment that the actor added to it would be
	// lost, although the delete has not seen that increment.
	return !slices.ContainsFunc(f.versions, isLater) && !slices.ContainsFunc(f.hidden, isLater)
}

// replaced returns what a version must keep that replaces all of t: the latest amount of each actor that it has
// seen.
func (t *tally) replaced(clock version.Clock) []amount {
	var room [fewAmounts]amount
	return latestAmounts(appendAmountsOf(append(room[:0], t.seen...), t.live), t.live, clock)
}

// latestAmounts returns the latest amount of each actor, in order. It leaves out those that cannot appear any more. It modifies all.
func latestAmounts(all []amount, shares []share, clock version.Clock) (kept []amount) {
	all = latestOfActors(all)
	kept = slices.Grow(kept, len(all))
	for len(all) > 0 {
		n := 1
		for n < len(all) && all[n].actor.Node == all[0].actor.Node {
			n++
		}
		kept, all = appendNeeded(kept, all[:n], shares, clock), all[n:]
	}
	return kept
}

// appendNeeded appends those amounts of one node that can still appear. An amount is needed if the clock has an entry for its
// actor, or if one of the shares carries it. While a node has such an amount, a share of it may go on elsewhere and carry
// removed ones, so up to id.ShortenClockEntries of these stay too. Nothing says which of them are the latest, because the numbers
// of starts are random.
func appendNeeded(kept, ofNode []amount, shares []share, clock version.Clock) []amount {
	var room [fewAmounts]amount
	removed, spare, first := room[:0], id.ShortenClockEntries, len(kept)
	for _, a := range ofNode {
		switch {
		case clock.Max(a.actor) > 0:
			kept = append(kept, a)
		case isCarried(a.actor, shares):
			// The share may go on at a node that has missed the delete. Unless the delete records the carried amount,
			// that amount would count again.
			kept = append(kept, a)
			spare--
		default:
			removed = append(removed, a)
		}
	}
	if len(kept) > first && len(removed) > 0 && spare > 0 {
		kept = append(kept, removed[:min(spare, len(removed))]...)
		slices.SortFunc(kept[first:], func(a, b amount) int { return a.actor.Compare(b.actor) })
	}
	return kept
}

func isCarried(actor version.Actor, shares []share) bool {
	return slices.ContainsFunc(shares, func(s share) bool {
		return slices.ContainsFunc(s.carried, func(c amount) bool { return c.actor == actor })
	})
}

func (s *share) carries(a *amount) bool {
	return slices.ContainsFunc(s.carried, func(c amount) bool { return c.compare(a) == 0 })
}
