package removal

import (
	"math"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Records is the due index of this shard, and the records in it. Package replica implements it.
type Records interface {
	// NextExpiry returns the time at which the next value expires, in Unix nanoseconds, or math.MaxInt64 if
	// none does.
	NextExpiry() int64
	// DropExpired drops the data of values that have expired until a time, up to the limit. It returns the
	// bytes that it has read.
	DropExpired(until int64, limit kvstore.Limit, out *core.Out) (bytes int)
	// DropExpiredRows is DropExpired for rows only. done is false if it must be called again.
	DropExpiredRows(until int64, limit kvstore.Limit, out *core.Out) (bytes int, done bool)
	// IsNearlyFull reports whether the node is nearly full.
	IsNearlyFull() bool
	// BuildsDue reports whether the index may lack records, for example of earlier releases. BuildDue
	// adds them, up to the limit, and returns the bytes that it has read.
	BuildsDue() bool
	BuildDue(limit kvstore.Limit, out *core.Out) (bytes int)
	// BuildsRows and BuildRows are the same for the index of rows, after the disk has lost a part of it.
	BuildsRows() bool
	BuildRows(limit kvstore.Limit, out *core.Out) (bytes int)

	// These return what the steps above would read.
	PrefetchExpired(until int64, limit kvstore.Limit) core.Prefetch
	PrefetchExpiredRows(until int64, limit kvstore.Limit) core.Prefetch
	PrefetchBuildDue(limit kvstore.Limit) core.Prefetch
	PrefetchBuildRows(limit kvstore.Limit) core.Prefetch
}

const (
	// dropKeys and dropBytes limit one step. Client requests of the same shard wait until it ends.
	dropKeys  = 32
	dropBytes = 64 << 10

	// A step with credit that must catch up has catchUpFactor times the size. It then drops more keys than a drain can write.
	catchUpFactor = 16

	// dropSpan is the span of time whose values are dropped together, so that one read of the index finds many of them.
	dropSpan = 2 * time.Second

	// rowsInterval is how often a node that is late drops the rows before the other keys, because watchers wait for that.
	rowsInterval = time.Second

	// dropPause is the time between two steps without credit. It becomes shorter the longer ago the next value has expired, and
	// after dropOverdue there is none. So when many values expire together, requests hardly notice it.
	dropPause   = 40 * time.Millisecond
	dropOverdue = 15 * time.Minute

	// clockPause is the time after which a node looks again whether it can trust its clock.
	clockPause = 10 * time.Second

	// longestWait limits the time until a node looks at its wall clock again, which may be set meanwhile.
	longestWait = time.Minute
)

// Expiry drops the data of values that have expired, and completes the indexes. It works without messages:
// each node does it for its own records. The versions stay, because they hide what they have replaced,
// until a round removes them. A node whose clock may be wrong drops nothing.
type Expiry struct {
	records Records
	budget  budget
	clock   core.Clock
	origin  time.Duration // the wall time at which Mono was 0
	pause   time.Duration // Mono, before which nothing is done
	rest    time.Duration // Mono, before which only a step with credit drops values
	rowsAt  time.Duration // Mono, when rows go first again
	latest  time.Duration // Mono, of the latest step

	gate       core.PrefetchGate
	prefetched *dropPlan // the drop for which the gate has read; nil: none
}

// dropPlan says which values a step drops.
type dropPlan struct {
	until     int64 // Unix nanoseconds
	limit     kvstore.Limit
	late      time.Duration // of the oldest value, up to dropOverdue
	rowsFirst bool
}

// NewExpiry returns an Expiry without a view, which does nothing.
func NewExpiry(r Records, t *Tracker, pool *admission.SlotPool) *Expiry {
	return &Expiry{records: r, budget: budget{pool: pool, credit: &t.expiryCredit}, pause: core.Never}
}

// SetView installs a new view.
func (x *Expiry) SetView(now core.Now, v *core.View) {
	x.clock, x.origin, x.pause = v.Clock, now.Wall-now.Mono, 0
	x.releaseIfIdle(now) // the wall clock may have been set back
}

// Tick does the next step, if one is due.
func (x *Expiry) Tick(now core.Now, out *core.Out) {
	x.releaseIfIdle(now)
	if now.Mono < x.due() || !x.gate.Ready(out, func() core.Prefetch { return x.prefetch(now) }) || !x.budget.mayStep(now.Mono) {
		return
	}
	x.gate.Reset()
	x.origin, x.latest = now.Wall-now.Mono, now.Mono
	limit := kvstore.Limit{Keys: dropKeys, Bytes: dropBytes}
	until := droppableUntil(now)
	switch {
	case x.records.BuildsRows():
		x.budget.charge(now.Mono, admission.MessageCost+x.records.BuildRows(kvstore.Limit{Keys: clientop.MaxListKeys, Bytes: clientop.MaxListBytes}, out))
	case x.records.BuildsDue():
		x.budget.charge(now.Mono, admission.MessageCost+x.records.BuildDue(limit, out))
	case !x.clock.MayDestroyAt(now):
		x.pause = now.Mono + clockPause
	case x.records.NextExpiry() <= until:
		x.drop(now, x.planDrop(until, now), out)
	}
	x.prefetched = nil
	x.releaseIfIdle(now)
}

// releaseIfIdle gives up the background slot unless a step is due. Other work may wait for that slot.
func (x *Expiry) releaseIfIdle(now core.Now) {
	if now.Mono < x.due() {
		x.budget.release(now.Mono)
	}
}

// planDrop plans the next drop of values that have expired until a time.
func (x *Expiry) planDrop(until int64, now core.Now) dropPlan {
	if x.prefetched != nil && x.prefetched.until <= until { // otherwise the clock was set back
		return *x.prefetched // with a later time or new credit, the step would read other records
	}
	d := dropPlan{until: until, limit: kvstore.Limit{Keys: dropKeys, Bytes: dropBytes}, late: min(time.Duration(until-x.records.NextExpiry()), dropOverdue)}
	if x.budget.hasCredit() && (d.late >= behindAfter || x.records.IsNearlyFull()) {
		// Requests notice so large a step, but the disk space is more important.
		d.limit = kvstore.Limit{Keys: catchUpFactor * dropKeys, Bytes: catchUpFactor * dropBytes}
	}
	d.rowsFirst = d.late > dropSpan && now.Mono >= x.rowsAt
	return d
}

// drop drops the next expired values.
func (x *Expiry) drop(now core.Now, d dropPlan, out *core.Out) {
	cost, rowsDone := 0, true
	if d.rowsFirst {
		if cost, rowsDone = x.records.DropExpiredRows(d.until, d.limit, out); rowsDone {
			x.rowsAt = now.Mono + rowsInterval
		}
	}
	if rowsDone {
		cost += x.records.DropExpired(d.until, d.limit, out)
		x.rest = now.Mono + time.Duration(float64(dropPause)*(1-float64(d.late)/float64(dropOverdue)))
	}
	x.budget.charge(now.Mono, admission.MessageCost+cost)
}

// droppableUntil returns the latest expiry of a value whose data may be dropped, in Unix nanoseconds.
func droppableUntil(now core.Now) int64 { return int64((now.Wall - keptFor()).Truncate(dropSpan)) }

// keptFor returns how long the data is kept after the expiry of its value.
func keptFor() time.Duration {
	// This node's clock may be ahead by as much, and still count as right. Without the margin it would drop a value that
	// has not expired for the other nodes (scenario dropped-too-early).
	return core.MaxClockError
}

// due returns when the next step is due.
func (x *Expiry) due() time.Duration {
	if x.records.BuildsRows() || x.records.BuildsDue() || x.pause == core.Never {
		return x.pause
	}
	expiry := x.records.NextExpiry()
	if expiry == math.MaxInt64 {
		return core.Never
	}
	wall := min(time.Duration(expiry), x.origin+x.latest+longestWait-keptFor())
	at := max(x.pause, (wall+dropSpan-1).Truncate(dropSpan)+keptFor()-x.origin)
	if x.budget.hasCredit() {
		return at
	}
	return max(at, x.rest)
}

// Next returns when Tick is due, and false if it is not needed.
func (x *Expiry) Next() (time.Duration, bool) {
	at := x.due()
	return max(x.budget.allowedAt(at), x.gate.RetryAt()), at != core.Never
}
