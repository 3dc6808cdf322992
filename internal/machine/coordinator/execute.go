package coordinator

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

const (
	// maxExecutions bounds the forwarded writes that a shard remembers: what a busy shard executes
	// within 10 s. Above it forwards are not answered.
	maxExecutions = 1 << 17

	// rememberFor is how long after its limit a forward is remembered. So long, the sender of a late copy learns
	// whether the write was executed.
	rememberFor = 5 * time.Second

	// maxRememberedBytes limits the snapshot in a remembered result. A large key would otherwise be kept once for each write.
	maxRememberedBytes = 256
)

// executions remembers the writes that other nodes have forwarded here, so that each is executed once,
// whatever copies and tries of it come, and a try that was refused never is. A write that has failed is
// not executed again either: its version may have been minted and replaced since, and would come back.
// Only a retry of the client is, which first asks the owners for that version.
type executions struct {
	// byKey is never iterated, because its order is random.
	byKey map[executionKey]*execution
	// order has the expiries in the order in which the forwards have arrived.
	order []retention
}

// executionKey names a forwarded write at its receiver.
type executionKey struct {
	sender id.Node
	write  version.WriteID
	// number is clientop.Options.Attempt. A numbered attempt never gets the result of another one.
	number uint8
	// retry is the BeginBy of a retry that the client has sent after a failure, and otherwise 0.
	retry time.Duration
}

// execution is what a node knows of one forwarded write.
type execution struct {
	// until is the Mono after which the write is forgotten.
	until time.Duration
	// refused is the latest attempt that was refused, or 0.
	refused uint32
	// begun is set if an attempt has begun and was not refused. ended is set once it has its result.
	begun, ended bool
	result       clientop.Result
	// attempt is the number of the attempt that has begun.
	attempt uint32
	// beginBy is the BeginBy of that attempt. It is the same in all attempts for one request of a client.
	beginBy time.Duration
	// retry is the forward of a later request of the client that has arrived while the write was running, or nil.
	retry *core.Envelope
}

// isRetriedBy reports whether the execution has failed, and m is for a later request of the client.
func (x *execution) isRetriedBy(m *core.Forward) bool {
	failed := x.ended && x.result.Outcome != clientop.Written
	later := x.precedes(m) && m.Attempt > x.refused
	return failed && later && m.Options.Repeat != clientop.NoRepeat
}

// precedes reports whether m is for a later request of the client than the attempt that has begun.
func (x *execution) precedes(m *core.Forward) bool {
	if m.BeginBy < x.beginBy {
		// The sender only estimates this node's clock, so a later request may have an earlier limit.
		return m.Attempt > x.attempt
	}
	return m.BeginBy > x.beginBy
}

// retention says when an execution may be forgotten. If the execution's until is later than at, it has another retention.
type retention struct {
	at  time.Duration
	key executionKey
}

// expire forgets the writes whose time is over.
func (e *executions) expire(now core.Now) {
	n := 0
	for n < len(e.order) && e.order[n].at < now.Mono {
		if x := e.order[n]; e.byKey[x.key].until == x.at {
			delete(e.byKey, x.key)
		}
		n++
	}
	if n == len(e.order) {
		e.order = e.order[:0]
	} else {
		e.order = e.order[n:]
	}
}

// keepUntil returns the Mono until which a forward must be remembered. ok is false if that time is over, or too far
// away to be right.
func keepUntil(now core.Now, m *core.Forward) (until time.Duration, ok bool) {
	if m.BeginBy == 0 { // the sender asks only for this node's clock, which the refusal has
		return 0, false
	}
	return m.BeginBy + rememberFor, m.BeginBy >= now.Mono-rememberFor && m.BeginBy <= now.Mono+id.MaxMessageAge
}

// remember returns what is known of a write, and keeps it until a time. It returns nil if there are
// too many.
func (e *executions) remember(k executionKey, until time.Duration) *execution {
	x := e.byKey[k]
	if x != nil && until <= x.until {
		return x
	}
	if len(e.order) >= maxExecutions {
		return nil
	}
	if x == nil {
		x = &execution{}
		e.byKey[k] = x
	}
	x.until = until
	e.order = append(e.order, retention{at: until, key: k})
	return x
}

// finish remembers the result of a write. It returns the retry that has arrived meanwhile, or nil.
func (e *executions) finish(k executionKey, r clientop.Result) (retry *core.Envelope) {
	if r.Found != nil && r.Found.Size() > maxRememberedBytes {
		r.Found = nil
	}
	if x := e.byKey[k]; x != nil {
		x.ended, x.result = true, r
		retry, x.retry = x.retry, nil
	}
	return retry
}

// refuse notes that a try was not executed, and must never be. A later try may be. It returns the retry that has arrived
// meanwhile, which counts as refused too, or nil.
func (e *executions) refuse(k executionKey, attempt uint32) (retry *core.Envelope) {
	if x := e.byKey[k]; x != nil {
		if retry = x.retry; retry != nil {
			attempt = max(attempt, retry.Msg.(*core.Forward).Attempt)
		}
		x.begun, x.refused, x.retry = false, attempt, nil
	}
	return retry
}

