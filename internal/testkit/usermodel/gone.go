package usermodel

import (
	"slices"
	"time"
)

// mustBeGone reports whether the read must not have an item. Several writes may have added the same member.
func (v verdicts) mustBeGone(item Item) bool {
	return !v.Any(func(i int, w *Write) bool {
		return w.Type == v.read.Type && slices.Contains(w.Adds, item) && !v.isRemoved(i, item) && !v.hasExpired(i)
	})
}

// isRemoved reports whether an item of write i was certainly removed: "A member of a set stays until a removal that has seen its
// addition."
func (v verdicts) isRemoved(i int, item Item) bool {
	return v.Any(func(n int, r *Write) bool {
		return v.read.Seen.Has(n) && r.Seen.Has(i) && r.removes(v.Writes[i].Type, item.Field)
	})
}

// hasExpired reports whether the items of write i have certainly expired: "An expired value reads as deleted".
func (v verdicts) hasExpired(i int) bool {
	return v.Any(func(n int, e *Write) bool {
		if e.Expiry == 0 || !v.read.Seen.Has(n) || !v.hasPassed(e.Expiry, v.read.Began) {
			return false
		}
		applies := n == i || e.ChangesTTL() && (e.Seen.Has(i) || v.keepsExpiry(i, n))
		return applies && v.hasPassed(v.latestExpiry(n, i), v.read.Began)
	})
}

// keepsExpiry reports whether write i has certainly changed the key while that had the expiry of write n: "A change without a TTL
// keeps the expiry."
func (v verdicts) keepsExpiry(i, n int) bool {
	w, e := &v.Writes[i], &v.Writes[n]
	mayBeNewKey := func(k int, o *Write) bool {
		return !e.Seen.Has(k) && !w.precedes(o) && (o.mayEmptyKey() || v.MayHavePassed(o, w.Ended))
	}
	return w.Seen.Has(n) && !v.Any(mayBeNewKey) && !v.mayMissType(n, w.Type)
}

// mayMissType reports whether write n may have set the TTL of a key of another type, while a concurrent write has added content of this
// type: "A value or counter does not share its TTL with a set or map that was written concurrently".
func (v verdicts) mayMissType(n int, typ Type) bool {
	e := &v.Writes[n]
	sharesTTL := func(o *Write) bool { return (o.Type == Value) == (typ == Value) }
	mayBeFound := func(k int, o *Write) bool {
		deletes := func(d int, r *Write) bool { return r.RemovesAll && r.Seen.Has(k) && e.Seen.Has(d) }
		return len(o.Adds) > 0 && !sharesTTL(o) && !e.precedes(o) && !v.Any(deletes)
	}
	isConcurrent := func(k int, o *Write) bool {
		return k != n && len(o.Adds) > 0 && sharesTTL(o) && !e.Seen.Has(k) && !o.Seen.Has(n)
	}
	return v.Any(mayBeFound) && v.Any(isConcurrent)
}

// latestExpiry returns the latest time to which other writes may have moved the expiry that write n has set for write i: "the expiry
// that is further in the future wins". A write that finds the key expired moves nothing, unless a concurrent life has begun in time:
// "Lives that overlap in time expire together".
func (v verdicts) latestExpiry(n, i int) time.Duration {
	e := &v.Writes[n]
	latest, isIncrement := e.Expiry, v.Writes[i].Type == Value && !v.Writes[i].RemovesAll
	mayBeginLife := func(k int, o *Write) bool {
		return k != n && len(o.Adds) > 0 && !e.Seen.Has(k) && !v.hasPassed(latest, o.Began) && !v.keepsExpiry(k, n)
	}
	moves := func(k int, o *Write) bool {
		replaced := e.Seen.Has(k) || e.RemovesAll && o.precedes(e)
		extends := o.ChangesTTL() || isIncrement && !v.Writes[i].precedes(o) // a put can be the older life of a counter
		if !extends || o.Expiry <= latest || replaced {
			return false
		}
		if tooLate := o.Seen.Has(n) && v.hasPassed(latest, o.Began); tooLate && !v.Any(mayBeginLife) {
			return false
		}
		latest = o.Expiry
		return true
	}
	for moved := true; moved; {
		moved = v.Any(moves)
	}
	return latest
}
