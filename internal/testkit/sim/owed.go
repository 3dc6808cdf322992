package sim

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// owed has the mints that an operation must find, and the excuses that it has for missing some.
type owed struct {
	mints      audit.Set
	exceptions []exception
}

// exception is an excuse for missing some mints.
type exception struct {
	excuse excuse
	mints  audit.Set
}

// except adds an excuse for some mints.
func (o *owed) except(mints audit.Set, e excuse) {
	if !mints.IsEmpty() {
		o.exceptions = append(slices.Clip(o.exceptions), exception{e, mints.Clone()})
	}
}

// exceptIf adds an excuse for all mints, if it applies.
func (o *owed) exceptIf(applies bool, e excuse) {
	if applies {
		o.except(o.mints, e)
	}
}

// due returns the mints for which there is no excuse.
func (w *facts) due(o owed) audit.Set {
	for _, e := range o.exceptions {
		o.mints = w.without(o.mints, e.mints, e.excuse)
	}
	return o.mints
}

// mustBeRead returns the acknowledged mints that a strict read with R=r must find in a site, because its owners overlap with those of
// the write.
func (h *history) mustBeRead(k *keyHistory, site, r int) (must owed) {
	h.updateKeyRestored(k)
	p := h.plan
	var belowW audit.Set
	for n := max(p.N-r+1, 1); n < len(k.strict[site]); n++ {
		must.mints.AddAll(k.strict[site][n])
		if n < p.W {
			belowW.AddAll(k.strict[site][n])
		}
	}
	if h.layoutsChange {
		must.exceptIf(r < p.R, smallQuorumMoved)
		must.except(belowW, smallQuorumMoved)
	}
	must.except(belowW.And(k.notAtAllOwners), smallWLostDisk)
	must.except(k.lost.Minus(h.mustSurvive(k)), allDisksLost)
	must.except(k.reverted, recentCopy)
	must.except(k.ackedInRevert, duringRevert)
	must.except(k.ackedByOlderLayout, olderLayout)
	must.exceptIf(h.usesOlderLayout(), olderLayout)
	return must
}

// mustSurvive returns the mints that more nodes have acknowledged than may lose their disks at a time.
func (h *history) mustSurvive(k *keyHistory) (mints audit.Set) {
	for n := h.safeW(); n < len(k.acked) && h.plan.Swaps; n++ {
		mints.AddAll(k.acked[n])
	}
	return mints
}

// stillOwed adds the excuses that have arisen while an operation ran to what it had to find when it began.
func (w *facts) stillOwed(o *operation, r *core.Result, must owed) owed {
	if isReduced(r) || o.answeredIn != o.site { // a strict quorum holds within one datacentre
		return owed{}
	}
	must.exceptIf(o.reverts != w.reverts, duringRevert)
	must.exceptIf(w.isAnsweredByRemoved(o), removedNode)
	if o.isEach() && o.apart && !w.apart { // the other datacentre was lost meanwhile, with what it had not sent
		must.except(o.key.lost, siteLostInRead)
	}
	return must
}

// usesOlderLayout reports whether a node with an old copy uses an older layout than before. It may then accept requests
// that it had refused for good.
func (w *facts) usesOlderLayout() bool {
	return slices.ContainsFunc(w.nodes, func(p *process) bool {
		return p.up && p.view != nil && (p.stamp.Older(p.lostDisk.newestStamp) || p.lostDisk.undivided)
	})
}

// isAnsweredByRemoved reports whether removed nodes alone may have answered a get. Fewer than W owners of a key are removed, unless the
// operator forces it, and these never run again.
func (w *facts) isAnsweredByRemoved(o *operation) bool {
	return o.byOutsider && o.op == core.OpGet && o.r < w.plan.W
}

// mayShowOldData reports whether an answer may come from a removed node, or from an old disk whose clock was restored with it.
func (w *facts) mayShowOldData(o *operation) bool {
	isOld := func(p *process) bool {
		return (p.lostDisk.provablyOld || p.lostDisk.revertedOld) && p.lostDisk.wrongClock
	}
	return w.excusedIf(slices.ContainsFunc(w.nodes, isOld), oldDisk) || w.excusedIf(w.isAnsweredByRemoved(o), removedNode)
}
