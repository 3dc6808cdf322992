package handoff

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Limits of sweeps.
const (
	// sweepInterval is the time between two full sweeps. They find markers that have expired,
	// even if no owner has returned.
	sweepInterval = 10 * time.Minute
	// sweepRest is how many times as long as a full sweep the pause after it is, at least.
	sweepRest = 4

	// sweepPause is the time between the end of a sweep and the next one for new hints. So a
	// stream of hints costs one sweep per second.
	sweepPause = time.Second

	// copyPause is the time between two sweeps that look for keys with too few copies, if no node
	// has returned. Such a sweep may read many hints again that still have to wait.
	copyPause = 10 * time.Second

	// windowPartitions is the maximum number of partitions in one window.
	windowPartitions = 16
)

// deliveries sends hints to their owners in sweeps. A sweep reads all hints in the order of
// partitions and keys, and sends a window of keys at a time. It skips hints whose owners
// cannot take them now.
type deliveries struct {
	sweeping    bool
	due         time.Duration     // when the next sweep begins, or the current one continues
	endedAt     time.Duration     // when the last sweep ended
	partition   ring.Partition    // current partition of the sweep; all earlier ones are done
	next        core.Key          // first key of the next window; zero: the first one of the partition
	window      []*delivery       // sent hints; nil when one is complete or postponed
	generation  uint32            // of the window; answers to earlier windows are ignored, except those in late
	late        lateWindow        // the last hints without an answer in time
	revision    uint64            // HintRevision at the beginning of the sweep
	retryAt     time.Duration     // when the hints that this sweep has skipped can be sent
	fullSweep   bool              // the sweep also reads partitions whose owners cannot take hints
	fullSweepAt time.Duration     // sweepInterval before the next full sweep; during one, when it began
	copySweep   bool              // the sweep also reads partitions that may have keys with too few copies
	copySweepAt time.Duration     // when the last such sweep began
	pauses      map[id.Node]pause // of owners that do not answer; never iterated
}

// resumeHints begins a sweep if owners have returned: they are alive again, have restarted, or
// have another address. It also does so if the layouts have changed, because each hint may
// have other owners then.
func (h *Handoff) resumeHints(now core.Now, before *core.View, out *core.Out) {
	d := &h.hints
	changed := before.Stamp() != h.view.Stamp() || !before.HasSameSites(h.view)
	if changed {
		d.late = lateWindow{} // other owners may have to acknowledge them
	}
	changed = changed || before.Leaving != h.view.Leaving
	h.cancelLost(now, before, out)
	for _, p := range h.view.Peers {
		old, known := before.Peer(p.ID)
		if !isCallable(&p) || known && isCallable(&old) && old.Addr == p.Addr && old.Start == p.Start {
			continue
		}
		delete(d.pauses, p.ID)
		changed = true
	}
	if changed {
		d.retryAt = now.Mono
		d.due = min(d.due, now.Mono)
	}
}

// nextHint returns when tickHints is due.
func (h *Handoff) nextHint() time.Duration {
	d := &h.hints
	if h.view.ReadLayout() == nil {
		return core.Never
	}
	at := core.Never
	switch {
	case len(d.window) > 0:
		for _, hint := range d.window {
			if hint != nil {
				at = min(at, nextDue(hint.peers))
			}
		}
		return at
	case d.sweeping:
		return max(d.due, h.pool.RetryAt(&h.hintSlot))
	}
	if _, _, ok := h.local.NextHinted(0); !ok {
		return core.Never
	}
	at = min(d.due, d.fullSweepAt+sweepInterval)
	if d.revision != h.local.HintRevision() {
		at = min(at, d.endedAt+sweepPause)
	}
	return max(at, h.pool.RetryAt(&h.hintSlot))
}

// tickHints begins a sweep that is due, or reads its next window, or handles deliveries that
// have timed out.
func (h *Handoff) tickHints(now core.Now, out *core.Out) {
	d := &h.hints
	if h.view.ReadLayout() == nil || h.nextHint() > now.Mono {
		return
	}
	if len(d.window) > 0 {
		h.timeOutHints(now, out)
		return
	}
	if !h.pool.MayStep(now.Mono, &h.hintSlot) {
		return
	}
	if !d.sweeping {
		h.beginSweep(now)
	}
	h.fillHintWindow(now, out)
}

