package coordinator

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// forward delivers a forwarded write of node e.
func (b *bench) forward(m core.Forward, attempt uint32) {
	b.forwardStale(m, attempt, false)
}

func (b *bench) forwardStale(m core.Forward, attempt uint32, stale bool) {
	m.Attempt = attempt
	l := b.Coordinator.view.ReadLayout()
	b.Forward(b.now, &core.Envelope{
		From: "e", To: b.shard.Self, Req: 42, Partition: l.Partition(m.Key.Name()),
		Stamp: b.Coordinator.view.Stamp(), Deadline: b.now.Mono + 300*ms, Msg: &m,
	}, stale, &b.out)
	b.collect()
}

func (b *bench) forwardOf() core.Forward {
	return core.Forward{
		Start: 1, BeginBy: b.now.Mono + 300*ms, Timeout: time.Second,
		Op: clientop.OpPut, Key: newKey(b.key(true)), Value: []byte("v"), Options: clientop.Options{WriteID: version.WriteID{7}},
	}
}

func TestNonOwnerForwardsToAnOwner(t *testing.T) {
	b := newBench(t, "f", 6)
	r := b.put(false)
	b.submit(r)
	if len(b.sent) != 1 {
		t.Fatalf("sent to %v, want one owner", b.targets())
	}
	e := b.take(b.sent[0].To)
	m := e.Msg.(*core.Forward)
	if m.Options.WriteID != r.Options.WriteID || m.Start != 1 || e.Deadline != b.now.Mono+300*ms {
		t.Errorf("forwarded %+v, deadline %v", m, e.Deadline)
	}
	b.answer(e, &core.Forwarded{Result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Acknowledged: 2, Required: 2}})
	if got := b.result(); got.Outcome != clientop.Written {
		t.Errorf("%+v", got)
	}
}

func TestForwardMovesOnAtOnceWhenItWasNotSent(t *testing.T) {
	b := newBench(t, "f", 6)
	r := b.put(false)
	r.Options.Quorum = clientop.QuorumStrict // otherwise this node would act as a fallback
	b.submit(r)
	asked := map[id.Node]bool{}
	for range 3 {
		e := b.take(b.sent[0].To)
		if asked[e.To] {
			t.Fatalf("asked %s twice", e.To)
		}
		asked[e.To] = true
		b.refuse(e)
	}
	if got := b.result(); got.Code != contract.CodeQuorum || got.Outcome != clientop.NotWritten || got.Required != 2 {
		t.Errorf("%+v", got)
	}
}

func TestForwardUnansweredIsUnknown(t *testing.T) {
	b := newBench(t, "f", 6)
	b.submit(b.put(false))
	first := b.take(b.sent[0].To)
	b.pass(300 * ms)
	second := b.take(b.sent[0].To)
	want := first.Msg.(*core.Forward).Options
	want.Repeat = clientop.RepeatUnanswered
	if second.To == first.To || second.Msg.(*core.Forward).Options != want {
		t.Errorf("the second forward goes to %s with %+v", second.To, second.Msg)
	}
	b.answer(second, &core.Forwarded{Result: clientop.Result{Code: contract.CodeQuorum, Outcome: clientop.NotWritten, Required: 2}})
	if got := b.result(); got.Outcome != clientop.Unknown {
		t.Errorf("%+v; want unknown, because the first owner may have executed the write", got)
	}
	r := b.put(false)
	r.Options.W = 4
	b.submit(r) // in the same slot
	if got := b.result(); got.Outcome != clientop.NotWritten {
		t.Errorf("%+v; want not written, because the next write was not sent", got)
	}
}

