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

// stored is what the other members have of a key.
type stored struct {
	replicas, hints map[id.Node]version.Siblings
}

func nothingStored() stored {
	return stored{replicas: map[id.Node]version.Siblings{}, hints: map[id.Node]version.Siblings{}}
}

// serve answers all reads, one after the other.
func (s stored) serve(b *bench) {
	b.t.Helper()
	for len(b.sent) > 0 {
		e := b.take(b.sent[0].To)
		m, ok := e.Msg.(*core.Read)
		if !ok {
			b.t.Fatalf("%s gets %T", e.To, e.Msg)
		}
		set := s.replicas[e.To]
		if m.Hints {
			set = s.hints[e.To]
		}
		b.answer(e, &core.ReadReply{Set: set})
	}
}

// getSeen reads a key for a client that has seen a set.
func (b *bench) getSeen(key []byte, seen version.Siblings, o clientop.Options) {
	b.t.Helper()
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(key), Context: seen.Clock, HasContext: true, Options: o})
}

// wantSeen checks that the only reply has what the client has seen.
func (b *bench) wantSeen(seen version.Siblings) {
	b.t.Helper()
	if r := b.result(); r.Code != contract.CodeOK || !r.Context.Dominates(seen.Clock) || len(r.Set.Versions) != 1 || r.Required != 2 {
		b.t.Errorf("%+v; want %v", r, seen.Clock)
	}
	if b.searches != 0 {
		b.t.Errorf("%d searches under way after the answer", b.searches)
	}
}

func TestReadOfWhatItsClientHasSeen(t *testing.T) {
	b := newBench(t, "a", 3)
	key, x := b.key(true), versionOf("b", 1, version.Clock{}, false)
	b.getSeen(key, x, clientop.Options{})
	b.answer(b.read(), &core.ReadReply{Set: x})
	b.wantSeen(x)

	b.getSeen(key, x, clientop.Options{})
	b.answer(b.read(), &core.ReadReply{})
	b.silent()
	b.answer(b.read(), &core.ReadReply{Set: x}) // the owner that the read had left out
	b.wantSeen(x)
	if len(b.sent) != 0 {
		t.Errorf("asked %v as well", b.targets())
	}
}

func TestReadFindsWhatIsInAHint(t *testing.T) {
	b := newBench(t, "a", 6)
	key, x := b.key(true), versionOf("b", 1, version.Clock{}, false)
	_, fallbacks := b.preference(key)
	at := nothingStored()
	at.hints[fallbacks[2]] = x
	b.getSeen(key, x, clientop.Options{})
	at.serve(b)
	b.wantSeen(x)
	if len(b.TakeLatencies()) != 0 {
		t.Error("the read counts as slow, which would give background work fewer slots")
	}
}

// A client has seen what only a node has that is down. The read waits for this node until its deadline.
func TestReadWaitsForAMemberThatIsDown(t *testing.T) {
	for _, returns := range []bool{true, false} {
		b := newBench(t, "a", 4)
		key, x := b.key(true), versionOf("b", 1, version.Clock{}, false)
		owners, fallbacks := b.preference(key)
		at := nothingStored()
		at.hints[fallbacks[0]] = x
		b.believe(core.Dead, fallbacks[0])
		b.getSeen(key, x, clientop.Options{})
		for range 10 {
			at.serve(b)
			b.silent()
			b.pass(100 * ms)
		}
		if returns {
			b.believe(core.Alive, fallbacks[0])
		}
		for range 10 {
			at.serve(b)
			b.pass(100 * ms)
		}
		if returns {
			b.wantSeen(x)
			continue
		}
		if r := b.result(); r.Code != contract.CodeStale || r.Outcome != clientop.NotWritten || r.Required != 2 {
			t.Errorf("%+v; want %v, since %v may have what %v lack", r, contract.CodeStale, fallbacks, owners)
		}
		if b.Active() != 0 || b.searches != 0 {
			t.Errorf("%d requests and %d searches are under way after the deadline", b.Active(), b.searches)
		}
	}
}

func TestSilentMembersMayHaveWhatIsMissing(t *testing.T) {
	b := newBench(t, "a", 3)
	b.getSeen(b.key(true), versionOf("b", 1, version.Clock{}, false), clientop.Options{})
	b.answer(b.read(), &core.ReadReply{})
	b.pass(2 * time.Second)
	if r := b.result(); r.Code != contract.CodeStale {
		t.Errorf("%+v", r)
	}
}

