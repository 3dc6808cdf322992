package coordinator

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/remoteclock"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// values returns the values that this node's replica has.
func (b *bench) values(key kvstore.Key) string {
	set, _ := b.replica.Read(key, &b.out)
	var all []string
	for _, v := range set.Live() {
		all = append(all, string(v.Data))
	}
	return fmt.Sprint(all)
}

// mintedBy returns a set after the node other has put a value with a context.
func mintedBy(other byte, set version.Siblings, context version.Clock, w version.Write) version.Siblings {
	actor := version.Actor{Node: "other", Epoch: version.Epoch{Start: uint64(other), Seq: 1}}
	set, _ = set.Put(context, actor, w)
	return set
}

// setOf returns the set of a key that another node has written once.
func setOf(value string) version.Siblings {
	return mintedBy('b', version.Siblings{}, version.Clock{}, version.Write{ID: version.WriteID{200}, Data: []byte(value)})
}

func TestStandstillRefusesOnlyWritesThatMayHaveWaited(t *testing.T) {
	b := newBench(t, "a", 3)
	b.now.Resumed = b.now.Mono
	get, limited := b.put(true), b.put(true)
	get.Op, limited.BeginBy = clientop.OpGet, b.now.Mono+ms
	b.submit(get)
	b.submit(limited)
	b.now.Mono += clientop.BacklogTime
	b.submit(b.put(true))
	b.silent()
	if got := b.values(get.Key); got != "[v v]" {
		t.Errorf("the key has %s", got)
	}
}

func TestWriteThatHasArrivedAfterAStandstillIsExecuted(t *testing.T) {
	b := newBench(t, "a", 3)
	b.now.Resumed = b.now.Mono
	waited, later := b.put(true), b.put(true)
	waited.ArrivedAfter, later.ArrivedAfter = b.now.Resumed-1, b.now.Resumed // the first one is from after an earlier standstill
	b.submit(waited)
	if got := b.result(); !got.IsStalled() {
		t.Errorf("the write that has waited gets %+v", got)
	}
	b.submit(later)
	if got := b.values(later.Key); got != "[v]" {
		t.Errorf("the key has %s", got)
	}
}

func TestRepeatNeedsOnlyWNodes(t *testing.T) {
	b := newBench(t, "a", 3)
	r := b.put(true)
	r.Options.Repeat, r.Options.W, r.Options.Quorum, r.BeginBy = clientop.RepeatNamed, 1, clientop.QuorumStrict, b.now.Mono+200*ms
	b.submit(r)
	b.pass(100 * ms)
	b.commit()
	if got := b.result(); got.Outcome != clientop.Written {
		t.Errorf("%+v", got)
	}
}

// forwardsWithClocks returns a node that owns nothing of the test's key, and must ask for the clocks of the owners.
func forwardsWithClocks(t *testing.T) *bench {
	t.Helper()
	b := newBench(t, "f", 6)
	b.asksClocks = true
	return b
}

// tellClock answers a forward that asks for the clock after a round trip, and returns the forward that follows.
func (b *bench) tellClock(trip time.Duration) (core.Envelope, *core.Forward) {
	b.t.Helper()
	e := b.take(b.sent[0].To)
	m := e.Msg.(*core.Forward)
	if m.BeginBy != 0 || len(m.Value) > 0 {
		b.t.Fatalf("the first forward could be executed: %+v", m)
	}
	b.pass(trip / 2)
	refusal := &core.Refused{Why: core.RefusedExpired, Attempt: m.Attempt, Clock: b.peerClock()}
	b.pass(trip / 2)
	b.answer(e, refusal)
	b.answer(e, refusal) // a copy changes nothing
	e = b.take(e.To)
	return e, e.Msg.(*core.Forward)
}

func TestNextOwnerIsAskedWhenTheFirstMayNoLongerBegin(t *testing.T) {
	for _, trip := range []time.Duration{0, 2 * ms, 324 * ms} {
		b := forwardsWithClocks(t)
		b.setTrips(trip)
		b.submit(b.put(false))
		_, m := b.tellClock(trip)
		if left := m.BeginBy - b.peerClock() - trip/2; left < 299*ms {
			t.Errorf("round trip %v: the owner has %v when the forward arrives", trip, left)
		}
		for len(b.sent) == 0 {
			b.pass(ms)
		}
		if b.peerClock() < m.BeginBy {
			t.Errorf("round trip %v: the next owner is asked %v too early", trip, m.BeginBy-b.peerClock())
		}
	}
}