// A node refuses a forward for an earlier start, or one past its limit, because it may have
// forgotten that it has executed a copy. So the outcome is unknown.
func TestForwardRefusedAsTooOldIsUnknown(t *testing.T) {
	for _, c := range []struct {
		why  core.Refusal
		want clientop.Outcome
	}{
		{core.RefusedStart, clientop.Unknown},
		{core.RefusedExpired, clientop.Unknown},
		{core.RefusedInvalid, clientop.NotWritten},
	} {
		b := newBench(t, "f", 6)
		r := b.put(false)
		r.Options.Quorum = clientop.QuorumStrict
		b.submit(r)
		for range 3 {
			b.answer(b.take(b.sent[0].To), &core.Refused{Why: c.why})
		}
		if got := b.result(); got.Code != contract.CodeQuorum || got.Outcome != c.want {
			t.Errorf("refused as %v: %+v; want %v", c.why, got, c.want)
		}
	}
}

// The code overloaded promises that nothing was written. If that is not certain, the client gets
// another code, even if the last owner was overloaded.
func TestOverloadedIsNotWritten(t *testing.T) {
	overloaded := []core.Message{
		&core.Refused{Why: core.RefusedOverloaded},
		&core.Forwarded{Result: clientop.Result{Code: contract.CodeOverloaded, Outcome: clientop.NotWritten}},
	}
	for _, last := range overloaded {
		for _, first := range []core.Refusal{core.RefusedInvalid, core.RefusedStart} {
			b := newBench(t, "f", 6)
			r := b.put(false)
			r.Options.Quorum = clientop.QuorumStrict
			b.submit(r)
			b.answer(b.take(b.sent[0].To), &core.Refused{Why: first})
			b.answer(b.take(b.sent[0].To), &core.Refused{Why: core.RefusedOverloaded})
			b.answer(b.take(b.sent[0].To), last)
			want := clientop.Result{Code: contract.CodeOverloaded, Outcome: clientop.NotWritten}
			if first == core.RefusedStart {
				want = clientop.Result{Code: contract.CodeQuorum, Outcome: clientop.Unknown}
			}
			if got := b.result(); got.Code != want.Code || got.Outcome != want.Outcome || want.Outcome == clientop.Unknown && got.Required != 2 {
				t.Errorf("%v, then %+v: %+v; want %v, %v", first, last, got, want.Code, want.Outcome)
			}
			if n := b.counters().Requests[clientop.OpPut][want.Code]; n != 1 {
				t.Errorf("%d requests are counted as %v", n, want.Code)
			}
		}
	}
}

// An owner has executed a forward and restarted before a copy arrives. Its next start refuses
// the copy, and must not get the write again.
func TestForwardRefusedByALaterStartGoesToAnotherOwner(t *testing.T) {
	b := newBench(t, "f", 6)
	r := b.put(false)
	r.Options.Quorum = clientop.QuorumStrict
	b.submit(r)
	first := b.take(b.sent[0].To)
	b.answer(first, &core.Refused{Why: core.RefusedStart})
	second := b.take(b.sent[0].To)
	if second.To == first.To || second.Msg.(*core.Forward).Options.WriteID != r.Options.WriteID {
		t.Errorf("the next forward is %+v to %s", second.Msg, second.To)
	}
	b.pass(250 * ms)
	if len(b.sent) != 0 {
		t.Errorf("sent to %v while an owner may still answer", b.targets())
	}
	b.answer(second, &core.Refused{Why: core.RefusedStart})
	b.answer(b.take(b.sent[0].To), &core.Refused{Why: core.RefusedStart})
	if got := b.result(); got.Code != contract.CodeQuorum || got.Outcome != clientop.Unknown {
		t.Errorf("refused by the next start of every owner: %+v", got)
	}
}

func TestLateAnswerToAForwardCounts(t *testing.T) {
	b := newBench(t, "f", 6)
	b.submit(b.put(false))
	first := b.take(b.sent[0].To)
	b.pass(400 * ms)
	b.answer(first, &core.Forwarded{Result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written}})
	b.silent() // the second owner may still begin the write
	b.pass(200 * ms)
	if got := b.result(); got.Outcome != clientop.Written {
		t.Errorf("%+v", got)
	}
}

