package usermodel

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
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
		if !v.Writes[i].RemovesAll && v.mayMissLate(n) {
			return (n == i || e.ChangesTTL() && e.Seen.Has(i)) && v.hasPassed(v.lastExpiry(), v.read.Began)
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
// that is further in the future wins".
func (v verdicts) latestExpiry(n, i int) time.Duration {
	latest := v.Writes[n].Expiry
	for {
		next := latest
		for k := range v.Writes {
			if o := &v.Writes[k]; o.Expiry > next && v.mayExtend(k, n, i) && !v.comesTooLate(o, n, latest) {
				next = o.Expiry
			}
		}
		if next == latest {
			return latest
		}
		latest = next // further writes may be in time for this expiry
	}
}

// mayExtend reports whether the expiry of write k competes with the one that write n has set for write i.
func (v verdicts) mayExtend(k, n, i int) bool {
	other, setter, adder := &v.Writes[k], &v.Writes[n], &v.Writes[i]
	// A put or delete sets the TTL in its context again if its node has missed that TTL.
	setsAgain := func(d int, r *Write) bool { return r.ByContext && r.Context.Has(k) && d != i && !setter.Seen.Has(d) }
	replaced := setter.Seen.Has(k) && !v.Any(setsAgain) || setter.RemovesAll && other.precedes(setter)
	if replaced || other.Outcome == audit.NotWritten {
		return false
	}
	isIncrement := adder.Type == Value && !adder.RemovesAll
	mayBeOlderLife := isIncrement && !adder.precedes(other) // a count whose put was replaced lasts as long as older lives
	return other.ChangesTTL() || mayBeOlderLife
}

// comesTooLate reports whether w has certainly found the key of write n expired, if that expires at the given time. This is not certain
// if a concurrent life has begun in time: "Lives that overlap in time expire together".
func (v verdicts) comesTooLate(w *Write, n int, expiry time.Duration) bool {
	mayBeginLife := func(k int, o *Write) bool {
		isUnseenAddition := k != n && len(o.Adds) > 0 && !v.Writes[n].Seen.Has(k)
		return isUnseenAddition && !v.hasPassed(expiry, o.Began) && !v.keepsExpiry(k, n)
	}
	return w.Seen.Has(n) && v.hasPassed(expiry, w.Began) && !v.Any(mayBeginLife)
}
