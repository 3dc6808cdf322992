package groupcommit

import (
	"sync/atomic"
	"time"
)

const (
	// fastSync is the longest sync of a fast disk. Reads wait for the caller of Flush, so disks in a network must not count as fast.
	fastSync = 700 * time.Microsecond
	// fastWeight is how many slower syncs one fast sync balances. A thread of a busy machine also waits for a core.
	fastWeight = 7
	// stalledSync is the duration at which one sync shows that the disk is not fast.
	stalledSync = 50 * time.Millisecond
	// maxScore limits the memory of speed to some dozen syncs.
	maxScore = 64
)

// speed says whether recent syncs were fast. One goroutine at a time calls observe.
type speed struct{ score atomic.Int32 }

func (s *speed) isFast() bool { return s.score.Load() > maxScore/2 }

func (s *speed) observe(took time.Duration) {
	switch {
	case took <= fastSync:
		s.score.Store(min(s.score.Load()+fastWeight, maxScore))
	case took < stalledSync:
		s.score.Store(max(s.score.Load()-1, 0))
	default:
		s.score.Store(0)
	}
}
