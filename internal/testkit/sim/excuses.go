package sim

import (
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// ExcuseStats counts how often a lost disk or another fault has made a check weaker, whether or not the check would have failed. An empty
// disk excuses only writes below the configured W, and the order of blocking reads. LostDiskStats.VersionsGone counts the
// acknowledged writes that were lost because all their disks were.
type ExcuseStats struct {
	// BelowW: a strict read need not find a write that had fewer votes than the configured W, and that an owner has lost.
	// A new disk copies from as few owners as this W allows.
	BelowW uint64
	// Reverted: a strict read need not find a write that an old copy of a disk lacks, until all owners have it again.
	Reverted uint64
	// DuringRevert: a strict read or write is not checked, because a node got an old copy or changed its site meanwhile.
	DuringRevert uint64
	// OlderLayout: the same, while a node with an old copy uses an older layout than it did before.
	OlderLayout uint64
	// OldDisk: a read may show a deleted value, while a node has an old copy and the clock that was restored with it.
	OldDisk uint64
	// Removed: a get with R below the configured W may show old data, because its node does not know that it was removed.
	Removed uint64
	// JustLost: a tombstone is removed although an owner lacks it, because that owner lost its disk after it had confirmed.
	JustLost uint64
	// LostSite: a read of each datacentre need not find a write of one that was lost during the read.
	LostSite uint64
	// EarlierEnd: a removal need not work, or an addition need not stay, because a write that moved the key's end was hidden.
	EarlierEnd uint64
	// NamedRepeat: an overwrite that is repeated with an idempotency key need not replace what its first version has missed, if
	// a wrong clock has given that a later timestamp.
	NamedRepeat uint64
}

// String lists the counts.
func (s *ExcuseStats) String() string {
	return fmt.Sprintf("%d writes below W; after old copies %d missing writes, %d requests under way, %d older layouts, %d restored clocks; "+
		"%d gets at removed nodes, %d tombstones just lost, %d reads of a lost datacentre, %d changes beside a moved end, %d repeats with a wrong clock",
		s.BelowW, s.Reverted, s.DuringRevert, s.OlderLayout, s.OldDisk, s.Removed, s.JustLost, s.LostSite, s.EarlierEnd, s.NamedRepeat)
}

// excuse returns must without the excused mints, and counts if there are any.
func excuse(must, excused audit.Set, count *uint64) audit.Set {
	left := must.Minus(excused)
	counted(!left.Equal(must), count)
	return left
}

// counted counts an excuse if it applies, and reports whether it does.
func counted(applies bool, count *uint64) bool {
	if applies {
		*count++
	}
	return applies
}

// excuseRevert reports whether a node has gone back to an old copy, or changed its site, since an operation began.
func (w *facts) excuseRevert(o *operation) bool {
	return counted(o.reverts != w.reverts, &w.report.Stats.Excuses.DuringRevert)
}

// excuseOlderLayout reports whether a node with an old copy uses an older layout than before. It may then accept requests
// that it had refused for good.
func (w *facts) excuseOlderLayout() bool {
	return counted(slices.ContainsFunc(w.nodes, func(p *process) bool {
		return p.up && p.view != nil && (p.stamp.Older(p.lostDisk.newestStamp) || p.lostDisk.undivided)
	}), &w.report.Stats.Excuses.OlderLayout)
}

// excuseOldDisk reports whether a node may answer from an old disk, because its clock was restored with the disk. It does
// so until it reaches a peer.
func (w *facts) excuseOldDisk() bool {
	return counted(slices.ContainsFunc(w.nodes, func(p *process) bool {
		return (p.lostDisk.provablyOld || p.lostDisk.revertedOld) && p.lostDisk.wrongClock
	}), &w.report.Stats.Excuses.OldDisk)
}

// excuseRemoved reports whether removed nodes alone may have answered a get. Fewer than W owners of a key are removed, unless the
// operator forces it, and these never run again.
func (w *facts) excuseRemoved(o *operation) bool {
	return counted(o.byOutsider && o.op == core.OpGet && o.r < w.plan.W, &w.report.Stats.Excuses.Removed)
}

// excuseNamedRepeat reports whether the repeat of an overwrite takes an earlier version for one that followed its answer.
func (w *facts) excuseNamedRepeat(o *operation) bool {
	wr := o.write
	named := wr.overwrite && wr.attempts > 1 && !o.client.namesLimits()
	return counted(named && o.mayNotRead() && wr.missedNewer, &w.report.Stats.Excuses.NamedRepeat)
}