// Forward executes a write that another node has forwarded. The caller has checked its cluster and
// deadline; stale says that its stamp is older than the view's.
func (c *Coordinator) Forward(now core.Now, e *core.Envelope, stale bool, out *core.Out) {
	m := e.Msg.(*core.Forward)
	c.arrivals.latest = max(1, now.Mono)
	if c.postpone(e, m) {
		return
	}
	c.executed.expire(now)
	if m.Start != c.shard.Start {
		// This node has forgotten the writes that it executed before its start, and this may be one of them.
		c.refuse(now, e, core.RefusedStart, out)
		return
	}
	until, ok := keepUntil(now, m)
	if !ok {
		c.refuse(now, e, core.RefusedExpired, out)
		return
	}
	key := executionKey{sender: e.From, write: m.Options.WriteID, number: m.Options.Attempt}
	x := c.executed.remember(key, until)
	if x != nil && x.isRetriedBy(m) {
		key.retry = m.BeginBy
		x = c.executed.remember(key, until)
	}
	if x == nil {
		c.counters.Limits[telemetry.LimitForwards]++
		return // a refusal must be remembered
	}

	// The network may deliver a forward twice. A second execution would count an increment again, or bring back a value
	// that a client has deleted since.
	isAnswered := x.ended
	isUnderWay := x.begun && !x.ended
	switch {
	case isAnswered:
		out.Sends = append(out.Sends, c.reply(now, e, &core.Forwarded{Result: x.result, Clock: now.Mono}))
	case isUnderWay:
		if x.precedes(m) {
			x.retry = e
		}
	case m.Attempt <= x.refused:
		// This is a copy of a try that was refused.
	default:
		x.begun = true
		x.attempt, x.beginBy = m.Attempt, m.BeginBy
		if why := c.execute(now, e, key, stale, out); why != 0 {
			c.executed.refuse(key, m.Attempt)
			c.refuse(now, e, why, out)
		}
	}
}

// execute begins a forwarded write, or says why not.
func (c *Coordinator) execute(now core.Now, e *core.Envelope, key executionKey, stale bool, out *core.Out) core.Refusal {
	m, l := e.Msg.(*core.Forward), c.view.ReadLayout()
	switch {
	case c.isStopping():
		return refusedStopping
	case stale:
		return core.RefusedStale
	case l == nil:
		return core.RefusedNotOwner
	}
	partition := l.At(m.Key.Position())
	standsIn := !l.Owns(c.shard.Self, partition)
	switch {
	case standsIn && (!m.Fallback || c.quorumKind(m.Options.Quorum) != clientop.QuorumSloppy), !c.holds(partition):
		return core.RefusedNotOwner
	case standsIn && !c.local.HasSpace():
		return core.RefusedStorageFull
	case standsIn && !c.mayHint(m.Key, m.Size()):
		return core.RefusedHintsFull
	}
	r := c.prepare(now, &clientop.Request{
		Op: m.Op, Key: m.Key, Value: m.Value, Update: m.Update, Restore: m.Restore, Context: m.Context, Counts: m.Counts, Options: m.Options,
		Arrived: now.Mono, Deadline: now.Mono + m.Timeout, BeginBy: m.BeginBy, Trace: e.Trace,
	}, e)
	if r == nil {
		return core.RefusedOverloaded
	}
	c.counters.Executed++
	c.arrivals.running++
	r.execution, r.standsIn = key, standsIn
	r.traffic = e.Traffic
	r.run(now, then(route), out)
	return 0
}

// answerForward answers the node that has forwarded the write.
func (r *request) answerForward(now core.Now, result clientop.Result, out *core.Out) {
	c, key, m := r.c, r.execution, r.from.Msg.(*core.Forward)
	c.arrivals.running--
	if why := r.refusalOf(now, result); why != 0 {
		invariant.Require(!r.minted, "a write that was stored is not refused, because its sender would execute it again")
		refusal := core.Refused{Why: why, Searching: why == core.RefusedLate && r.found.searches > 0 && r.lacksSeen()}
		if retry := c.executed.refuse(key, m.Attempt); retry != nil {
			c.sendRefusal(now, retry, refusal, out)
		}
		c.sendRefusal(now, r.from, refusal, out)
		return
	}
	switch retry := c.executed.finish(key, result); {
	case retry == nil:
	case result.Outcome == clientop.Written:
		out.Sends = append(out.Sends, c.reply(now, retry, &core.Forwarded{Result: result, Clock: now.Mono}))
	default:
		// The retry must not share this failure, whose cause may be over. It is handled as if it arrived now.
		c.arrivals.postponed = append(c.arrivals.postponed, retry)
	}
	if r.own.State == quorum.Failed && result.Code == contract.CodeStorageFull && result.Outcome == clientop.NotWritten {
		c.refuse(now, r.from, core.RefusedStorageFull, out) // this node is full, whatever W is
		return
	}
	out.Sends = append(out.Sends, c.reply(now, r.from, &core.Forwarded{Result: result, Clock: now.Mono}))
}

// refusalOf says why the sender of a forwarded write should try again, here or elsewhere. It returns 0 if the result stands.
func (r *request) refusalOf(now core.Now, result clientop.Result) core.Refusal {
	switch {
	case result.Outcome != clientop.NotWritten:
	case result.Code == contract.CodeTimeout && r.IsLate(now.Mono, now.Resumed):
		return core.RefusedLate
	case result.Code == contract.CodeQuorum && !r.ownsRead() && !r.standsIn: // reads have moved to other owners
		return core.RefusedNotOwner
	}
	return 0
}

func (c *Coordinator) refuse(now core.Now, e *core.Envelope, why core.Refusal, out *core.Out) {
	c.sendRefusal(now, e, core.Refused{Why: why}, out)
}

// sendRefusal answers a request. If that is a forward, it adds the attempt and this node's clock to the refusal.
func (c *Coordinator) sendRefusal(now core.Now, e *core.Envelope, refusal core.Refused, out *core.Out) {
	if m, ok := e.Msg.(*core.Forward); ok {
		refusal.Attempt, refusal.Clock = m.Attempt, now.Mono
	}
	out.Sends = append(out.Sends, c.reply(now, e, &refusal))
}