func TestOverwriteIsForwardedToTheFirstOwner(t *testing.T) {
	b := newBench(t, "f", 6)
	r := b.put(false)
	r.Options.Overwrite = true
	l := b.Coordinator.view.ReadLayout()
	owners := l.Owners(l.Partition(r.Key.Name()))
	v := *b.Coordinator.view
	v.Peers = nil
	for _, m := range l.Members() {
		if m.ID != "f" {
			v.Peers = append(v.Peers, core.Peer{ID: m.ID, Start: 1, Status: core.Alive})
		}
	}
	for i := range v.Peers { // the last owner is known to be fast
		if v.Peers[i].ID == owners[2] {
			v.Peers[i].P99 = ms
		}
	}
	b.SetView(b.now, &v, &b.out)
	b.submit(r)
	b.take(owners[0])
	r = b.put(false)
	b.submit(r)
	b.take(owners[2])
}

func TestForwardIsExecutedOnce(t *testing.T) {
	b := newBench(t, "a", 3)
	m := b.forwardOf()
	b.forward(m, 1)
	b.forward(m, 1) // a duplicate while the write is running
	b.forward(m, 2)
	b.commit()
	apply := b.take("b")
	if n := len(apply.Msg.(*core.Apply).Set.Versions); n != 1 {
		t.Fatalf("minted %d times", n)
	}
	b.answer(apply, &core.Applied{})
	if r := b.take("e").Msg.(*core.Forwarded).Result; r.Outcome != clientop.Written {
		t.Errorf("%+v", r)
	}
	b.forward(m, 2) // a later copy gets the same answer
	if r := b.take("e").Msg.(*core.Forwarded).Result; r.Outcome != clientop.Written {
		t.Errorf("%+v", r)
	}
	if set, _ := b.replica.Read(m.Key, &b.out); len(set.Versions) != 1 {
		t.Errorf("%d versions stored", len(set.Versions))
	}
}

func TestForwardIsRefusedAndThenNeverExecuted(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(b *bench, m *core.Forward)
		stale  bool
		want   core.Refusal
	}{
		{"to an earlier start", func(_ *bench, m *core.Forward) { m.Start = 2 }, false, core.RefusedStart},
		{"late", func(b *bench, m *core.Forward) { m.BeginBy = b.now.Mono - 1 }, false, core.RefusedLate},
		{"too late to be remembered", func(b *bench, _ *core.Forward) { b.now.Mono += time.Second + rememberFor }, false, core.RefusedExpired},
		{"far in the future", func(b *bench, m *core.Forward) { m.BeginBy = b.now.Mono + time.Hour }, false, core.RefusedExpired},
		{"without a limit", func(_ *bench, m *core.Forward) { m.BeginBy = 0 }, false, core.RefusedExpired},
		{"stale", func(*bench, *core.Forward) {}, true, core.RefusedStale},
		{"not owned", func(b *bench, m *core.Forward) { m.Key = newKey(b.key(false)) }, false, core.RefusedNotOwner},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newBench(t, "a", 6)
			m := b.forwardOf()
			c.change(b, &m)
			b.forwardStale(m, 3, c.stale)
			if got := b.take("e").Msg.(*core.Refused).Why; got != c.want {
				t.Fatalf("refused as %v, want %v", got, c.want)
			}
			b.forward(m, 3)
			b.forward(m, 1)
			if len(b.out.Writes) != 0 {
				t.Error("a copy of a refused attempt was executed")
			}
		})
	}
}

func TestNextAttemptOfARefusedForwardIsExecuted(t *testing.T) {
	b := newBench(t, "a", 3)
	m := b.forwardOf()
	b.forwardStale(m, 1, true)
	b.forward(m, 2)
	if len(b.out.Writes) != 1 {
		t.Error("the next attempt was not executed")
	}
}

