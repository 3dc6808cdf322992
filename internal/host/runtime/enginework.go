package runtime

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// EngineWork limits the background work of the storage engine to its part of the node's budget.
// It is created before the engine is opened, and its work waits until the node runs.
//
// It implements storage.Background.
type EngineWork struct {
	runs chan struct{} // closed when the rate is known
	rate atomic.Int64  // bytes per second

	mu     sync.Mutex            // guards the fields below
	shard  int                   // the shard number that Control uses for the engine
	active bool                  // the engine has background work
	report func(core.LoadReport) // nil until the node runs
}

// NewEngineWork returns an EngineWork whose work waits for a node.
func NewEngineWork() *EngineWork { return &EngineWork{runs: make(chan struct{})} }

// start connects the engine's work to a node. The runtime calls it once, before limit.
func (w *EngineWork) start(shard int, report func(core.LoadReport)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.shard, w.report = shard, report
	w.reportSlots()
}

// limit sets the rate from the budget of a view; nil: there is no limit. It must not be called
// concurrently.
func (w *EngineWork) limit(b *core.Budget) {
	rate := int64(math.MaxInt64)
	if b != nil {
		rate = b.EngineBytes
	}
	if w.rate.Swap(rate) == 0 {
		close(w.runs)
	}
}

// Step waits as long as moving this number of bytes takes at the engine's rate. It returns false
// if quit is closed. It waits before the step and not after it, so that the shards have already
// reduced their own rate when the engine moves its first bytes.
func (w *EngineWork) Step(bytes int, quit <-chan struct{}) bool {
	w.setActive(true)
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
	timer := time.NewTimer(time.Duration(float64(bytes) / float64(w.rate.Load()) * float64(time.Second)))
	defer timer.Stop()
	select {
	case <-quit:
		return false
	case <-timer.C:
		return true
	}
}

// Done says that there is no work for now.
func (w *EngineWork) Done() { w.setActive(false) }

// setActive reports to Control when work begins and ends.
func (w *EngineWork) setActive(active bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if active != w.active {
		w.active = active
		w.reportSlots()
	}
}

// reportSlots reports one slot while there is work. The caller holds the lock, so that reports
// arrive in order.
func (w *EngineWork) reportSlots() {
	if w.report == nil {
		return
	}
	r := core.LoadReport{Shard: w.shard}
	if w.active {
		r.Held, r.Wanted = 1, 1
	}
	w.report(r)
}