// A copy of an answer must not count as the answer to a later question.
func TestCopiedAnswersDoNotEndASearch(t *testing.T) {
	b := newBench(t, "a", 3)
	b.getSeen(b.key(true), versionOf("b", 1, version.Clock{}, false), clientop.Options{})
	for b.searches == 0 {
		b.answer(b.read(), &core.ReadReply{})
	}
	for _, e := range slices.Clone(b.sent) {
		b.take(e.To)
		for range 2 * searchSteps {
			b.answer(e, &core.ReadReply{})
		}
	}
	b.silent()
}

func TestBlockingReadRepairsWhatItsClientHasSeen(t *testing.T) {
	b := newBench(t, "a", 4)
	key, x := b.key(true), versionOf("b", 1, version.Clock{}, false)
	_, fallbacks := b.preference(key)
	at := nothingStored()
	at.hints[fallbacks[0]] = x
	b.getSeen(key, x, clientop.Options{Repair: clientop.RepairBlocking})
	for b.searches == 0 {
		b.answer(b.read(), &core.ReadReply{})
	}
	for b.searches > 0 {
		e := b.read()
		b.answer(e, &core.ReadReply{Set: at.hints[e.To]})
	}
	b.silent()
	for i := range b.sent {
		if _, ok := b.sent[i].Msg.(*core.Apply); ok {
			b.answer(b.take(b.sent[i].To), &core.Applied{})
			break
		}
	}
	b.silent()
	b.commit()
	b.wantSeen(x)
}

func TestSearchesAreBounded(t *testing.T) {
	b := newBench(t, "a", 3)
	key, x := b.key(true), versionOf("b", 1, version.Clock{}, false)
	const reads = 2*maxSearches + 1
	forReplica := func(e core.Envelope) bool { return !e.Msg.(*core.Read).Hints }
	for range reads {
		b.getSeen(key, x, clientop.Options{})
		for i := slices.IndexFunc(b.sent, forReplica); i >= 0; i = slices.IndexFunc(b.sent, forReplica) {
			e := b.sent[i]
			b.sent = slices.Delete(b.sent, i, i+1)
			b.answer(e, &core.ReadReply{})
		}
	}
	if b.searches != maxSearches || len(b.sent) != 2*maxSearches {
		t.Errorf("%d searches with %d questions; want %d", b.searches, len(b.sent), maxSearches)
	}
	for range 10 { // nobody has it, so it was removed
		nothingStored().serve(b)
		b.pass(100 * ms)
	}
	for _, r := range b.replies {
		if r.Result.Code != contract.CodeNotFound {
			t.Errorf("%+v", r.Result)
		}
	}
	if len(b.replies) != reads {
		t.Errorf("%d of %d reads are answered", len(b.replies), reads)
	}
}

func TestSearchStartsOverWithANewLayout(t *testing.T) {
	b := newBench(t, "a", 3)
	x := versionOf("b", 1, version.Clock{}, false)
	b.getSeen(b.key(true), x, clientop.Options{})
	for b.searches == 0 {
		b.answer(b.read(), &core.ReadReply{})
	}
	b.sent = nil
	next, err := b.Coordinator.view.ReadLayout().Plan(2, layout(t, 4).Members(), 3)
	if err != nil {
		t.Fatal(err)
	}
	b.move(core.PhaseCopy, b.Coordinator.view.ReadLayout(), next)
	at := nothingStored()
	at.hints["d"] = x
	at.serve(b)
	b.wantSeen(x)
}

// A change is not written while the only node with what its client has seen is down.
func TestChangeWaitsForAMemberThatIsDown(t *testing.T) {
	b := newBench(t, "a", 4)
	r := b.increment()
	_, fallbacks := b.preference(r.Key.Name())
	b.believe(core.Dead, fallbacks[0])
	r.Context = countAt(t, version.Siblings{}, "c", 5).Clock
	b.submit(r)
	for range 20 {
		nothingStored().serve(b)
		b.pass(100 * ms)
	}
	if got := b.result(); got.Code != contract.CodeStale || got.Outcome != clientop.NotWritten || b.Active() != 0 || b.searches != 0 {
		t.Errorf("%+v, with %d requests and %d searches under way; want %v", got, b.Active(), b.searches, contract.CodeStale)
	}
}