// A forward is remembered until the limit of its latest attempt.
func TestForwardIsRememberedUntilItsLatestLimit(t *testing.T) {
	b := newBench(t, "a", 3)
	m := b.forwardOf()
	b.forwardStale(m, 1, true)
	b.take("e")
	b.now.Mono = m.BeginBy + rememberFor - ms
	m.BeginBy = b.now.Mono + 300*ms
	b.forward(m, 2)
	b.commit()
	b.answer(b.take("b"), &core.Applied{})
	b.take("e")
	b.now.Mono += 2 * ms // the first attempt alone would be forgotten
	b.forward(m, 2)
	if _, ok := b.take("e").Msg.(*core.Forwarded); !ok || len(b.out.Writes) > 0 {
		t.Error("a copy of the second attempt was executed")
	}
	b.now.Mono += time.Second + rememberFor
	m.BeginBy = b.now.Mono + 300*ms
	m.Options.WriteID = version.WriteID{8}
	b.forward(m, 3)
	if len(b.executed.byKey) != 1 || len(b.executed.order) != 1 {
		t.Errorf("%d forwards remembered", len(b.executed.byKey))
	}
}

// A failed write may have been minted, so a later attempt is not executed. The minted version
// may have been replaced already, and would come back.
func TestFailedForwardIsNotExecutedAgain(t *testing.T) {
	b := newBench(t, "a", 3)
	m := b.forwardOf()
	m.Options.Quorum = clientop.QuorumStrict
	b.forward(m, 1)
	b.commit()
	b.pass(m.Timeout)
	b.sent = slices.DeleteFunc(b.sent, func(e core.Envelope) bool { return e.To != "e" })
	for attempt := range uint32(3) {
		if r := b.take("e").Msg.(*core.Forwarded).Result; r.Outcome != clientop.Unknown || len(b.sent) > 0 {
			t.Fatalf("answered %+v, and sent to %v", r, b.targets())
		}
		b.forward(m, attempt)
	}
	if n := b.counters().Executed; n != 1 {
		t.Errorf("the write is executed %d times", n)
	}
}

// A client retries a write that has failed, through the same node. The retry is executed once, as if the client had sent it here.
func TestRetryOfAFailedForwardIsExecuted(t *testing.T) {
	b := newBench(t, "a", 3)
	first := b.forwardOf()
	b.forward(first, 1)
	b.commit()
	b.pass(first.Timeout)
	retry := b.forwardOf()
	retry.Options.Repeat = clientop.RepeatNamed
	for range 2 {
		b.forward(retry, 2)
		b.forward(retry, 2)
		b.forward(first, 1)
		if n := b.counters().Executed; n != 2 {
			t.Fatalf("the write and its retry are executed %d times", n)
		}
		b.pass(retry.Timeout)
	}
}

// The sender only estimates this node's clock, so the BeginBy of a retry may be earlier than that of the write which has failed.
// The retry must not get the result of that write.
func TestRetryWithAnEarlierLimitIsExecuted(t *testing.T) {
	b := newBench(t, "a", 3)
	first := b.forwardOf()
	first.Timeout = 100 * ms
	first.Options.Repeat = clientop.RepeatNamed
	b.forward(first, 2)
	b.commit()
	b.pass(first.Timeout)

	other := first
	other.BeginBy -= 2 * ms
	b.forward(other, 1)
	b.forward(first, 3)
	if n := b.counters().Executed; n != 1 {
		t.Fatalf("an earlier request and a further try of the same request make %d executions", n)
	}

	retry := first
	retry.BeginBy -= ms
	b.forward(retry, 4)
	b.forward(retry, 4)
	if n := b.counters().Executed; n != 2 {
		t.Fatalf("the write and its retry are executed %d times", n)
	}
}

func TestForwardsAreForgottenAfterTheirLimit(t *testing.T) {
	b := newBench(t, "a", 3)
	b.forward(b.forwardOf(), 1)
	if len(b.executed.byKey) != 1 {
		t.Fatal("the forward is not remembered")
	}
	b.now.Mono += time.Second + rememberFor
	m := b.forwardOf()
	m.Options.WriteID = version.WriteID{8}
	b.forward(m, 1)
	if len(b.executed.byKey) != 1 || len(b.executed.order) != 1 {
		t.Errorf("%d forwards remembered", len(b.executed.byKey))
	}
}

