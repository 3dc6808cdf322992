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
	cost   int64                 // bytes since the last report

	reportedAt time.Time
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
	w.add(true, bytes)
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
	timer := time.NewTimer(w.timeFor(int64(bytes)))
	defer timer.Stop()
	select {
	case <-quit:
		return false
	case <-timer.C:
		return true
	}
}

// timeFor returns how long some bytes take at the engine's rate, or 0 if that is not known yet.
func (w *EngineWork) timeFor(bytes int64) time.Duration {
	rate := w.rate.Load()
	if rate == 0 {
		return 0
	}
	return time.Duration(float64(bytes) / float64(rate) * float64(time.Second))
}

// Done says that there is no work for now.
func (w *EngineWork) Done() { w.add(false, 0) }

// reportInterval is the time between two reports of work that goes on.
const reportInterval = 100 * time.Millisecond

// add reports to Control when work begins and ends, and how much it moves.
func (w *EngineWork) add(active bool, bytes int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cost += int64(bytes); active != w.active || active && time.Since(w.reportedAt) >= reportInterval {
		w.active = active
		w.reportSlots()
	}
}

// reportSlots reports one slot while there is work. The work has paused if it has waited for a quarter of the time. The caller holds the lock, so that reports
// arrive in order.
func (w *EngineWork) reportSlots() {
	if w.report == nil {
		return
	}
	waited := w.timeFor(w.cost)
	r := core.LoadReport{Shard: w.shard, Cost: w.cost, Paused: 4*waited > time.Since(w.reportedAt)}
	w.cost, w.reportedAt = 0, time.Now()
	if w.active {
		r.Held, r.Wanted = 1, 1
	}
	w.report(r)
}
