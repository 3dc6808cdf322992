package coordinator

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

func (b *bench) counters() (c telemetry.Counters) {
	b.Count(&c)
	return c
}

// wantCounts checks the numbers of all requests and quorums.
func (b *bench) wantCounts(requests map[clientop.Op]map[contract.Code]uint64, quorums map[telemetry.QuorumKind]map[telemetry.QuorumResult]uint64) {
	b.t.Helper()
	c := b.counters()
	for op := range clientop.Op(clientop.Ops) {
		for code := range contract.Code(contract.Codes) {
			if got, want := c.Requests[op][code], requests[op][code]; got != want {
				b.t.Errorf("%d requests to %v ended with %v; want %d", got, op, code, want)
			}
		}
	}
	for kind := range telemetry.QuorumKind(telemetry.QuorumKinds) {
		for result := range telemetry.QuorumResult(telemetry.QuorumResults) {
			if got, want := c.Quorums[kind][result], quorums[kind][result]; got != want {
				b.t.Errorf("%d %v quorums were %v; want %d", got, kind, result, want)
			}
		}
	}
}

type (
	codes   = map[contract.Code]uint64
	results = map[telemetry.QuorumResult]uint64
)

// A request and its quorum are counted once, when the request is answered. Later answers of
// replicas do not count.
func TestRequestsAndQuorumsAreCountedOnce(t *testing.T) {
	b := newBench(t, "a", 3)
	put := b.put(true)
	b.submit(put)
	b.commit()
	b.answer(b.take("b"), &core.Applied{})
	b.answer(b.take("c"), &core.Applied{}) // beyond W
	b.get(put.Key.Name(), clientop.Options{})
	b.answer(b.read(), &core.ReadReply{})
	b.get([]byte("nothing"), clientop.Options{R: 1})
	b.submit(clientop.Request{Op: clientop.OpDelete, Key: put.Key, Options: clientop.Options{W: 4}}) // above the owners
	b.wantCounts(map[clientop.Op]map[contract.Code]uint64{
		clientop.OpPut:    codes{contract.CodeOK: 1},
		clientop.OpGet:    codes{contract.CodeOK: 1, contract.CodeNotFound: 1},
		clientop.OpDelete: codes{contract.CodeQuorum: 1},
	}, map[telemetry.QuorumKind]map[telemetry.QuorumResult]uint64{
		telemetry.QuorumWrite: {telemetry.QuorumMet: 1},
		telemetry.QuorumRead:  {telemetry.QuorumMet: 2},
	})
}

func TestQuorumsThatAreNotMet(t *testing.T) {
	b := newBench(t, "a", 3)
	strict := clientop.Options{Quorum: clientop.QuorumStrict, R: 3}
	b.get(b.key(true), strict)
	for range 2 {
		b.answer(b.read(), &core.Refused{Why: core.RefusedInvalid})
	}
	if r := b.result(); r.Code != contract.CodeQuorum {
		t.Fatalf("%+v", r)
	}
	// No owner answers before the deadline, which is earlier than the peers' timeout.
	soon := b.now.Mono + b.config.PeerTimeout/2
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(b.key(true)), Options: strict, Deadline: soon})
	put := b.put(true)
	put.Options.Quorum, put.Deadline = clientop.QuorumStrict, soon
	b.submit(put)
	b.pass(b.config.PeerTimeout)
	b.wantCounts(map[clientop.Op]map[contract.Code]uint64{
		clientop.OpGet: codes{contract.CodeQuorum: 1, contract.CodeTimeout: 1},
		clientop.OpPut: codes{contract.CodeTimeout: 1},
	}, map[telemetry.QuorumKind]map[telemetry.QuorumResult]uint64{
		telemetry.QuorumRead:  {telemetry.QuorumLost: 1, telemetry.QuorumExpired: 1},
		telemetry.QuorumWrite: results{telemetry.QuorumExpired: 1},
	})
}

// The node that a client asks counts the request of a forwarded write. The owner that executes
// it counts the quorum.
func TestForwardsAreCountedOnBothSides(t *testing.T) {
	b := newBench(t, "f", 6)
	b.submit(b.put(false))
	b.answer(b.take(b.sent[0].To), &core.Forwarded{Result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written}})
	b.wantCounts(map[clientop.Op]map[contract.Code]uint64{clientop.OpPut: {contract.CodeOK: 1}}, nil)
	if c := b.counters(); c.Forwarded != 1 || c.Executed != 0 {
		t.Errorf("%d forwarded, %d executed", c.Forwarded, c.Executed)
	}
	other := newBench(t, "a", 3)
	other.forward(other.forwardOf(), 1)
	other.forward(other.forwardOf(), 1) // a copy
	other.commit()
	other.answer(other.take("b"), &core.Applied{})
	other.wantCounts(nil, map[telemetry.QuorumKind]map[telemetry.QuorumResult]uint64{telemetry.QuorumWrite: {telemetry.QuorumMet: 1}})
	if c := other.counters(); c.Forwarded != 0 || c.Executed != 1 {
		t.Errorf("%d forwarded, %d executed", c.Forwarded, c.Executed)
	}
}

func TestDivergenceAndHedgesAreCounted(t *testing.T) {
	b := newBench(t, "d", 6)
	one, other := versionOf("x", 1, version.Clock{}, false), versionOf("y", 2, version.Clock{}, false)
	gone := versionOf("z", 3, version.Clock{}, true)
	for _, answers := range [][2]version.Siblings{{one, one}, {one, gone}, {one, other}} {
		b.get(b.key(false), clientop.Options{})
		b.answer(b.read(), &core.ReadReply{Set: answers[0]})
		b.answer(b.read(), &core.ReadReply{Set: answers[1]})
	}
	if c := b.counters(); c.Divergent != 1 || c.Hedges != 0 {
		t.Errorf("%d reads diverged, %d hedges; want 1 and 0", c.Divergent, c.Hedges)
	}
	b.get(b.key(false), clientop.Options{})
	b.pass(unknownP95)
	if c := b.counters(); c.Hedges != 1 {
		t.Errorf("%d hedges; want 1", c.Hedges)
	}
}