// refusedByAll forwards a strict write. The first owner refuses it as stale, and the others
// refuse it with this reason, until the first one is asked again. It returns this owner, and a
// function that delivers a copy of its refusal.
func (b *bench) refusedByAll(r clientop.Request, why core.Refusal) (owner id.Node, copied func()) {
	r.Options.Quorum = clientop.QuorumStrict
	owners, _ := b.preference(r.Key.Name())
	b.submit(r)
	first := b.take(owners[0])
	refuse := func() {
		b.answer(first, &core.Refused{Why: core.RefusedStale, Attempt: first.Msg.(*core.Forward).Attempt})
	}
	refuse()
	for _, n := range owners[1:] {
		b.answer(b.take(n), &core.Refused{Why: why})
	}
	b.pass(staleRetry)
	return owners[0], refuse
}

// A refusal can be delivered twice. The copy must not count as the refusal of the next attempt,
// which may have been executed.
func TestCopyOfARefusalLeavesTheOutcomeUnknown(t *testing.T) {
	b := newBench(t, "f", 6)
	r := b.put(false)
	r.Deadline = b.now.Mono + 2*staleRetry
	owner, copied := b.refusedByAll(r, core.RefusedStorageFull)
	b.take(owner) // the owner executes this attempt, and its answer is lost
	copied()
	b.pass(staleRetry)
	if got := b.result(); got.Outcome != clientop.Unknown {
		t.Errorf("%+v", got)
	}
}

// The first attempt is refused, and the second one is not sent.
func TestUnsentForwardWasNotExecuted(t *testing.T) {
	b := newBench(t, "f", 6)
	owner, _ := b.refusedByAll(b.put(false), core.RefusedInvalid)
	b.refuse(b.take(owner))
	if got := b.result(); got.Code != contract.CodeQuorum || got.Outcome != clientop.NotWritten {
		t.Errorf("%+v", got)
	}
}

// An owner with a newer layout is not asked again while another owner may still answer.
// Otherwise both could mint the write.
func TestStaleForwardWaitsForTheOwnerThatIsAsked(t *testing.T) {
	b := newBench(t, "f", 6)
	r := b.put(false)
	owners, _ := b.preference(r.Key.Name())
	b.submit(r)
	b.answer(b.take(owners[0]), &core.Refused{Why: core.RefusedStale})
	b.take(owners[1])
	b.pass(2 * staleRetry)
	old := b.Coordinator.view.ReadLayout()
	next, err := old.Plan(2, old.Members(), 3)
	if err != nil {
		t.Fatal(err)
	}
	b.view(old, next)
	if len(b.sent) != 0 {
		t.Fatalf("%v is asked while %s may still answer", b.targets(), owners[1])
	}
	b.pass(300 * ms)
	if again := b.take(owners[0]); again.Stamp.Layout.Number != 2 {
		t.Errorf("asked again under %v", again.Stamp)
	}
}

// A client can repeat a refused write. The owners must not take its forwards for copies of the
// refused ones.
func TestForwardOfARepeatedWriteIsNoCopy(t *testing.T) {
	b := newBench(t, "f", 6)
	r := b.put(false)
	r.Options.Quorum = clientop.QuorumStrict
	var refused uint32
	for range 2 {
		b.submit(r)
		for range 3 {
			e := b.take(b.sent[0].To)
			m := e.Msg.(*core.Forward)
			if m.Attempt <= refused {
				t.Errorf("the attempt has the number %d; want more than %d, which was refused", m.Attempt, refused)
			}
			refused = m.Attempt
			b.answer(e, &core.Refused{Why: core.RefusedOverloaded})
		}
		if got := b.result(); got.Code != contract.CodeOverloaded || got.Outcome != clientop.NotWritten {
			t.Errorf("%+v", got)
		}
	}
}

