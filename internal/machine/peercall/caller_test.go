package peercall_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

const (
	ms    = time.Millisecond
	never = core.Never
)

// bench is a Caller with calls to n2.
type bench struct {
	*peercall.Caller
	t   *testing.T
	now time.Duration
	out core.Out
}

func newBench(t *testing.T, p backoff.Policy) *bench {
	b := &bench{Caller: peercall.New(p, rand.New(rand.NewPCG(1, 2))), t: t, now: time.Minute}
	b.circuit(core.CircuitClosed, 7)
	return b
}

func (b *bench) circuit(s core.CircuitState, generation uint32) {
	b.SetView(&core.View{Peers: []core.Peer{{ID: "n2", Circuit: core.Circuit{State: s, Generation: generation}}}})
}

// reports returns the sum of the reports to Control, and removes them.
func (b *bench) reports() (r core.PeerReport) {
	for _, one := range b.out.Reports {
		r.OK += one.OK
		r.Failed += one.Failed
		r.Calls.OK += one.Calls.OK
		r.Calls.Failed += one.Calls.Failed
		if one.Calls != (core.Calls{}) {
			r.Calls.Generation = one.Calls.Generation
		}
	}
	b.out.Reset()
	return r
}

func (b *bench) want(ok, failed uint32, calls core.Calls) {
	b.t.Helper()
	if got := b.reports(); got.OK != ok || got.Failed != failed || got.Calls != calls {
		b.t.Errorf("reported %+v; want OK %d, Failed %d, %+v", got, ok, failed, calls)
	}
}

// steady returns a policy without random delays.
func steady() backoff.Policy {
	return backoff.Policy{Retries: 3, Base: 100 * ms, Factor: 2, Max: 5 * time.Second}
}

func TestOneOutcomeAfterAllRetries(t *testing.T) {
	b := newBench(t, steady())
	var c peercall.Call
	b.Try(&c, "n2")
	for _, pause := range []time.Duration{100 * ms, 200 * ms, 400 * ms} {
		at, ok := b.Retry(b.now, &c, peercall.NoReply, never, &b.out)
		if !ok || at != b.now+pause {
			t.Fatalf("the next try is due at %v, %v; want after %v", at-b.now, ok, pause)
		}
		b.want(0, 1, core.Calls{}) // failure detection needs each try
		b.now = at
		b.Try(&c, "n2")
	}
	if _, ok := b.Retry(b.now, &c, peercall.NoReply, never, &b.out); ok || c.Pending() {
		t.Error("the call is repeated a fourth time")
	}
	b.want(0, 1, core.Calls{Generation: 7, Failed: 1})
	var counted telemetry.Counters
	if b.Count(&counted); counted.Calls.Retries != 3 {
		t.Errorf("%d retries; want 3", counted.Calls.Retries)
	}
}

func TestRetrySucceeds(t *testing.T) {
	b := newBench(t, steady())
	var c peercall.Call
	b.Try(&c, "n2")
	b.Retry(b.now, &c, peercall.NotSent, never, &b.out)
	b.Try(&c, "n2")
	b.Answered(b.now, &c, ms, &b.out)
	b.want(1, 1, core.Calls{Generation: 7, OK: 1})
	b.Dropped(&c, &b.out)
	b.want(0, 0, core.Calls{})
}

func TestNoRetryPastTheDeadline(t *testing.T) {
	b := newBench(t, steady())
	for _, left := range []time.Duration{0, 50 * ms, 100 * ms} {
		var c peercall.Call
		b.Try(&c, "n2")
		if _, ok := b.Retry(b.now, &c, peercall.NoReply, b.now+left, &b.out); ok {
			t.Errorf("repeated after 100ms with %v left", left)
		}
		b.want(0, 1, core.Calls{Generation: 7, Failed: 1})
	}
	var c peercall.Call
	b.Try(&c, "n2")
	if _, ok := b.Retry(b.now, &c, peercall.NoReply, b.now+101*ms, &b.out); !ok {
		t.Error("not repeated with 101ms left")
	}
}