func TestFallbacksInAQuorumAreCounted(t *testing.T) {
	b := newBench(t, "a", 6)
	put := b.put(true)
	owners, fallbacks := b.preference(put.Key.Name())
	dead := owners[0]
	if dead == "a" {
		dead = owners[1]
	}
	b.believe(core.Dead, dead)
	b.submit(put)
	b.answer(b.take(fallbacks[0]), &core.Hinted{})
	b.commit()
	b.result()
	if c := b.counters(); c.Fallbacks[telemetry.QuorumWrite] != 1 || c.Quorums[telemetry.QuorumWrite][telemetry.QuorumMet] != 1 {
		t.Errorf("fallbacks %v, quorums %v", c.Fallbacks, c.Quorums)
	}
}

// A repair has failed if the owner refuses it or does not answer, or if it was not sent. A
// repair that a blocking read no longer needs has not failed.
func TestFailedRepairsAreCounted(t *testing.T) {
	set := versionOf("x", 1, version.Clock{}, false)
	for name, end := range map[string]func(*bench, core.Envelope){
		"refused":  func(b *bench, e core.Envelope) { b.answer(e, &core.Refused{Why: core.RefusedInvalid}) },
		"not sent": func(b *bench, e core.Envelope) { b.refuse(e) },
		"silence":  func(b *bench, _ core.Envelope) { b.pass(b.config.PeerTimeout) },
	} {
		b := newBench(t, "d", 6).repairing(1 << 20)
		b.get(b.key(false), clientop.Options{})
		b.answer(b.read(), &core.ReadReply{Set: set})
		behind := b.read()
		b.answer(behind, &core.ReadReply{})
		e, _ := b.repair(behind.To)
		end(b, e)
		t.Log(name)
		b.counted(core.RepairReport{Sent: 1, Failed: 1})
	}
}

// Requests that a limit refuses are counted by the name of the limit.
func TestLimitsAreCounted(t *testing.T) {
	long.Only(t)
	b := newBench(t, "a", 3)
	want := func(l telemetry.LimitName, n uint64) {
		t.Helper()
		if got := b.counters().Limits[l]; got != n {
			t.Errorf("limit %v was hit %d times; want %d", l, got, n)
		}
	}
	put := b.put(true)
	for i := range id.MaxSiblings + 1 {
		put.Options.WriteID = version.WriteID{1, byte(i)}
		b.submit(put)
		b.commit()
	}
	want(telemetry.LimitSiblings, 1)
	b = newBench(t, "a", 3)
	for range maxRequests + 2 {
		b.admit(b.now, &clientop.Request{Op: clientop.OpGet, Key: newKey(b.key(true)), Arrived: b.now.Mono, Deadline: b.now.Mono + time.Second}, &b.out)
	}
	want(telemetry.LimitRequests, 2)
	for range admission.MaxWaiting + 3 {
		b.Submit(b.now, &clientop.Request{Op: clientop.OpGet, Key: newKey("k"), Arrived: b.now.Mono, Deadline: b.now.Mono + time.Second}, &b.out)
	}
	want(telemetry.LimitUnderWay, 3)
	b = newBench(t, "d", 6).repairing(1)
	for range 2 {
		b.get(b.key(false), clientop.Options{})
		b.answer(b.read(), &core.ReadReply{Set: versionOf("x", 1, version.Clock{}, false)})
		b.answer(b.read(), &core.ReadReply{})
		b.sent = nil // the repair stays open
	}
	want(telemetry.LimitRepairs, 1) // the first repair is allowed at any size
	b = newBench(t, "a", 3)
	large := b.put(true)
	large.Value = make([]byte, id.MaxSetBytes*2/3)
	for i := range 2 { // each one alone is small enough
		large.Options.WriteID = version.WriteID{1, byte(i)}
		b.submit(large)
	}
	want(telemetry.LimitSetBytes, 1)
	b = newBench(t, "a", 3)
	many := b.put(true)
	for i := range maxBackground + 1 { // two owners acknowledge, and the third one stays open
		many.Key = newKey(fmt.Append(nil, i))
		many.Options.WriteID = version.WriteID{2, byte(i >> 8), byte(i)}
		b.submit(many)
		b.answer(b.take("b"), &core.Applied{})
		b.answer(b.take("c"), &core.Refused{Why: core.RefusedStale})
		b.commit()
	}
	want(telemetry.LimitStragglers, 1)
	b = newBench(t, "a", 3)
	f := b.forwardOf()
	for i := range maxExecutions {
		b.executed.remember(executionKey{sender: "e", write: version.WriteID{3, byte(i >> 16), byte(i >> 8), byte(i)}}, f.BeginBy+rememberFor)
	}
	f.Options.WriteID = version.WriteID{4}
	b.forward(f, 1)
	want(telemetry.LimitForwards, 1)
}

// countOne does the counting of one request.
func countOne(c *Coordinator) {
	c.countQuorum(telemetry.QuorumWrite, quorum.Won, quorum.Tally{})
	c.countAnswer(clientop.OpPut, contract.CodeOK)
}

func TestCountingAllocatesNothing(t *testing.T) {
	b := newBench(t, "a", 3)
	if n := testing.AllocsPerRun(100, func() { countOne(b.Coordinator) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkCounting(b *testing.B) {
	c := &Coordinator{}
	b.ReportAllocs()
	for b.Loop() {
		countOne(c)
	}
}
