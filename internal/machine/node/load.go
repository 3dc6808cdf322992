package node

import (
	"cmp"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// loadInterval is the minimum time between two load reports of a shard. Control adjusts the slots a few
// times per second, and each report costs it a little time.
const loadInterval = 100 * time.Millisecond

// load is the background work of a shard.
type load struct {
	shard      int
	pool       admission.SlotPool
	served     core.Served     // since lastReport
	lastReport core.LoadReport // the latest report to Control, without latencies
	reportedAt time.Duration   // Mono, of lastReport
}

// applyBudget applies the budget of a view. nil means no limits.
func (s *Shard) applyBudget(now core.Now, b *core.Budget) {
	windows := b != nil && b.Windows
	s.coordinator.UseWindows(windows)
	s.guarded.UseWindows(windows)

	pool := &s.load.pool
	if b == nil {
		pool.Unlimit(now.Mono)
		return
	}
	pool.Limit(now.Mono, b.SlotsOf(s.load.shard), b.BytesPerSlot)
	pool.LimitRemote(b.RemoteBytes)
	pool.LimitTime(b.TimeShare)
}

// StepTook tells the shard how long its latest call has taken, which has ended at a Mono. The shard cannot measure that, and
// needs it to keep background work within its share of the time.
// It reports whether the call was background work.
func (s *Shard) StepTook(ended, took time.Duration) bool { return s.load.pool.EndStep(ended, took) }

// WorkedOutside is StepTook for background work that was done for the shard outside of its calls.
func (s *Shard) WorkedOutside(ended, took time.Duration, w admission.Weight) {
	s.load.pool.NoteStep(w)
	s.load.pool.EndStep(ended, took)
}

// noteMessage notes whether a peer's message is background work, or is for a client.
func (l *load) noteMessage(e *core.Envelope) {
	if from := e.Req.Machine(); from == core.MachineHandoff || from == core.MachineAntiEntropy || from == core.MachineRemoval {
		l.pool.NoteStep(admission.Urgent)
		return
	}
	switch m := e.Msg.(type) {
	case *core.Read, *core.Apply, *core.Forward, *core.Propose:
		l.served.Add(e.Traffic)
	case *core.Scan, *core.Scanned:
		l.pool.NoteStep(admission.Urgent) // copies of guarded keys use them too
	case *core.Slice:
		l.pool.NoteStep(admission.Patient)
	case *core.List:
		if m.Rows == nil {
			l.pool.NoteStep(admission.Patient)
		} else {
			l.served.Add(e.Traffic)
		}
	}
}

// rateFor returns the rate at which a peer's background work may read or write single keys here. It returns 0 for the requests
// of clients.
func (l *load) rateFor(now core.Now, req core.ReqID) int64 {
	if from := req.Machine(); from != core.MachineHandoff && from != core.MachineAntiEntropy {
		return 0
	}
	return l.pool.RateForPeer(now.Mono)
}

// loadChanged reports whether there is something to report to Control.
func (s *Shard) loadChanged() bool {
	l := &s.load
	return l.lastReport.Held != l.pool.InUse() || l.lastReport.Wanted != l.pool.Demand() || l.served.Any || s.coordinator.Answered() ||
		s.guarded.HasCacheReport()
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
	r.Latencies = s.coordinator.TakeLatencies()
	r.Served = l.served
	r.Caches = s.guarded.TakeCacheReport()
	l.served = core.Served{}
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

	clients, quietClients admission.Presence
}

func newBackground(o *Options) background {
	b := background{limits: o.Admission, loads: make([]core.LoadReport, o.Shards+1)}
	if b.limits == (admission.SlotLimits{}) {
		b.limits = admission.DefaultLimits()
	}
	b.limiter = admission.NewSlotLimiter(b.limits)
	if o.Admit {
		b.budget = new(core.Budget)
		b.divide(0)
	}
	return b
}

// report handles a load report of a shard or of the storage engine.
func (b *background) report(now core.Now, r core.LoadReport) {
	b.limiter.Add(now.Mono, r.Latencies)
	if r.Served.Any {
		b.clients.Note(now.Mono)
	}
	if r.Served.Quiet {
		b.quietClients.Note(now.Mono)
	}
	r.Latencies = nil
	b.loads[r.Shard] = r
	b.tick(now)
}

// tick adjusts the budget.
func (b *background) tick(now core.Now) {
	if b.budget == nil {
		return
	}
	before := b.limiter.Slots()
	if b.limiter.Adjust(now.Mono) && b.limiter.Slots() < before {
		b.shrunk++
	}
	b.divide(now.Mono)
}

// next returns when tick is due.
func (b *background) next() time.Duration {
	at := b.limiter.Next()
	if b.budget != nil && b.budget.TimeShare != 0 {
		at = min(at, b.clients.Until())
	}
	if b.budget != nil && b.budget.Windows {
		at = min(at, b.quietClients.Until())
	}
	return at
}

// divide computes the budget. Each shard gets at least one slot. If there are fewer slots than shards,
// the slots have a lower rate. While the storage engine has work, it gets half of the rate, because a
// store that merges too slowly fills its disk.
func (b *background) divide(now time.Duration) {
	shards := len(b.loads) - 1
	rate := b.limiter.BytesPerSecond()
	budget := core.Budget{Shards: shards, Slots: max(b.limiter.Slots(), shards), RemoteBytes: b.limiter.RemoteBytesPerSlot(), EngineBytes: rate / 2}
	if budget.Slots > b.limits.MaxSlots {
		budget.RemoteBytes = max(1, budget.RemoteBytes*int64(b.limits.MaxSlots)/int64(budget.Slots))
	}
	if b.loads[shards].Held > 0 {
		rate -= budget.EngineBytes
	}
	budget.BytesPerSlot = rate / int64(budget.Slots)
	if now < b.clients.Until() {
		budget.TimeShare = cmp.Or(b.limits.TimeShare, admission.DefaultTimeShare)
	}
	budget.Windows = now < b.quietClients.Until()
	if budget != *b.budget {
		b.budget, b.changed = &budget, true
	}
}

// status returns the state for people and metrics.
func (b *background) status() telemetry.Background {
	s := telemetry.Background{Limited: b.budget != nil, Slots: b.limiter.Slots(), MaxSlots: b.limits.MaxSlots, Target: b.limits.Target, Shrunk: b.shrunk}
	if p99, ok := b.limiter.P99(); ok {
		s.P99 = p99
	}
	for _, l := range b.loads {
		s.Held += l.Held
		s.Wanted += l.Wanted
		s.Waits += l.Waits
	}
	if s.Limited {
		s.Yielding = b.budget.TimeShare > 0 && b.budget.TimeShare < 1
		if rate := b.limiter.BytesPerSecond(); rate != admission.TopRate {
			s.BytesPerSecond = rate
		}
		s.Held = min(s.Held, s.Slots) // shards that share a slot report one each
	}
	return s
}
