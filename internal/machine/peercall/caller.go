package peercall

import (
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// reportInterval is the time between two reports of a peer's answers to Control: short enough
// for percentiles and failure detection, and long enough to cost nothing at tens of thousands
// of answers per second. Failures are reported at once.
const reportInterval = 20 * time.Millisecond

// Reason is why a try has failed. A call is repeated only for these reasons. Any other refusal
// is about the request itself, so the same peer would refuse it again.
type Reason uint8

// The reasons.
const (
	// NotSent: the transport reports that the request was never sent.
	NotSent Reason = iota
	// NoReply: no answer has arrived in time. The peer may have executed the request. If a
	// request must not be executed twice, as a forward, call Failed and not Retry.
	NoReply
	// Late: no answer was processed in time, but this node itself was late, and the answer may
	// have been waiting here. This is no fault of the peer.
	Late
	// Overloaded: the peer refused the request because of its load. The peer works, so its
	// breaker does not count this as a failure.
	Overloaded
)

// isPeerFault reports whether the peer may be at fault.
func (r Reason) isPeerFault() bool { return r == NotSent || r == NoReply }

// Call is one request to one peer. The zero value has not begun.
type Call struct {
	peer       id.Node
	generation uint32 // of the peer's breaker, when the call began
	failures   int    // failed tries
	peerFault  bool   // a failed try may be the peer's fault
	pending    bool   // begun, and without an outcome
}

// Pending reports whether the call has begun and has no outcome yet.
func (c *Call) Pending() bool { return c.pending }

// Caller keeps the calls of one machine. See the package documentation.
type Caller struct {
	policy backoff.Policy
	rng    *rand.Rand
	view   *core.View
	peers  map[id.Node]*unreported // never iterated, because the order of a map is random

	retries uint64 // since the start
}

// unreported has the outcomes of one peer's calls that were not reported to Control yet.
type unreported struct {
	ok         uint32
	calls      core.Calls
	reportedAt time.Duration
}

// New returns a Caller that repeats calls by the policy, with random delays from rng.
func New(policy backoff.Policy, rng *rand.Rand) *Caller {
	return &Caller{policy: policy, rng: rng, view: &core.View{}, peers: make(map[id.Node]*unreported)}
}

// WithoutRetries returns a Caller for a machine that decides itself when it tries again.
func WithoutRetries() *Caller { return New(backoff.Policy{}, nil) }

// SetView makes the Caller use the breakers of a newer view.
func (c *Caller) SetView(v *core.View) { c.view = v }

// Count adds the number of retries since the start to the counters.
func (c *Caller) Count(to *telemetry.Counters) { to.Calls.Retries += c.retries }

// Open reports whether the breaker of a peer is not closed, so that it should not be called.
// Ask before each try.
func (c *Caller) Open(n id.Node) bool {
	p, _ := c.view.Peer(n)
	// A peer can be alive and still fail its calls, for example if its disk hangs. Each request that called it would wait
	// for a timeout.
	return p.Circuit.State != core.CircuitClosed
}

// IsReachable reports whether a peer is alive and its breaker is closed.
func (c *Caller) IsReachable(n id.Node) bool {
	p, known := c.view.Peer(n)
	return known && p.Status == core.Alive && !c.Open(n)
}

// IsDown reports whether a peer is dead, or its breaker is open.
func (c *Caller) IsDown(n id.Node) bool {
	p, _ := c.view.Peer(n)
	return p.Status == core.Dead || c.Open(n)
}

// Try records that a try is sent. The first one begins the call.
func (c *Caller) Try(call *Call, n id.Node) {
	if call.pending {
		return
	}
	p, _ := c.view.Peer(n)
	*call = Call{peer: n, generation: p.Circuit.Generation, pending: true}
}

// Answered ends a call that has succeeded. latency is that of the answered try, or 0 if it
// says nothing about the peer. An answer to a call that has already failed still shows that
// the peer is alive.
func (c *Caller) Answered(now time.Duration, call *Call, latency time.Duration, out *core.Out) {
	t := c.peers[call.peer]
	if t == nil {
		t = &unreported{reportedAt: now - reportInterval}
		c.peers[call.peer] = t
	}
	t.ok++
	if call.pending {
		t.addSuccess(call.generation)
	}
	call.pending = false
	if now-t.reportedAt < reportInterval {
		return
	}
	out.Reports = append(out.Reports, core.PeerReport{Peer: call.peer, OK: t.ok, Latency: latency, Calls: t.calls})
	t.ok, t.calls, t.reportedAt = 0, core.Calls{}, now
}

// addSuccess counts a successful call. It forgets those of an earlier generation of the
// breaker, which Control ignores.
func (t *unreported) addSuccess(generation uint32) {
	if t.calls.Generation != generation {
		t.calls = core.Calls{Generation: generation}
	}
	t.calls.OK++
}

// Refused ends a call that the peer has refused. That is neither a success nor a failure.
func (c *Caller) Refused(call *Call) { call.pending = false }

// RefusedBy is Refused for the answer e. If a peer of this datacentre has newer layouts, it reports that to Control.
func (c *Caller) RefusedBy(call *Call, e *core.Envelope, out *core.Out) {
	c.Refused(call)
	if c.view.Stamp().Older(e.Stamp) && !c.view.IsForeign(e.From) {
		out.Reports = append(out.Reports, core.PeerReport{Peer: e.From, Ahead: e.Stamp})
	}
}

// Retry records a failed try of a call that may be repeated. It returns when the next try is
// due, which is before limit. If there is none, it ends the call and ok is false.
func (c *Caller) Retry(now time.Duration, call *Call, reason Reason, limit time.Duration, out *core.Out) (at time.Duration, ok bool) {
	call.addFailure(reason)
	delay, ok := c.policy.Delay(call.failures, c.rng)
	if ok && call.pending && now+delay < limit {
		c.retries++
		c.report(call, reason, false, out)
		return now + delay, true
	}
	c.fail(call, reason, out)
	return 0, false
}

// Failed records a failed try and ends the call.
func (c *Caller) Failed(call *Call, reason Reason, out *core.Out) {
	call.addFailure(reason)
	c.fail(call, reason, out)
}

// Dropped ends a call whose answer nobody needs any more. The call has failed if one of its
// tries had. Otherwise it has no outcome, because the peer may not have had enough time.
func (c *Caller) Dropped(call *Call, out *core.Out) {
	if call.pending && call.peerFault {
		c.reportOutcome(call, core.PeerReport{Peer: call.peer}, out)
	}
	call.pending = false
}

// addFailure records a failed try.
func (c *Call) addFailure(reason Reason) {
	c.failures++
	c.peerFault = c.peerFault || reason.isPeerFault()
}

// fail ends a call after a failed try.
func (c *Caller) fail(call *Call, reason Reason, out *core.Out) {
	c.report(call, reason, call.pending && reason.isPeerFault(), out)
	call.pending = false
}

// report reports a failed try to Control, and a failed call if the call has ended.
func (c *Caller) report(call *Call, reason Reason, ended bool, out *core.Out) {
	if !reason.isPeerFault() {
		return
	}
	r := core.PeerReport{Peer: call.peer, Failed: 1}
	if ended {
		c.reportOutcome(call, r, out)
		return
	}
	out.Reports = append(out.Reports, r)
}

// reportOutcome reports a failed call to Control, together with the successful ones before it.
// So Control can count consecutive failures.
func (c *Caller) reportOutcome(call *Call, r core.PeerReport, out *core.Out) {
	r.Calls = core.Calls{Generation: call.generation, Failed: 1}
	if t := c.peers[call.peer]; t != nil && t.calls.Generation == call.generation {
		r.Calls.OK, t.calls = t.calls.OK, core.Calls{}
	}
	out.Reports = append(out.Reports, r)
}

// ReportSlow reports to Control that a peer has not answered within latency. The percentiles
// of the peer then include the request, even if nobody waits for its answer.
func ReportSlow(peer id.Node, latency time.Duration, out *core.Out) {
	out.Reports = append(out.Reports, core.PeerReport{Peer: peer, Latency: latency})
}
