package runtime

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/timeshare"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// EngineWork limits the background work of the storage engine to its part of the node's budget.
// It is created before the engine is opened, and its work waits until the node runs.
//
// It implements storage.Background.
type EngineWork struct {
	runs   chan struct{}               // closed when the limits are known
	run    func()                      // closes runs
	limits atomic.Pointer[core.Budget] // nil: there are none

	// Only the engine's goroutine uses these fields.
	created   time.Time
	stepBegan time.Time // zero while there is no work
	budget    timeshare.Budget

	mu     sync.Mutex            // guards the fields below
	shard  int                   // the shard number that Control uses for the engine
	active bool                  // the engine has background work
	report func(core.LoadReport) // nil until the node runs
}

// NewEngineWork returns an EngineWork whose work waits for a node.
func NewEngineWork() *EngineWork {
	runs := make(chan struct{})
	return &EngineWork{runs: runs, run: sync.OnceFunc(func() { close(runs) }), created: time.Now()}
}

// start connects the engine's work to a node. The runtime calls it once, before limit.
func (w *EngineWork) start(shard int, report func(core.LoadReport)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.shard, w.report = shard, report
	w.reportSlots()
}

// limit applies the budget of a view; nil: there is no limit.
func (w *EngineWork) limit(b *core.Budget) {
	w.limits.Store(b)
	w.run()
}

// TimeShare is for storage.Options.
func (w *EngineWork) TimeShare() float64 {
	if b := w.limits.Load(); b != nil {
		return b.TimeShare
	}
	return 0
}

// Step rests after the previous step, at least as long as moving this number of bytes takes at the engine's rate. It returns false
// if quit is closed. It waits before the step and not after it, so that the shards have already
// reduced their own rate when the engine moves its first bytes.
func (w *EngineWork) Step(bytes int, quit <-chan struct{}) bool {
	w.setActive(true)
	if !w.stepBegan.IsZero() {
		w.budget.Worked(time.Since(w.created), time.Since(w.stepBegan), w.TimeShare())
	}
	select {
	case <-quit:
		return false
	default:
	}
	select {
	case <-quit:
		return false
	case <-w.runs:
	}
	timer := time.NewTimer(max(w.timeFor(bytes), w.budget.Rest(time.Since(w.created))))
	defer timer.Stop()
	select {
	case <-quit:
		return false
	case <-timer.C:
		w.stepBegan = time.Now()
		return true
	}
}

// timeFor returns how long some bytes take at the engine's rate.
func (w *EngineWork) timeFor(bytes int) time.Duration {
	b := w.limits.Load()
	if b == nil {
		return 0
	}
	return time.Duration(float64(bytes) / float64(b.EngineBytes) * float64(time.Second))
}

// Done says that there is no work for now.
func (w *EngineWork) Done() {
	w.stepBegan = time.Time{}
	w.setActive(false)
}

// setActive reports to Control when work begins and ends.
func (w *EngineWork) setActive(active bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if active != w.active {
		w.active = active
		w.reportSlots()
	}
}

// reportSlots reports one slot while there is work. The caller holds the lock, so that reports arrive in order.
func (w *EngineWork) reportSlots() {
	if w.report == nil {
		return
	}
	r := core.LoadReport{Shard: w.shard}
	if w.active {
		r.Held = 1
		r.Wanted = 1
	}
	w.report(r)
}