// beginSweep begins a sweep at the first partition.
func (h *Handoff) beginSweep(now core.Now) {
	invariant.Check(len(h.hints.window) == 0, "a sweep begins when the last window of the previous one is complete")
	d := &h.hints
	d.sweeping, d.partition, d.next = true, 0, core.Key{}
	d.revision, d.retryAt = h.local.HintRevision(), core.Never
	if d.copySweep = min(d.due, d.copySweepAt+copyPause) <= now.Mono; d.copySweep {
		d.copySweepAt = now.Mono
	} else { // it is only for new hints
		d.retryAt = d.copySweepAt + copyPause
	}
	d.due = now.Mono
	d.fullSweep = d.fullSweepAt+sweepInterval <= now.Mono || h.isLeaving()
	if d.fullSweep {
		d.fullSweepAt = now.Mono
	}
}

// endSweep ends the sweep and schedules the next one.
func (h *Handoff) endSweep(now core.Now) {
	d := &h.hints
	d.sweeping, d.endedAt = false, now.Mono
	if d.fullSweep {
		d.fullSweepAt = max(d.fullSweepAt, now.Mono+sweepRest*(now.Mono-d.fullSweepAt)-sweepInterval)
	}
	if h.isLeaving() {
		d.retryAt = min(d.retryAt, now.Mono+maxHintPause) // until no hints are left
	}
	d.due = d.retryAt
	h.pool.Release(now.Mono, &h.hintSlot)
}

// continueSweep reads the next window when all hints of the current one are complete or
// postponed.
func (h *Handoff) continueSweep(now core.Now, out *core.Out) {
	d := &h.hints
	if len(d.window) == 0 || slices.ContainsFunc(d.window, func(hint *delivery) bool { return hint != nil }) {
		return
	}
	d.window = d.window[:0]
	d.generation++
	d.due = now.Mono
	h.tickHints(now, out)
}

// fillHintWindow reads the next hints of the sweep and sends those whose owners can take them.
// A window has hints of one or several partitions, of about chunkBytes in total. They need not
// be durable here first, as in a write, whose coordinator also sends while its own batch becomes durable.
func (h *Handoff) fillHintWindow(now core.Now, out *core.Out) {
	d := &h.hints
	invariant.Check(d.sweeping && len(d.window) == 0, "a sweep sends one window at a time")
	d.due = now.Mono
	left := core.Limit{Keys: hintWindow, Bytes: chunkBytes}
	for range windowPartitions {
		partition, ok := h.nextPartition(now)
		if !ok {
			if len(d.window) == 0 {
				h.endSweep(now)
			}
			break
		}
		invariant.Check(partition >= d.partition, "a sweep never returns to an earlier partition")
		if partition != d.partition {
			d.partition, d.next = partition, core.Key{}
		}
		first, last := h.view.ReadLayout().Range(partition)
		items, next := h.local.HintChunk(first, last, d.next, left, out)
		for i := range items {
			left.Keys--
			left.Bytes -= items[i].Set.Size()
			h.pool.Charge(now.Mono, &h.hintSlot, admission.ItemCost)
			h.deliver(now, &items[i], out)
		}
		if d.next = next; next.IsZero() {
			d.partition++
		}
		if out.Failed != nil || left.Keys <= 0 || left.Bytes <= 0 {
			break
		}
	}
	for slot, hint := range d.window {
		for i := range hint.peers {
			h.sendHint(now, uint32(slot), hint, &hint.peers[i], out)
		}
	}
}

// nextPartition returns the next partition of the sweep with hints that a node can take now.
func (h *Handoff) nextPartition(now core.Now) (ring.Partition, bool) {
	for p := h.hints.partition; ; {
		hinted, pending, ok := h.local.NextHinted(p)
		if !ok || int(hinted) >= h.view.ReadLayout().Partitions() {
			return 0, false
		}
		if h.hints.fullSweep || slices.ContainsFunc(pending, func(n core.HintsPending) bool {
			return n.Keys > h.countLargeIn(hinted, n.Target) && h.canReceive(now, hinted, n.Target)
		}) || h.hints.copySweep && h.mayCopy(now, hinted, pending) {
			return hinted, true
		}
		p = hinted + 1
	}
}