func TestClockIsAskedAgainWhenItIsOldOrOfAnotherStart(t *testing.T) {
	b := forwardsWithClocks(t)
	done := func(e core.Envelope) {
		b.answer(e, &core.Forwarded{Result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written}, Clock: b.peerClock()})
		b.result()
	}
	b.submit(b.put(false))
	e, _ := b.tellClock(0)
	done(e)
	for range 2 { // each answer has the clock
		b.pass(remoteclock.MaxAge)
		b.submit(b.put(false))
		if e = b.take(e.To); e.Msg.(*core.Forward).BeginBy == 0 {
			t.Fatal("the clock is asked although it is known")
		}
		done(e)
	}
	b.pass(remoteclock.MaxAge + ms)
	b.submit(b.put(false))
	e, _ = b.tellClock(0)
	done(e)
	for i := range b.Coordinator.view.Peers {
		b.Coordinator.view.Peers[i].Start++
	}
	b.submit(b.put(false))
	b.tellClock(0)
}

// An owner that has refused an increment as late has not executed it, so it gets it again, with more time.
func TestLateForwardIsSentAgain(t *testing.T) {
	b := newBench(t, "f", 6)
	r := b.put(false)
	r.Op, r.Value, r.Update = clientop.OpUpdate, nil, increment(1)
	b.submit(r)
	e := b.take(b.sent[0].To)
	b.pass(400 * ms)
	jumped := b.peerClock() + time.Minute // its wall clock was set ahead
	refusal := &core.Refused{Why: core.RefusedLate, Attempt: e.Msg.(*core.Forward).Attempt, Clock: jumped}
	b.answer(e, refusal)
	if m := b.take(e.To).Msg.(*core.Forward); m.BeginBy < jumped+time.Second || m.Options.Repeat != clientop.NoRepeat {
		t.Errorf("%+v", m)
	}
	b.answer(e, refusal) // a copy says nothing about the second try
	b.pass(2 * time.Second)
	if got := b.result(); got.Outcome != clientop.Unknown || len(b.sent) > 0 {
		t.Errorf("%+v; sent to %v", got, b.targets())
	}
}

// An overwrite reads before it mints its version. If that takes longer than one owner has, the next owner gets
// more time, because it would fail in the same way.
func TestNextOwnerGetsMoreTimeAfterATimeout(t *testing.T) {
	b := newBench(t, "f", 6)
	b.submit(b.put(false))
	first := b.take(b.sent[0].To)
	had := first.Msg.(*core.Forward).BeginBy - b.peerClock()
	b.pass(250 * ms)
	b.answer(first, &core.Forwarded{Result: clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown}, Clock: b.peerClock()})
	if has := b.take(b.sent[0].To).Msg.(*core.Forward).BeginBy - b.peerClock(); has < had+200*ms {
		t.Errorf("the first owner had %v, and the next one has %v", had, has)
	}
}

// With a quorum in each datacentre, these round trips cross the link. Already the first owner gets the time for them.
func TestForwardGetsTimeForTheOtherDatacentre(t *testing.T) {
	timeWith := func(q clientop.Quorum, trip time.Duration) time.Duration {
		b := newBench(t, "f", 6)
		v := *b.Coordinator.view
		v.OtherDatacentres = []core.Datacentre{core.NewDatacentre("us", v.Layouts)}
		v.Peers = append(slices.Clone(v.Peers), core.Peer{ID: "x", Addr: "x", HomeID: "us", Status: core.Alive, Trip: trip})
		b.SetView(b.now, &v, &b.out)
		r := b.put(false)
		r.Options.Quorum = q
		b.submit(r)
		return b.take(b.sent[0].To).Msg.(*core.Forward).BeginBy - b.peerClock()
	}
	const notMeasured, peerTimeout = 0, 300 * ms
	for trip, want := range map[time.Duration]time.Duration{200 * ms: 400 * ms, notMeasured: peerTimeout} {
		if local, each := timeWith(clientop.QuorumStrict, trip), timeWith(clientop.QuorumEach, trip); (each - local).Round(10*ms) != want {
			t.Errorf("with a round trip of %v, the owner has %v for its own datacentre, and %v for each one", trip, local, each)
		}
	}
}

