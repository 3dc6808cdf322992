package handoff

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Limits of sweeps.
const (
	// sweepInterval is the time between two full sweeps. They find markers that have expired,
	// even if no owner has returned.
	sweepInterval = 10 * time.Minute
	// The pause after a full sweep is at least sweepRest times as long as that sweep.
	sweepRest = 4

	// sweepPause is the time between the end of a sweep and the next one for new hints. So a
	// stream of hints costs one sweep per second.
	sweepPause = time.Second

	// copyPause is the time between two sweeps that look for keys with too few copies, if no node
	// has returned. Such a sweep may read many hints again that still have to wait.
	copyPause = 10 * time.Second

	// The maximum numbers of keys and of partitions in one window.
	hintWindow       = 64
	windowPartitions = 16
)

// sweeper sends hints to their owners in sweeps. A sweep reads all hints in the order of
// partitions and keys, and sends a window of keys at a time. It skips hints whose owners
// cannot take them now.
type sweeper struct {
	sender
	route  *router
	large  *largeQueue
	pusher *pusher
	slot   admission.Slot
	gate   core.PrefetchGate
	hints  inflight[*delivery] // the current window
	late   inflight[*delivery] // hints that have timed out, all of one window; their acknowledgements still count

	sweeping     bool
	due          time.Duration  // when the next sweep begins, or the current one continues
	endedAt      time.Duration  // when the last sweep ended
	partition    ring.Partition // current partition of the sweep; all earlier ones are done
	nextKey      kvstore.Key    // first key of the next window; zero: the first one of the partition
	revision     uint64         // HintRevision at the beginning of the sweep
	fullSweep    bool           // the sweep also reads partitions whose owners cannot take hints
	fullSweepAt  time.Duration  // sweepInterval before the next full sweep; during one, when it began
	copySweep    bool           // the sweep also reads partitions that may have keys with too few copies
	copySweepAt  time.Duration  // when the last such sweep began
	skippedLarge bool           // a sweep has found large hints for which the queue had no room
}

// review begins a sweep if owners have returned: they are alive again, have restarted, or
// have another address. It also does so if the layouts have changed, because each hint may
// have other owners then.
func (s *sweeper) review(now core.Now, before *core.View, out *core.Out) {
	newLayouts := s.hasNewLayouts(before)
	if newLayouts {
		s.late.open = nil // other owners may have to acknowledge them
	}
	s.cancelLost(now, before, out)
	sweep := newLayouts || before.Leaving != s.view.Leaving
	for _, p := range s.view.Peers {
		if isCallable(s.view, p.ID) && (!isCallable(before, p.ID) || s.hasRestarted(before, p.ID)) {
			s.route.resume(p.ID)
			sweep = true
		}
	}
	if sweep {
		s.route.retryAt, s.due = now.Mono, min(s.due, now.Mono)
	}
}

func (s *sweeper) next() time.Duration {
	switch {
	case s.view.ReadLayout() == nil:
		return core.Never
	case len(s.hints.open) > 0:
		return s.hints.open.NextDue()
	case s.sweeping:
		return max(s.due, s.pool.RetryAt(&s.slot), s.gate.RetryAt())
	}
	if _, _, ok := s.local.NextHinted(0); !ok {
		return core.Never
	}
	at := min(s.due, s.fullSweepAt+sweepInterval)
	if s.revision != s.local.HintRevision() {
		at = min(at, s.endedAt+sweepPause)
	}
	return max(at, s.pool.RetryAt(&s.slot))
}

// tick handles the hints that have timed out, or reads the next window. It begins a sweep that is due.
func (s *sweeper) tick(now core.Now, out *core.Out) {
	switch {
	case s.next() > now.Mono:
	case len(s.hints.open) > 0:
		s.timeOut(now, out)
	case s.pool.MayStep(now.Mono, &s.slot):
		if !s.sweeping {
			s.beginSweep(now)
		}
		if s.gate.Ready(out, func() core.Prefetch { return s.prefetch(now) }) {
			s.gate.Reset()
			s.fillWindow(now, out)
		}
	}
}

