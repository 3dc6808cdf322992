package node

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// loadInterval is the minimum time between two load reports of a shard. Control adjusts the slots a few
// times per second, and each report costs it a little time.
const loadInterval = 100 * time.Millisecond

// load is the background work of a shard.
type load struct {
	shard      int
	pool       admission.SlotPool
	lastReport core.LoadReport // the latest report to Control, without latencies
	reportedAt time.Duration   // Mono, of lastReport
}

// limit applies the budget of a view.
func (l *load) limit(now core.Now, v *core.View) {
	if b := v.Budget; b != nil {
		l.pool.Limit(now.Mono, b.SlotsOf(l.shard), b.BytesPerSlot)
		l.pool.LimitRemote(b.RemoteBytes)
	} else {
		l.pool.Unlimit(now.Mono)
	}
}

// rateFor counts a set that a peer's background work reads or writes here, and returns the rate that this work may have. It
// returns 0 for the requests of clients.
func (l *load) rateFor(now core.Now, req core.ReqID, set version.Siblings) int64 {
	if from := req.Machine(); from != core.MachineHandoff && from != core.MachineAntiEntropy {
		return 0
	}
	return l.pool.ServeKey(now.Mono, admission.MessageCost+set.Size())
}

// loadChanged reports whether there is something to report to Control.
func (s *Shard) loadChanged() bool {
	l := &s.load
	return l.lastReport.Held != l.pool.InUse() || l.lastReport.Wanted != l.pool.Demand() || l.pool.HasWorked() || s.coordinator.Answered()
}

// reportLoad sends a load report to Control, if something has changed and loadInterval has passed.
func (s *Shard) reportLoad(now core.Now, out *core.Out) {
	l := &s.load
	if !s.loadChanged() || now.Mono < l.reportedAt+loadInterval {
		return
	}
	l.reportedAt = now.Mono
	l.lastReport = core.LoadReport{Shard: l.shard, Held: l.pool.InUse(), Wanted: l.pool.Demand(), Waits: l.pool.WaitCount()}
	r := l.lastReport
	work := l.pool.TakeWork()
	r.Latencies, r.Cost, r.Paused = s.coordinator.TakeLatencies(), work.Cost, work.Paused
	out.Loads = append(out.Loads, r)
}

// loadDue returns when Tick is due for background slots or the next load report.
func (s *Shard) loadDue() time.Duration {
	at := s.load.pool.Next()
	if s.loadChanged() {
		at = min(at, s.load.reportedAt+loadInterval)
	}
	return at
}

// background divides the background slots of the node among its shards.
type background struct {
	limiter *admission.SlotLimiter
	limits  admission.SlotLimits
	loads   []core.LoadReport // the latest of each shard, and of the storage engine at the end
	budget  *core.Budget      // nil: no limit
	changed bool              // the budget has changed since the latest view
	shrunk  uint64            // how often the number of slots was reduced
}

func newBackground(o *Options) background {
	b := background{limits: o.Admission, loads: make([]core.LoadReport, o.Shards+1)}
	if b.limits == (admission.SlotLimits{}) {
		b.limits = admission.DefaultLimits()
	}
	b.limiter = admission.NewSlotLimiter(b.limits)
	if o.Admit {
		b.budget = new(core.Budget)
		b.divide()
	}
	return b
}

// report handles a load report of a shard or of the storage engine.
func (b *background) report(now core.Now, r core.LoadReport) {
	b.limiter.Add(now.Mono, r.Latencies, admission.Work{Cost: r.Cost, Paused: r.Paused})
	r.Latencies = nil
	b.loads[r.Shard] = r
	b.tick(now)
}

// tick adjusts the number of slots and their rate.
func (b *background) tick(now core.Now) {
	if b.budget == nil {
		return
	}
	before := b.limiter.Slots()
	if b.limiter.Adjust(now.Mono) && b.limiter.Slots() < before {
		b.shrunk++
	}
	b.divide()
}

// divide computes the budget. Each shard gets at least one slot. If there are fewer slots than shards,
// the slots have a lower rate. While the storage engine has work, it gets half of the rate, because a
// store that merges too slowly fills its disk.
func (b *background) divide() {
	shards := len(b.loads) - 1
	rate := b.limiter.BytesPerSecond()
	budget := core.Budget{Shards: shards, Slots: max(b.limiter.Slots(), shards), RemoteBytes: b.limiter.RemoteBytesPerSlot(), EngineBytes: rate / 2}
	if b.loads[shards].Held > 0 {
		rate -= budget.EngineBytes
	}
	budget.BytesPerSlot = rate / int64(budget.Slots)
	if budget != *b.budget {
		b.budget, b.changed = &budget, true
	}
}

// status returns the state for people and metrics.
func (b *background) status() core.Background {
	s := core.Background{Limited: b.budget != nil, Slots: b.limiter.Slots(), MaxSlots: b.limits.MaxSlots, Target: b.limits.Target, Shrunk: b.shrunk}
	if p99, ok := b.limiter.P99(); ok {
		s.P99 = p99
	}
	for _, l := range b.loads {
		s.Held += l.Held
		s.Wanted += l.Wanted
		s.Waits += l.Waits
	}
	if s.Limited {
		s.BytesPerSecond = b.limiter.BytesPerSecond()
		s.Held = min(s.Held, s.Slots) // shards that share a slot report one each
	}
	return s
}
