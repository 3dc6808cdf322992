package usermodel

import "slices"

// mustBeThere reports whether the read must have an item of write i. A later addition of the same member takes the place of this one.
func (v verdicts) mustBeThere(i int, item Item) bool {
	w := &v.Writes[i]
	if !v.read.Seen.Has(i) || v.isHidden(w.Type, item) {
		return false
	}
	return !v.Any(func(n int, o *Write) bool {
		same := o.Type == w.Type && slices.Contains(o.Adds, item) && !o.precedes(w)
		return same && (v.mayBeRemoved(n, item) || v.mayHaveExpired(n))
	})
}

// isHidden reports whether the read shows something else in place of an item: "Each request sees the content of its own type", and "The later
// of two puts wins" in a field of a map or under a counter. Other values are siblings.
func (v verdicts) isHidden(typ Type, item Item) bool {
	if v.read.Type != typ {
		return v.read.Type != "" && v.read.Asked != typ
	}
	showsOnePut := typ == Map || v.read.OneSibling || v.shows(item.Field, true)
	return !item.Increment && showsOnePut && v.shows(item.Field, false)
}

// mayBeRemoved reports whether a removal may have seen an item of write i: "A change that has not reached these replicas
// survives the delete."
func (v verdicts) mayBeRemoved(i int, item Item) bool {
	w := &v.Writes[i]
	return v.Any(func(n int, r *Write) bool {
		if r.ByContext {
			return r.Context.Has(i)
		}
		return n != i && r.removes(w.Type, item.Field) && !r.precedes(w)
	})
}

// mayHaveExpired reports whether the items of write i may have expired: an expiry has passed that nobody had changed in time.
func (v verdicts) mayHaveExpired(i int) bool {
	return v.Any(func(n int, e *Write) bool {
		return v.MayHavePassed(e, v.read.Ended) && v.mayApply(n, i) && !v.survives(i, n, v.read.Ended) && !v.isChanged(n, i)
	})
}

// mayApply reports whether the expiry that write n sets may hold for the items of write i.
func (v verdicts) mayApply(n, i int) bool {
	e, w := &v.Writes[n], &v.Writes[i]
	switch {
	case n == i:
		return true
	case w.RemovesAll: // "Each put sets the expiry of its own value."
		return e.ChangesTTL() && !e.precedes(w)
	case e.RemovesAll && w.Type != Value: // "A counter is also a value", and a set or map is none
		return false
	case v.hasPassed(e.Expiry, w.Began) && (e.RemovesAll || w.Seen.Has(n)): // the write has found the key expired, or extended
		return !e.RemovesAll && w.counts() && v.mayFollowLate(i) // it has taken the expiry that a late increment shows
	}
	return !v.isDeletedBetween(n, i) // "An addition before the deadline expires with the key"
}

// isDeletedBetween reports whether a put or delete has removed the whole key, and so its TTL, between two writes.
func (v verdicts) isDeletedBetween(first, second int) bool {
	return v.Any(func(n int, r *Write) bool {
		if !r.RemovesAll || r.ByContext || !v.Writes[first].precedes(r) || !v.Writes[second].Seen.Has(n) {
			return false
		}
		survives := func(k int, o *Write) bool {
			follows := o.Seen.Has(n) && !o.ByContext
			return k != n && len(o.Adds) > 0 && !r.Seen.Has(k) && !follows
		}
		return !v.Any(survives)
	})
}

// isChanged reports whether the read has seen a write that has changed the expiry of write n before it passed, also for the items of
// write i. A TTL holds "for the whole key".
func (v verdicts) isChanged(n, i int) bool {
	e := &v.Writes[n]
	return v.Any(func(k int, o *Write) bool {
		if !o.ChangesTTL() || !v.read.Seen.Has(k) || v.MayHavePassed(e, o.Ended) || !v.winsOver(o, n) {
			return false
		}
		if v.mayFollowLate(i) && k != i && !o.Seen.Has(i) && !v.Writes[i].Seen.Has(k) {
			return false // a late addition has "the expiry that its node knew"
		}
		return k == i || v.reaches(o, n, i)
	})
}

// reaches reports whether the TTL that o sets in place of that of write n also holds for the items of write i.
func (v verdicts) reaches(o *Write, n, i int) bool {
	e, w := &v.Writes[n], &v.Writes[i]
	knowsLife := (o.Seen.Has(n) || o.Seen.Has(i)) && !v.mayFindExpired(o, i)
	switch {
	case knowsLife && o.Seen.Has(i):
		return true
	case w.RemovesAll:
		return false
	case w.Type == Value && !knowsLife: // "Each life of a counter expires by its own TTL."
		return false
	}
	// "If one of two lives was emptied before a node knew of both, the emptied life does not delay the other life's expiry."
	return !v.Any(func(d int, r *Write) bool {
		beforeAll := o.Seen.Has(d) && w.Seen.Has(d) && r.precedes(e)
		afterBoth := o.precedes(r) && (knowsLife || r.Seen.Has(n) && r.Seen.Has(i))
		return r.mayEmptyKey() && !beforeAll && !afterBoth
	})
}

// mayFindExpired reports whether the items of write i may have expired by what a write has seen.
func (v verdicts) mayFindExpired(o *Write, i int) bool {
	return v.Any(func(n int, e *Write) bool {
		changesInTime := func(k int, c *Write) bool {
			return c.ChangesTTL() && o.Seen.Has(k) && c.Seen.Has(n) && !v.MayHavePassed(e, c.Ended)
		}
		return v.MayHavePassed(e, o.Ended) && !v.Any(changesInTime) && v.mayApply(n, i) && !v.survives(i, n, o.Ended)
	})
}

// winsOver reports whether the TTL of a write counts in place of that of write n: "If two clients set a key's expiry
// concurrently, the expiry that is further in the future wins, and removing the TTL wins over both."
func (v verdicts) winsOver(o *Write, n int) bool {
	if o.Seen.Has(n) {
		return true
	}
	e := &v.Writes[n]
	// A shorter TTL may have replaced that of o. It then loses against write n, which it has not seen.
	shortens := func(_ int, c *Write) bool {
		return c.ChangesTTL() && c.Expiry < e.Expiry && !c.precedes(o) && !c.Seen.Has(n)
	}
	return e.ChangesTTL() && e.precedes(o) && o.Expiry > e.Expiry && !v.Any(shortens)
}
