package coordinator

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// newQueueBench returns a bench that runs up to n requests at a time.
func newQueueBench(t *testing.T, n int) *bench {
	b := newBench(t, "a", 3)
	b.limiter = newLimiter(Config{MaxRunning: n})
	return b
}

// submitPut submits put number n with this timeout. All nodes own its key.
func (b *bench) submitPut(n int, timeout time.Duration) {
	b.submit(clientop.Request{
		Req: clientop.ID(n), Op: clientop.OpPut, Key: newKey(fmt.Appendf(nil, "key-%d", n)), Value: []byte("v"),
		Deadline: b.now.Mono + timeout,
	})
}

// started returns the keys of the puts that were sent to node b and not answered, oldest first.
func (b *bench) started() (keys string) {
	for _, e := range b.sent {
		if m, ok := e.Msg.(*core.Apply); ok && e.To == "b" {
			keys += " " + m.Key.String()
		}
	}
	return keys
}

// finish answers put number n.
func (b *bench) finish(n int) {
	b.t.Helper()
	b.commit()
	for i, e := range b.sent {
		if m, ok := e.Msg.(*core.Apply); ok && e.To == "c" && m.Key.String() == fmt.Sprintf("key-%d", n) {
			b.sent = append(b.sent[:i:i], b.sent[i+1:]...)
			b.answer(e, &core.Applied{})
			return
		}
	}
	b.t.Fatalf("put %d has not started", n)
}

func (b *bench) wantReplies(want map[clientop.ID]contract.Code) {
	b.t.Helper()
	got := map[clientop.ID]contract.Code{}
	for _, r := range b.replies {
		got[r.Request.Req] = r.Result.Code
		if r.Result.Code != contract.CodeOK && r.Result.Outcome != clientop.NotWritten {
			b.t.Errorf("put %d: %+v", r.Request.Req, r.Result)
		}
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		b.t.Errorf("replies %v; want %v", got, want)
	}
	b.replies = nil
}

// TestRequestsAboveTheLimitWait checks that requests above the limit start in order when others
// end. Nothing is written for them before that.
func TestRequestsAboveTheLimitWait(t *testing.T) {
	b := newQueueBench(t, 2)
	for n := 1; n <= 4; n++ {
		b.submitPut(n, 2*time.Second)
	}
	b.wantReplies(map[clientop.ID]contract.Code{})
	if got := b.started(); got != " key-1 key-2" || b.Waiting() != 2 {
		t.Fatalf("%s have started, %d wait", got, b.Waiting())
	}
	b.finish(2)
	b.wantReplies(map[clientop.ID]contract.Code{2: contract.CodeOK})
	if got := b.started(); got != " key-1 key-2 key-3" || b.Waiting() != 1 {
		t.Fatalf("%s have started, %d wait", got, b.Waiting())
	}
	b.submitPut(5, 2*time.Second) // behind the one that waits
	b.finish(1)
	b.finish(3)
	b.wantReplies(map[clientop.ID]contract.Code{1: contract.CodeOK, 3: contract.CodeOK})
	b.finish(4)
	b.finish(5)
	b.wantReplies(map[clientop.ID]contract.Code{4: contract.CodeOK, 5: contract.CodeOK})
	if b.Waiting() != 0 || b.limiter.Running() != 0 {
		t.Errorf("%d wait, %d run", b.Waiting(), b.limiter.Running())
	}
}

// An idle shard begins only a part of a burst, and refuses nothing.
func TestBurstWaits(t *testing.T) {
	b := newBench(t, "a", 3)
	const burst = 1000
	for n := range burst {
		b.submitPut(n, 2*time.Second)
	}
	if b.wantReplies(map[clientop.ID]contract.Code{}); b.Active() != admission.IdleRunning || b.Waiting() != burst-admission.IdleRunning {
		t.Errorf("%d run, %d wait", b.Active(), b.Waiting())
	}
}

// A request begins after it has waited for most of its time, if requests are fast.
func TestRequestWaitsWhileItCanBeAnswered(t *testing.T) {
	b := newQueueBench(t, 1)
	const last = 35
	for n := 1; n <= last; n++ {
		b.submitPut(n, 2*time.Second)
	}
	for n := 1; n <= last; n++ {
		b.pass(50 * ms)
		b.finish(n)
		b.wantReplies(map[clientop.ID]contract.Code{clientop.ID(n): contract.CodeOK})
	}
}