// A forward whose limit is far ahead is refused, and not remembered until its limit.
// Otherwise no later forward could be forgotten before it.
func TestForwardWithADistantLimitIsNotRemembered(t *testing.T) {
	b := newBench(t, "a", 3)
	m := b.forwardOf()
	m.BeginBy = b.now.Mono + 24*time.Hour
	b.forward(m, 1)
	if got := b.take("e").Msg.(*core.Refused).Why; got != core.RefusedExpired {
		t.Fatalf("refused as %v", got)
	}
	for i := range byte(3) {
		m := b.forwardOf()
		m.Options.WriteID = version.WriteID{100 + i}
		b.forward(m, 1)
		b.now.Mono += forwardLimit
	}
	if len(b.executed.byKey) != 1 || len(b.executed.order) != 1 {
		t.Errorf("%d forwards remembered; want only the latest", len(b.executed.byKey))
	}
}

func TestWallClocksDoNotLimitForwards(t *testing.T) {
	for _, ahead := range []time.Duration{time.Hour, -time.Hour} {
		b := newBench(t, "a", 3)
		m := b.forwardOf()
		b.now.Wall += ahead
		b.forward(m, 1)
		b.forward(m, 1)
		if got := b.counters().Executed; got != 1 {
			t.Errorf("with a wall clock that is %v ahead, the write is executed %d times", ahead, got)
		}
	}
}

// The sender has given the first forward up, and its client retries while the write still waits for a vote. The sender
// awaits only the answer to the retry.
func TestRetryOfARunningForwardIsAnswered(t *testing.T) {
	b := newBench(t, "a", 3)
	b.forward(b.forwardOf(), 1)
	b.commit()
	b.pass(10 * ms)
	retry := b.forwardOf()
	retry.Attempt, retry.Options.Repeat = 2, clientop.RepeatNamed
	b.Forward(b.now, &core.Envelope{From: "e", To: "a", Req: 43, Deadline: b.now.Mono + 300*ms, Msg: &retry}, false, &b.out)
	b.answer(b.take("b"), &core.Applied{})
	for range 2 {
		if e := b.take("e"); e.Req == 43 && e.Msg.(*core.Forwarded).Result.Outcome == clientop.Written {
			return
		}
	}
	t.Error("the retry gets no result")
}

// The retry arrives shortly before the first attempt times out, and must not share that failure.
func TestRetryOfAFailingForwardIsExecuted(t *testing.T) {
	b := newBench(t, "a", 3)
	first := b.forwardOf()
	first.Timeout = 100 * ms
	b.forward(first, 1)
	b.commit()
	b.pass(90 * ms)
	retry := b.forwardOf()
	retry.Options.Repeat = clientop.RepeatNamed
	b.forward(retry, 2)
	if n := b.counters().Executed; n != 1 {
		t.Fatalf("while the first attempt runs, %d attempts are executed", n)
	}
	b.pass(20 * ms)
	b.pass(ms)
	if n := b.counters().Executed; n != 2 {
		t.Errorf("after the first attempt has failed, %d attempts are executed", n)
	}
}

// If the first forward is refused after its read, so is the retry. Its sender then asks again, and a copy of it does nothing.
func TestRetryOfARunningForwardIsRefusedWithIt(t *testing.T) {
	b := newBench(t, "a", 3)
	first := b.forwardOf()
	first.BeginBy, first.Op, first.Value, first.Options.Overwrite = b.now.Mono+20*ms, clientop.OpDelete, nil, true
	b.forward(first, 1)
	read := b.take(b.sent[0].To)
	retry := first
	retry.BeginBy, retry.Options.Repeat = b.now.Mono+300*ms, clientop.RepeatNamed
	b.forward(retry, 2)
	b.pass(30 * ms)
	b.answer(read, &core.ReadReply{})
	refusesRetry := func(e core.Envelope) bool {
		m, ok := e.Msg.(*core.Refused)
		return ok && m.Attempt == 2 && m.Why == core.RefusedLate
	}
	if !slices.ContainsFunc(b.sent, refusesRetry) {
		t.Error("the retry is not refused")
	}
	if b.forward(retry, 2); b.counters().Executed != 1 {
		t.Error("a copy of the refused retry is executed")
	}
}