// A change that becomes late during its search names the cause, also if the missing member returns.
func TestChangeThatIsLateAfterASearchIsStale(t *testing.T) {
	for _, returns := range []bool{false, true} {
		b := newBench(t, "a", 4)
		r := b.increment()
		_, fallbacks := b.preference(r.Key.Name())
		b.believe(core.Dead, fallbacks[0])
		r.Context, r.BeginBy = countAt(t, version.Siblings{}, "c", 5).Clock, b.now.Mono+150*ms
		b.submit(r)
		nothingStored().serve(b)
		if returns {
			b.believe(core.Alive, fallbacks[0])
		}
		b.pass(100 * ms) // the second read begins in time
		for range 10 {
			b.pass(60 * ms)
			nothingStored().serve(b)
		}
		if got := b.result(); got.Code != contract.CodeStale || got.Outcome != clientop.NotWritten {
			t.Errorf("the member returns: %v; the result is %v and %v", returns, got.Code, got.Outcome)
		}
	}
}

// searchForForward forwards an increment to an owner while the only node with what its client has seen is down. It returns the
// owner's answer, which must come before the sender's deadline.
func searchForForward(t *testing.T, beginWithin time.Duration) core.Message {
	t.Helper()
	b := newBench(t, "a", 4)
	r, m := b.increment(), b.forwardOf()
	_, fallbacks := b.preference(r.Key.Name())
	b.believe(core.Dead, fallbacks[0])
	m.Op, m.Key, m.Value, m.Update = r.Op, r.Key, nil, r.Update
	m.Context, m.BeginBy = countAt(t, version.Siblings{}, "c", 5).Clock, b.now.Mono+beginWithin
	b.forward(m, 1)
	for deadline := b.now.Mono + m.Timeout; b.now.Mono < deadline; b.pass(50 * ms) {
		if len(b.sent) == 1 && b.sent[0].Reply {
			return b.sent[0].Msg
		}
		nothingStored().serve(b)
	}
	t.Fatal("the sender gets no answer before its deadline")
	return nil
}

func TestForwardedSearchEndsBeforeTheDeadline(t *testing.T) {
	answer := searchForForward(t, time.Second)
	if m, ok := answer.(*core.Forwarded); !ok || m.Result.Code != contract.CodeStale || m.Result.Outcome != clientop.NotWritten {
		t.Errorf("%+v; want %v", answer, contract.CodeStale)
	}
}

// Owners refuse a forward that has become late during their search. The client learns that cause, also if other owners are silent.
func TestForwardThatIsLateAfterASearchIsStale(t *testing.T) {
	refusal := *searchForForward(t, 200*ms).(*core.Refused)
	for refusals, want := range map[int]clientop.Outcome{1: clientop.Unknown, 3 * (1 + maxLate): clientop.NotWritten} {
		b := newBench(t, "f", 6)
		r := b.put(false)
		r.Options.Quorum = clientop.QuorumStrict
		b.submit(r)
		for range refusals {
			e := b.take(b.sent[0].To)
			refusal.Attempt, refusal.Clock = e.Msg.(*core.Forward).Attempt, b.peerClock()
			b.answer(e, &refusal)
		}
		b.pass(2 * time.Second)
		if got := b.result(); got.Code != contract.CodeStale || got.Outcome != want {
			t.Errorf("after %d refusals: %v and %v; want %v and %v", refusals, got.Code, got.Outcome, contract.CodeStale, want)
		}
	}
}

// repeatCounter is a limiter of reads that counts those which must run again.
type repeatCounter struct{ repeats int }

func (c *repeatCounter) Repeat(*clientop.Request, int) { c.repeats++ }
func (*repeatCounter) End(*clientop.Request, int)      {}

// The search has used much of the read's time, so a read that began again would be refused as late.
func TestReadThatHasSearchedNeedsNoReservation(t *testing.T) {
	b := newBench(t, "a", 4)
	limiter := new(repeatCounter)
	b.shard.Reads = limiter
	key, x := b.key(true), versionOf("b", 1, version.Clock{}, false)
	_, fallbacks := b.preference(key)
	b.believe(core.Dead, fallbacks[0])
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(key), Context: x.Clock, HasContext: true, Allowance: 1})
	nothingStored().serve(b)
	b.pass(searchPause)
	question := b.read()
	answer := &core.ReadReply{Set: x}
	if question.Msg.(*core.Read).Allowance != 0 {
		answer = &core.ReadReply{Omitted: 100}
	}
	if b.answer(question, answer); limiter.repeats != 0 {
		t.Fatal("the read must begin again")
	}
	b.wantSeen(x)
}