// TestLongWaitsAreRefused checks that a request is refused when a tenth of its time is left. So the answer reaches the
// client before its timeout.
func TestLongWaitsAreRefused(t *testing.T) {
	b := newQueueBench(t, 2)
	b.submitPut(1, 4*time.Second)
	b.submitPut(2, 4*time.Second)
	b.submitPut(3, time.Second)
	b.submitPut(4, 200*ms)
	b.pass(180 * ms)
	b.wantReplies(map[clientop.ID]contract.Code{})
	b.pass(1 * ms)
	b.wantReplies(map[clientop.ID]contract.Code{4: contract.CodeOverloaded})
	b.pass(720 * ms)
	b.wantReplies(map[clientop.ID]contract.Code{3: contract.CodeOverloaded})
	var c telemetry.Counters
	if b.Count(&c); c.ExpiredRequests != 2 || b.Waiting() != 0 {
		t.Errorf("%d late requests are counted, %d wait", c.ExpiredRequests, b.Waiting())
	}
	for _, e := range b.sent {
		if m, ok := e.Msg.(*core.Apply); ok && (m.Key.String() == "key-3" || m.Key.String() == "key-4") {
			t.Errorf("%s was sent to %s", m.Key, e.To)
		}
	}
}

// A write does not wait beyond the time by which it must begin. Its sender learns that before, and may repeat it with more time.
func TestWaitEndsBeforeBeginBy(t *testing.T) {
	b := newQueueBench(t, 1)
	b.submitPut(1, 2*time.Second)
	b.submit(clientop.Request{Req: 2, Op: clientop.OpPut, Key: newKey("key-2"), Value: []byte("v"), BeginBy: b.now.Mono + 100*ms})
	b.submitPut(3, 2*time.Second)
	b.pass(99 * ms)
	b.wantReplies(map[clientop.ID]contract.Code{2: contract.CodeTimeout})
	b.finish(1)
	if got := b.started(); got != " key-1 key-3" {
		t.Errorf("%s have started", got)
	}
}

// A write whose expiry was computed by a wrong clock is refused, even if the clock is right when its turn comes.
func TestWrongClockIsRefusedBeforeTheWait(t *testing.T) {
	b := newQueueBench(t, 1)
	b.submitPut(1, 2*time.Second)
	b.clockView(core.ClockWrong)
	b.submit(b.expiring())
	if r := b.result(); r.Code != contract.CodeWrongClock || b.Waiting() != 0 {
		t.Errorf("%+v", r)
	}
}

// client is a client that may give up while its request waits.
type client struct{ gone bool }

func (c *client) Begins() bool { return !c.gone }

// TestAbandonedRequestIsNotStarted checks that a request is not executed if its client has given
// up while it waited. The next request starts instead.
func TestAbandonedRequestIsNotStarted(t *testing.T) {
	b := newQueueBench(t, 2)
	b.submitPut(1, 2*time.Second)
	b.submitPut(2, 2*time.Second)
	goes := new(client)
	b.submit(clientop.Request{
		Req: 3, Op: clientop.OpPut, Key: newKey("key-3"), Value: []byte("v"), Deadline: b.now.Mono + 2*time.Second, Client: goes,
	})
	b.submitPut(4, 2*time.Second)
	goes.gone = true
	b.finish(1)
	b.wantReplies(map[clientop.ID]contract.Code{1: contract.CodeOK, 3: contract.CodeTimeout})
	if got := b.started(); got != " key-1 key-2 key-4" {
		t.Errorf("%s have started", got)
	}
}

// TestForwardsDoNotWait checks that a forward starts at once, because another node has already
// admitted the request. It does not keep this node's clients waiting either.
func TestForwardsDoNotWait(t *testing.T) {
	b := newQueueBench(t, 1)
	for n := 1; n <= 2; n++ {
		b.submitPut(n, 2*time.Second)
	}
	first := b.sent
	b.sent = nil
	b.Forward(b.now, &core.Envelope{
		From: "b", To: "a", Cluster: 1, Req: 9, Deadline: b.now.Mono + time.Second, Stamp: b.Coordinator.view.Stamp(),
		Msg: &core.Forward{
			Start: 1, BeginBy: b.now.Mono + time.Second, Timeout: time.Second, Attempt: 1, Op: clientop.OpPut,
			Key: newKey("key-3"), Value: []byte("v"), Options: clientop.Options{WriteID: version.WriteID{3}},
		},
	}, false, &b.out)
	b.collect()
	if got := b.started(); got != " key-3" {
		t.Errorf("%s have started; want the forward", got)
	}
	b.sent = append(b.sent, first...)
	if b.finish(1); b.Waiting() != 0 {
		t.Error("a request waits for the end of a forward")
	}
}