// beginSweep begins a sweep at the first partition.
func (s *sweeper) beginSweep(now core.Now) {
	invariant.Check(len(s.hints.open) == 0, "a sweep begins when the last window of the previous one is complete")
	s.sweeping, s.partition, s.nextKey = true, 0, kvstore.Key{}
	s.revision, s.route.retryAt = s.local.HintRevision(), core.Never
	s.copySweep = min(s.due, s.copySweepAt+copyPause) <= now.Mono
	if s.copySweep {
		s.copySweepAt = now.Mono
	} else { // it is only for new hints
		s.route.retryAt = s.copySweepAt + copyPause
	}
	s.due = now.Mono
	s.fullSweep = s.fullSweepAt+sweepInterval <= now.Mono || s.isLeaving()
	if s.fullSweep {
		s.fullSweepAt = now.Mono
	}
}

// endSweep ends the sweep and schedules the next one.
func (s *sweeper) endSweep(now core.Now) {
	s.sweeping, s.endedAt = false, now.Mono
	if s.fullSweep {
		s.fullSweepAt = max(s.fullSweepAt, now.Mono+sweepRest*(now.Mono-s.fullSweepAt)-sweepInterval)
	}
	if s.isLeaving() {
		s.route.retryBy(now.Mono + maxHintPause) // until no hints are left
	}
	s.due = s.route.retryAt
	s.pool.Release(now.Mono, &s.slot)
}

// continueSweep reads the next window when all hints of the current one are complete or postponed.
func (s *sweeper) continueSweep(now core.Now, out *core.Out) {
	if s.hints.endWindow() {
		s.due = now.Mono
		s.tick(now, out)
	}
}

// fillWindow reads the next hints of the sweep and sends those whose owners can take them.
// A window has hints of one or several partitions, of about chunkBytes in total. They need not
// be durable here first: the coordinator of a write also sends before its own batch is durable.
func (s *sweeper) fillWindow(now core.Now, out *core.Out) {
	invariant.Check(s.sweeping && len(s.hints.open) == 0, "a sweep sends one window at a time")
	s.due = now.Mono
	left := kvstore.Limit{Keys: hintWindow, Bytes: chunkBytes}
	for range windowPartitions {
		partition, ok := s.nextPartition(now, s.partition)
		if !ok {
			if len(s.hints.open) == 0 {
				s.endSweep(now)
			}
			break
		}
		invariant.Check(partition >= s.partition, "a sweep never returns to an earlier partition")
		if partition != s.partition {
			s.partition, s.nextKey = partition, kvstore.Key{}
		}
		first, last := s.view.ReadLayout().Range(partition)
		items, next := s.local.HintChunk(first, last, s.nextKey, left, out)
		for i := range items {
			left.Keys--
			left.Bytes -= items[i].Set.Size()
			s.pool.Charge(now.Mono, &s.slot, admission.ItemCost)
			s.deliver(now, &items[i], out)
		}
		s.nextKey = next
		if next.IsZero() {
			s.partition++
		}
		if out.Failed != nil || left.Keys <= 0 || left.Bytes <= 0 {
			break
		}
	}
	for hint, t := range s.hints.open.Unacked() {
		s.sendHint(now, hint, t, out)
	}
}

// nextPartition returns the first partition from p on with hints that a node can take now.
func (s *sweeper) nextPartition(now core.Now, p ring.Partition) (ring.Partition, bool) {
	for {
		hinted, pending, ok := s.local.NextHinted(p)
		if !ok || int(hinted) >= s.view.ReadLayout().Partitions() {
			return 0, false
		}
		canSend := func(n core.HintsPending) bool {
			queued := s.large.countIn(largeHints{s, n.Target}, hinted)
			return n.Keys > uint64(queued) && s.route.canReceive(now, hinted, n.Target)
		}
		wanted := s.fullSweep || slices.ContainsFunc(pending, canSend)
		if wanted || s.copySweep && s.route.mayCopy(now, hinted, pending) {
			return hinted, true
		}
		p = hinted + 1
	}
}
