package watchdog

import (
	"sync/atomic"
	"time"
)

// Step identifies a step. The zero Step never runs.
type Step uint64

// Watchdog watches steps, of which one runs at a time. It is safe for concurrent use, and needs no stopping.
type Watchdog struct {
	interval time.Duration
	report   func(Step, time.Duration)
	step     atomic.Uint64 // odd while a step runs
	armed    atomic.Bool   // a timer runs
}

// New returns a Watchdog. While a step lasts, it calls report after each interval, on another goroutine. The step has then
// lasted at least the reported time, and up to one interval more. It may have just ended.
func New(interval time.Duration, report func(s Step, lasted time.Duration)) *Watchdog {
	return &Watchdog{interval: interval, report: report}
}

// Begin begins a step. The previous one must have ended.
func (w *Watchdog) Begin() Step {
	s := Step(w.step.Add(1))
	w.arm(s, 0)
	return s
}

// End ends a step. It returns false if the step has ended before, so exactly one of several callers gets true.
func (w *Watchdog) End(s Step) bool { return s != 0 && w.step.CompareAndSwap(uint64(s), uint64(s)+1) }

// Runs reports whether a step has not ended.
func (w *Watchdog) Runs(s Step) bool { return s != 0 && w.step.Load() == uint64(s) }

// arm starts the timer for a step that has lasted some time, unless it runs.
func (w *Watchdog) arm(s Step, lasted time.Duration) {
	if !w.armed.Load() && !w.armed.Swap(true) {
		time.AfterFunc(w.interval, func() { w.check(s, lasted+w.interval) })
	}
}

// check reports the step for which the timer was started, if it still runs.
func (w *Watchdog) check(watched Step, lasted time.Duration) {
	w.armed.Store(false) // first, so that a step that begins now starts the timer itself
	switch s := Step(w.step.Load()); {
	case s == watched:
		w.arm(s, lasted)
		w.report(s, lasted)
	case s%2 == 1:
		w.arm(s, 0)
	}
}
