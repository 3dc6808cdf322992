package runtime

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// stopwatch measures the calls of a shard in one drain. The shard has no clock, and must know the time of its background work.
type stopwatch struct {
	began            time.Duration // Mono, of the present call
	writes           int           // of the calls that have ended
	backgroundWrites int           // those of them that belong to background work
}

// backgroundTime divides the time of a loop's background steps among the lists and restores that have run meanwhile. The result
// is an estimate, because it includes other background work of the same moments.
type backgroundTime struct {
	total   time.Duration
	claimed time.Duration // total at the latest claim
}

// claim returns the time since total had an earlier value, except what other requests have claimed.
func (b *backgroundTime) claim(since time.Duration) time.Duration {
	share := b.total - max(since, b.claimed)
	b.claimed = b.total
	return share
}

// endStep tells a shard how long its calls since the previous endStep have taken.
func (l *loop) endStep() {
	if l.shard == nil {
		return
	}
	s := &l.stopwatch
	now := l.runtime.clock.lap()
	if wasBackground := l.shard.StepTook(now, now-s.began); wasBackground {
		l.background.total += now - s.began
		s.backgroundWrites += len(l.out.Writes) - s.writes
	}
	s.writes = len(l.out.Writes)
	s.began = now
}

// endEffects counts a part of the time for the effects of a drain as background work. The part is its share of the writes.
func (l *loop) endEffects() {
	s := &l.stopwatch
	if s.backgroundWrites <= 0 {
		return
	}
	now := l.runtime.clock.lap()
	part := (now - s.began) * time.Duration(s.backgroundWrites) / time.Duration(s.writes)
	l.shard.WorkedOutside(now, part, admission.Urgent)
}

// chargePrefetches counts the CPU time of background prefetches as background work. They read and decompress most of the data, so
// the time share would not hold without them.
func (l *loop) chargePrefetches(now time.Duration) {
	if l.store.backgroundCPU.Load() == 0 {
		return
	}
	took := time.Duration(l.store.backgroundCPU.Swap(0))
	l.background.total += took
	l.shard.WorkedOutside(now, took, admission.Urgent)
}

// Compressed counts the time for which a server has compressed a piece of a backup. The next pages of its shard wait for it.
// While the node has clients, the caller rests too.
func (r *Runtime) Compressed(p ring.Partition, took time.Duration) {
	l := r.shards[int(p)%len(r.shards)]
	l.do(func(now core.Now, _ *core.Out) { l.shard.WorkedOutside(now.Mono, took, admission.Compressing) })

	// Several blocks are often complete at the same time. Without a rest, they would take all cores for as long as a block needs.
	if b := r.view.Load().Budget; b != nil && b.TimeShare > 0 {
		select {
		case <-time.After(min(time.Duration(float64(took)*(1/b.TimeShare-1)), admission.MaxPause)):
		case <-r.stop:
		}
	}
}
