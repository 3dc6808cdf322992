package sim

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// owed has the mints that an operation must find, and the excuses that it has for missing some.
type owed struct {
	mints      audit.Set
	exceptions []exception
	// elsewhere has the mints that only a quorum in another datacentre must find.
	elsewhere audit.Set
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

// due returns the mints for which there is no excuse.
func (w *facts) due(o owed) audit.Set {
	for _, e := range o.exceptions {
		o.mints = w.without(o.mints, e.mints, e.excuse)
	}
	return o.mints
}

// mustBeRead returns the acknowledged mints that a strict read with R=r must find in a datacentre, because its owners overlap with
// those of the write.
func (h *history) mustBeRead(k *keyHistory, dc, r int) (must owed) {
	h.updateKeyRestored(k)
	p := h.plan
	var small audit.Set
	for n := max(p.N-r+1, 1); n < len(k.strict[dc]); n++ {
		must.mints.AddAll(k.strict[dc][n])
		if n < p.W {
			small.AddAll(k.strict[dc][n])
		}
	}
	if h.datacentres[dc].movedInUse { // a layout change waits only for as many old owners as the configured R and W need
		if r < p.R {
			small.AddAll(must.mints)
		}
		must.except(small, smallQuorumMoved)
	}
	h.exceptLostDisks(&must, k)
	return must
}

// exceptLostDisks excuses the mints that all disks have lost, that an old copy of a disk lacks, or that had too few copies for a lost disk.
func (h *history) exceptLostDisks(must *owed, k *keyHistory) {
	must.except(k.lost.Minus(h.mustSurvive(k)), allDisksLost)
	must.except(k.reverted, recentCopy)
	for n := 1; n < h.plan.W && !k.notRestored.IsEmpty(); n++ { // reads wait only for as many filled owners as the configured W needs
		must.except(k.acked[n].And(k.notRestored), smallWriteWiped)
	}
}

// mustSurvive returns the mints that more nodes have acknowledged than may lose their disks at a time.
func (h *history) mustSurvive(k *keyHistory) (mints audit.Set) {
	for n := h.safeW(); n < len(k.acked) && h.plan.Swaps; n++ {
		mints.AddAll(k.acked[n])
	}
	return mints
}

// stillOwed returns what an operation had to find when it began, if it has got a whole quorum in the same datacentre.
func (w *facts) stillOwed(o *operation, r *clientop.Result, must owed) owed {
	if isReduced(r) || r.Incomplete || o.answeredIn != o.home {
		return owed{}
	}
	if o.byOldLayout {
		must.except(must.mints, recentCopy)
	}
	w.history.exceptLostDisks(&must, o.key)      // disks may have been lost while the operation ran
	if o.apart && w.datacentreLost && !w.apart { // the other datacentre was lost and removed while the operation ran
		must.except(must.elsewhere, allDisksLost)
	}
	return must
}

// usesLayoutOfCopy reports whether p counts a node as an owner of k, by a layout that this node had left before it got a
// copy of its disk. The copy then also lacks the writes that only the later owners have stored.
func (w *facts) usesLayoutOfCopy(p *process, k *keyHistory) bool {
	if p.view == nil {
		return false
	}
	if p.lostDisk.onOldCopy && w.apart && !w.isApart(p) {
		return true // the copy is from before the datacentres got their own replicas, so even the quorum each has only its layout
	}
	return slices.ContainsFunc(w.nodes, func(q *process) bool {
		left := q.lostDisk.newestStamp
		return q.stamp.Older(left) && p.stamp.Older(left) && p.view.Layouts.Owns(q.id, w.partitionOf(k.position()))
	})
}

// mayShowOldData reports whether an answer may come from an old disk whose clock was restored with it, or that another
// old disk has confirmed.
func (w *facts) mayShowOldData() bool {
	isOld := func(p *process) bool {
		return (p.lostDisk.provablyOld || p.lostDisk.revertedOld) && (p.lostDisk.wrongClock || p.runsInOldPair())
	}
	return w.excusedIf(slices.ContainsFunc(w.nodes, isOld), oldDisk)
}
