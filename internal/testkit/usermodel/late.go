package usermodel

import (
	"slices"
	"time"
)

// This file has the rules for late additions: "An addition after the deadline survives it".

// counts reports whether the write is an increment.
func (w *Write) counts() bool {
	return slices.ContainsFunc(w.Adds, func(item Item) bool { return item.Increment })
}

// survives reports whether write i has certainly come after the deadline of write n, which so has not ended its items at a time.
func (v verdicts) survives(i, n int, at time.Duration) bool {
	w, e := &v.Writes[i], &v.Writes[n]
	isLate := v.hasPassed(e.Expiry, w.Began) && e.Ended+2*v.ClockError < w.Began
	if !isLate || w.RemovesAll {
		return false
	}
	// "A late increment whose node knew no TTL lasts for the length of the TTL that it has missed."
	from := w.Began
	// A node that knew the TTL may have taken the expiry that an earlier late increment shows. That is then the key's new deadline.
	mayTakeLateExpiry := func(_ int, o *Write) bool { return o.counts() && o.Seen.Has(n) && v.MayHavePassed(e, o.Ended) }
	if v.Any(mayTakeLateExpiry) {
		v.Any(func(k int, late *Write) bool {
			if late.counts() && v.mayBeLate(k) {
				from = min(from, late.Began)
			}
			return false
		})
	}
	return !w.counts() || at+3*v.ClockError < from+e.Expiry-e.Ended
}

// mayBeLate reports whether write i may have added something after a deadline that it had not heard of.
func (v verdicts) mayBeLate(i int) bool {
	w := &v.Writes[i]
	if !w.isAddition() {
		return false
	}
	return v.Any(func(n int, e *Write) bool { return n != i && !w.Seen.Has(n) && v.MayHavePassed(e, w.Ended) })
}

// mayFollowLate reports whether write i may be a late addition, or an addition that has taken its expiry from a late one.
func (v verdicts) mayFollowLate(i int) bool {
	w := &v.Writes[i]
	if !w.isAddition() {
		return false
	}
	return v.Any(func(n int, late *Write) bool { return !w.precedes(late) && v.mayBeLate(n) })
}

// mayMissLate reports whether write n has not seen such an addition, whose life may then outlast the TTL of write n.
func (v verdicts) mayMissLate(n int) bool {
	// Calling mayFollowLate for each unseen write would ask about the same late additions again and again.
	return v.Any(func(l int, late *Write) bool {
		return v.mayBeLate(l) && v.Any(func(i int, w *Write) bool {
			return i != n && !v.Writes[n].Seen.Has(i) && w.isAddition() && !w.precedes(late)
		})
	})
}

// lastExpiry returns the latest expiry that a late addition can give to content that has a TTL. An expired count may come back with
// a late increment, but "never comes back to stay".
func (v verdicts) lastExpiry() (last time.Duration) {
	var longest time.Duration
	v.Any(func(_ int, e *Write) bool {
		last, longest = max(last, e.Expiry), max(longest, e.Expiry-e.Began)
		return false
	})
	if last == Never {
		return Never
	}
	v.Any(func(i int, w *Write) bool {
		if w.counts() && v.mayBeLate(i) {
			last = max(last, min(w.Ended, v.read.Ended)+longest+2*v.ClockError+1)
		}
		return false
	})
	return last
}

// isAddition reports whether the write adds something, and does not replace the whole key.
func (w *Write) isAddition() bool { return len(w.Adds) > 0 && !w.RemovesAll }
