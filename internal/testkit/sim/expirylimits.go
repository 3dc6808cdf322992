package sim

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/testkit/usermodel"
)

// expiryLimits implements usermodel.Limits with the excuses for TTLs in a network partition (docs/design.md, "Expiry").
type expiryLimits struct {
	*facts
	key   *keyHistory
	model *usermodel.History
}

// MayNotRemove reports whether a removal may have found the key expired, because it has not seen a later expiry.
func (l expiryLimits) MayNotRemove(removal, _ int) bool {
	r := &l.model.Writes[removal]
	if r.RemovesAll && len(l.key.mixed.writes[removal].mints) > 0 {
		return false
	}
	return l.excusedIf(l.goesByEarlierExpiry(removal), removalFindsNothing)
}

// goesByEarlierExpiry reports whether an expiry had passed at the time of a write, and the write has missed a change of it.
func (l expiryLimits) goesByEarlierExpiry(write int) bool {
	h, w := l.model, &l.model.Writes[write]
	passed := func(_ int, e *usermodel.Write) bool { return h.MayHavePassed(e, w.Ended) }
	missed := func(n int, e *usermodel.Write) bool { return n != write && e.ChangesTTL() && !w.Seen.Has(n) }
	return h.Any(passed) && h.Any(missed)
}

// MayNotApply reports whether a change of the TTL has missed a part of the key that another node has begun.
func (l expiryLimits) MayNotApply(expiry, of int) bool {
	k := l.key
	isMissed := func(i int) bool {
		sameLife := func(n int) bool { return k.mints[n].life == k.mints[i].life }
		return !k.mints[i].tombstone && !slices.ContainsFunc(k.mixed.writes[expiry].mints, sameLife)
	}
	if !slices.ContainsFunc(k.mixed.writes[of].mints, isMissed) {
		return false
	}
	return l.excusedIf(!l.model.Writes[expiry].Seen.Has(of), createdTwice) || l.excusedIf(l.goesByEarlierExpiry(expiry), laterExpiryHidden)
}

// MayNotExtend reports whether a node has lacked the later expiry when the earlier one passed, and the key was changed without it.
func (l expiryLimits) MayNotExtend(later, earlier, _ int) bool {
	h := l.model
	concurrent := func(n int, w *usermodel.Write) bool {
		return n != later && !w.Seen.Has(later) && !h.Writes[later].Seen.Has(n)
	}
	return l.excusedIf(h.MayHavePassed(&h.Writes[earlier], l.key.mixed.writes[later].missedAt) && h.Any(concurrent), laterExpiryHidden)
}