// The owners of one datacentre may be far apart too. The first owner that has too little time fails only after the next one was asked.
func TestOverwriteGetsTimeForADistantOwner(t *testing.T) {
	const trip = 100 * ms
	timeWith := func(overwrite bool) time.Duration {
		b := newBench(t, "f", 6)
		b.setTrips(trip)
		r := b.put(false)
		r.Options.Overwrite = overwrite
		b.submit(r)
		return b.take(b.sent[0].To).Msg.(*core.Forward).BeginBy - b.peerClock()
	}
	if put, overwrite := timeWith(false), timeWith(true); (overwrite - put).Round(10*ms) != 2*trip {
		t.Errorf("the owner has %v for a put, and %v for an overwrite", put, overwrite)
	}
}

// A link between datacentres may be longer than the peer timeout. Within a datacentre, such a round trip is a fault.
func TestOverwriteGetsAllTheTimeForAnOwnerInAnotherDatacentre(t *testing.T) {
	const trip = 360 * ms
	timeWith := func(remote bool) time.Duration {
		b := newBench(t, "f", 6)
		b.setTrips(trip)
		for i := range b.Coordinator.view.Peers {
			b.Coordinator.view.Peers[i].Remote = remote
		}
		r := b.put(false)
		r.Options.Overwrite, r.Deadline = true, b.now.Mono+5*time.Second
		b.submit(r)
		return b.take(b.sent[0].To).Msg.(*core.Forward).BeginBy - b.peerClock()
	}
	const peerTimeout = 300 * ms
	if local, remote := timeWith(false), timeWith(true); (remote - local).Round(10*ms) != 2*trip-peerTimeout {
		t.Errorf("the owner has %v in this datacentre, and %v in another one", local, remote)
	}
}

// A cluster that is not divided has owners in several datacentres, so each kind of write may cross the link.
func TestPutGetsTimeForAnOwnerInAnotherDatacentre(t *testing.T) {
	timeWith := func(remote bool, trip time.Duration) time.Duration {
		b := newBench(t, "f", 6)
		b.setTrips(trip)
		for i := range b.Coordinator.view.Peers {
			b.Coordinator.view.Peers[i].Remote = remote
		}
		b.submit(b.put(false))
		return b.take(b.sent[0].To).Msg.(*core.Forward).BeginBy - b.peerClock()
	}
	const notMeasured, peerTimeout = 0, 300 * ms
	for trip, want := range map[time.Duration]time.Duration{100 * ms: 200 * ms, notMeasured: peerTimeout} {
		if local, remote := timeWith(false, trip), timeWith(true, trip); (remote - local).Round(10*ms) != want {
			t.Errorf("with a round trip of %v, the owner has %v in this datacentre, and %v in another one", trip, local, remote)
		}
	}
}

func TestForwardGetsOnlyWhatIsLeftOfItsTime(t *testing.T) {
	b := newBench(t, "f", 6)
	r := b.put(false)
	r.BeginBy = b.now.Mono + 100*ms
	b.submit(r)
	if m := b.take(b.sent[0].To).Msg.(*core.Forward); m.BeginBy > b.peerClock()+100*ms {
		t.Errorf("the owner has %v", m.BeginBy-b.peerClock())
	}
	b.pass(300 * ms)
	if got := b.result(); got.Code != contract.CodeTimeout || got.Outcome != clientop.Unknown || len(b.sent) > 0 {
		t.Errorf("%+v; sent to %v", got, b.targets())
	}
}

// An answer waits while this node is paused. The clock in it is so old that the owner would refuse the next write as expired, which
// ends an increment with an unknown outcome.
func TestClockInAnAnswerAfterAPauseIsNotUsed(t *testing.T) {
	b := newBench(t, "f", 6)
	b.submit(b.put(false))
	owner := b.sent[0].To
	answer := &core.Forwarded{Result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written}, Clock: b.peerClock()}
	b.asksClocks = true
	b.now.Mono += 20 * time.Second
	b.answer(b.take(owner), answer)
	if r, ok := b.clocks.Current(b.now.Mono, owner, 1); ok {
		t.Errorf("the next write would go by %+v", r)
	}
}