// TestOutcomes checks which outcomes Control counts. A refusal because of load is no fault of
// the peer.
func TestOutcomes(t *testing.T) {
	for _, test := range []struct {
		name string
		end  func(b *bench, c *peercall.Call)
		want core.PeerReport
	}{
		{"no reply", func(b *bench, c *peercall.Call) { b.Failed(c, peercall.NoReply, &b.out) }, core.PeerReport{Failed: 1, Calls: core.Calls{Generation: 7, Failed: 1}}},
		{"not sent", func(b *bench, c *peercall.Call) { b.Failed(c, peercall.NotSent, &b.out) }, core.PeerReport{Failed: 1, Calls: core.Calls{Generation: 7, Failed: 1}}},
		{"no reply, noticed late", func(b *bench, c *peercall.Call) { b.Failed(c, peercall.Late, &b.out) }, core.PeerReport{}},
		{"overloaded", func(b *bench, c *peercall.Call) { b.Failed(c, peercall.Overloaded, &b.out) }, core.PeerReport{}},
		{"refused", func(b *bench, c *peercall.Call) { b.Refused(c) }, core.PeerReport{}},
		{"dropped at once", func(b *bench, c *peercall.Call) { b.Dropped(c, &b.out) }, core.PeerReport{}},
		{"overloaded, then dropped", func(b *bench, c *peercall.Call) {
			b.Retry(b.now, c, peercall.Overloaded, never, &b.out)
			b.Dropped(c, &b.out)
		}, core.PeerReport{}},
		{"no reply, then dropped", func(b *bench, c *peercall.Call) {
			b.Retry(b.now, c, peercall.NoReply, never, &b.out)
			b.Dropped(c, &b.out)
		}, core.PeerReport{Failed: 1, Calls: core.Calls{Generation: 7, Failed: 1}}},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := newBench(t, steady())
			var c peercall.Call
			b.Try(&c, "n2")
			test.end(b, &c)
			b.Dropped(&c, &b.out) // an outcome is reported once
			b.want(test.want.OK, test.want.Failed, test.want.Calls)
		})
	}
}

func TestAnswerAfterTheFailure(t *testing.T) {
	b := newBench(t, steady())
	var c peercall.Call
	b.Try(&c, "n2")
	b.Failed(&c, peercall.NoReply, &b.out)
	b.want(0, 1, core.Calls{Generation: 7, Failed: 1})
	b.Answered(b.now, &c, time.Second, &b.out) // the peer is alive, but the call has failed
	b.want(1, 0, core.Calls{})
}

func TestConsecutiveFailures(t *testing.T) {
	b := newBench(t, steady())
	for range 3 { // the second and third are reported later
		var c peercall.Call
		b.Try(&c, "n2")
		b.Answered(b.now, &c, ms, &b.out)
	}
	b.want(1, 0, core.Calls{Generation: 7, OK: 1})
	var c peercall.Call
	b.Try(&c, "n2")
	b.Failed(&c, peercall.NoReply, &b.out)
	b.want(0, 1, core.Calls{Generation: 7, OK: 2, Failed: 1})
	b.now += time.Second
	b.Try(&c, "n2")
	b.Answered(b.now, &c, ms, &b.out)
	b.want(3, 0, core.Calls{Generation: 7, OK: 1})
}

func TestCallsAreCountedByGeneration(t *testing.T) {
	b := newBench(t, steady())
	var before, after, good peercall.Call
	b.Try(&before, "n2")
	b.Try(&good, "n2")
	b.now += time.Second
	b.Answered(b.now, &good, ms, &b.out)
	b.Try(&good, "n2")
	b.Answered(b.now, &good, ms, &b.out) // not reported yet
	b.reports()
	b.circuit(core.CircuitClosed, 9)
	b.Try(&after, "n2")
	b.Failed(&after, peercall.NoReply, &b.out)
	b.want(0, 1, core.Calls{Generation: 9, Failed: 1})
	b.Failed(&before, peercall.NoReply, &b.out)
	b.want(0, 1, core.Calls{Generation: 7, OK: 1, Failed: 1})
}

func TestOpenBreaker(t *testing.T) {
	b := newBench(t, steady())
	for state, open := range map[core.CircuitState]bool{
		core.CircuitClosed: false, core.CircuitOpen: true, core.CircuitHalfOpen: true,
	} {
		b.circuit(state, 7)
		if b.Open("n2") != open {
			t.Errorf("breaker %v: Open is %v", state, !open)
		}
	}
	if b.Open("stranger") {
		t.Error("the breaker of an unknown peer is open")
	}
}

func TestZeroPolicyRepeatsNothing(t *testing.T) {
	b := newBench(t, backoff.Policy{})
	var c peercall.Call
	b.Try(&c, "n2")
	if _, ok := b.Retry(b.now, &c, peercall.NoReply, never, &b.out); ok {
		t.Error("repeated")
	}
	b.want(0, 1, core.Calls{Generation: 7, Failed: 1})
}
