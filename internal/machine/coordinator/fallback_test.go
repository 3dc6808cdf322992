package coordinator

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// believe sets the status of peers in the coordinator's view.
func (b *bench) believe(status core.Status, nodes ...id.Node) {
	v := *b.Coordinator.view
	v.Peers = slices.Clone(v.Peers)
	for i := range v.Peers {
		if slices.Contains(nodes, v.Peers[i].ID) {
			v.Peers[i].Status = status
		}
	}
	b.SetView(b.now, &v, &b.out)
	b.collect()
}

// preference returns the owners of a key, and its fallbacks, each without this node.
func (b *bench) preference(key []byte) (owners, fallbacks []id.Node) {
	l := b.Coordinator.view.ReadLayout()
	p := l.Partition(key)
	for _, n := range l.AppendPreference(nil, p, -1) {
		switch {
		case n == b.shard.Self:
		case l.Owns(n, p):
			owners = append(owners, n)
		default:
			fallbacks = append(fallbacks, n)
		}
	}
	return owners, fallbacks
}

// hintOwners returns the owners for which this node has a hint or a marker of a key.
func (b *bench) hintOwners(key []byte) []clientop.HintOwner {
	b.t.Helper()
	l := b.Coordinator.view.ReadLayout()
	first, last := l.Range(l.Partition(key))
	items, _ := b.replica.HintChunk(first, last, kvstore.Key{}, kvstore.Limit{Keys: 100, Bytes: 1 << 20}, &b.out)
	for _, item := range items {
		if item.Key.Equal(newKey(key)) {
			return item.Owners
		}
	}
	return nil
}

func TestDeadOwnerIsReplacedAtOnce(t *testing.T) {
	b := newBench(t, "a", 6)
	r := b.put(true)
	owners, fallbacks := b.preference(r.Key.Name())
	b.believe(core.Dead, owners[0])
	b.submit(r)
	hint := b.take(fallbacks[0])
	if m, ok := hint.Msg.(*core.Hint); !ok || m.Owner != owners[0] || len(m.Set.Versions) != 1 {
		t.Fatalf("the fallback gets %+v", hint.Msg)
	}
	if slices.Contains(b.targets(), owners[0]) {
		t.Error("the dead owner is asked as well")
	}
	b.answer(hint, &core.Hinted{})
	b.silent()
	b.commit()
	if got := b.result(); got.Outcome != clientop.Written || got.Acknowledged != 2 || got.Fallbacks != 1 {
		t.Errorf("%+v", got)
	}
	b.answer(b.take(owners[1]), &core.Applied{})
	if b.Active() != 0 || b.hintOwners(r.Key.Name()) != nil {
		t.Errorf("%d slots open; markers for %v, although a fallback has the hint", b.Active(), b.hintOwners(r.Key.Name()))
	}
}

func TestSuspectedOwnerAndAFallbackAreAsked(t *testing.T) {
	b := newBench(t, "a", 6)
	r := b.put(true)
	owners, fallbacks := b.preference(r.Key.Name())
	b.believe(core.Suspected, owners[0])
	b.submit(r)
	b.take(owners[0])
	b.answer(b.take(fallbacks[0]), &core.Hinted{})
	b.commit()
	if got := b.result(); got.Outcome != clientop.Written || got.Fallbacks != 1 {
		t.Errorf("%+v", got)
	}
}

func TestFailingOwnersAreReplacedOneByOne(t *testing.T) {
	b := newBench(t, "a", 6)
	r := b.put(true)
	owners, fallbacks := b.preference(r.Key.Name())
	b.submit(r)
	b.commit()
	b.refuse(b.take(owners[0]))
	first := b.take(fallbacks[0])
	b.answer(first, &core.Refused{Why: core.RefusedHintsFull})
	second := b.take(fallbacks[1])
	b.refuse(second)
	b.answer(b.take(fallbacks[2]), &core.Hinted{})
	if got := b.result(); got.Outcome != clientop.Written || got.Fallbacks != 1 || got.Acknowledged != 2 {
		t.Errorf("%+v", got)
	}
}

// A fallback votes for one owner. If this owner acknowledges too, the two still are one vote,
// and the fallback does not vote for another owner.
func TestFallbackVotesForItsOwnerOnly(t *testing.T) {
	b := newBench(t, "a", 6)
	r := b.put(true)
	r.Options.W = 3
	owners, fallbacks := b.preference(r.Key.Name())
	b.submit(r)
	b.commit()
	late, other := b.take(owners[0]), b.take(owners[1])
	b.refuse(late)
	b.answer(b.take(fallbacks[0]), &core.Hinted{})
	b.answer(late, &core.Applied{}) // the message had been sent after all
	b.refuse(other)
	b.silent()
	b.answer(b.take(fallbacks[1]), &core.Hinted{})
	if got := b.result(); got.Outcome != clientop.Written || got.Acknowledged != 3 || got.Fallbacks != 1 {
		t.Errorf("%+v", got)
	}
}

func TestSilentOwnerIsReplacedAfterItsTimeout(t *testing.T) {
	b := newBench(t, "a", 6)
	r := b.put(true)
	owners, fallbacks := b.preference(r.Key.Name())
	b.submit(r)
	b.commit()
	b.pass(300 * ms)
	if m := b.take(fallbacks[0]).Msg.(*core.Hint); m.Owner != owners[0] {
		t.Errorf("the first fallback acts for %s", m.Owner)
	}
	if m := b.take(fallbacks[1]).Msg.(*core.Hint); m.Owner != owners[1] {
		t.Errorf("the second fallback acts for %s", m.Owner)
	}
}

func TestSlowOwnerIsNotReplacedBeforeItsTimeout(t *testing.T) {
	b := newBench(t, "a", 6)
	r := b.put(true)
	r.Options.W = 3
	owners, fallbacks := b.preference(r.Key.Name())
	b.submit(r)
	b.commit()
	b.pass(299 * ms)
	for _, n := range fallbacks {
		if slices.Contains(b.targets(), n) {
			t.Fatalf("asked %v before any owner has failed", b.targets())
		}
	}
	b.answer(b.take(owners[0]), &core.Applied{})
	b.silent()
}

func TestStrictWriteCountsOwnersOnlyAndStoresMarkers(t *testing.T) {
	b := newBench(t, "a", 6)
	r := b.put(true)
	r.Options.Quorum, r.Options.W = clientop.QuorumStrict, 3
	owners, fallbacks := b.preference(r.Key.Name())
	b.believe(core.Dead, owners[0])
	b.submit(r)
	b.commit()
	b.answer(b.take(owners[1]), &core.Applied{})
	b.pass(2 * time.Second)
	if got := b.result(); got.Code != contract.CodeQuorum || got.Acknowledged != 2 || got.Fallbacks != 0 {
		t.Errorf("%+v", got)
	}
	for _, n := range fallbacks {
		if slices.Contains(b.targets(), n) {
			t.Errorf("%s is asked", n)
		}
	}
	if kept := b.hintOwners(r.Key.Name()); len(kept) != 1 || kept[0].Node != owners[0] || kept[0].Data || kept[0].Since == 0 {
		t.Errorf("markers: %+v", kept)
	}
}

func TestConfiguredStrictIsTheDefault(t *testing.T) {
	b := newBench(t, "a", 6)
	b.config.Strict = true
	for quorum, want := range map[clientop.Quorum]int{clientop.QuorumDefault: 0, clientop.QuorumSloppy: 1} {
		r := b.put(true)
		r.Options.Quorum = quorum
		owners, fallbacks := b.preference(r.Key.Name())
		b.submit(r)
		b.refuse(b.take(owners[0]))
		asked := 0
		for _, n := range b.targets() {
			if slices.Contains(fallbacks, n) {
				asked++
			}
		}
		if asked != want {
			t.Errorf("quorum %v asks %d fallbacks", quorum, asked)
		}
		b.sent = nil
	}
}

func TestOwnerThatMissedAWriteAfterWIsMarked(t *testing.T) {
	b := newBench(t, "a", 6)
	r := b.put(true)
	owners, _ := b.preference(r.Key.Name())
	b.submit(r)
	b.commit()
	b.answer(b.take(owners[0]), &core.Applied{})
	if got := b.result(); got.Outcome != clientop.Written || got.Fallbacks != 0 {
		t.Errorf("%+v", got)
	}
	b.take(owners[1])
	b.pass(2 * time.Second)
	if kept := b.hintOwners(r.Key.Name()); len(kept) != 1 || kept[0].Node != owners[1] || kept[0].Since == 0 {
		t.Errorf("markers: %+v", kept)
	}
	// A later write sends the whole sibling set, so the marker is removed.
	again := r
	again.Options.WriteID = version.WriteID{99}
	b.sent = nil
	b.submit(again)
	b.commit()
	b.answer(b.take(owners[0]), &core.Applied{})
	b.answer(b.take(owners[1]), &core.Applied{})
	if kept := b.hintOwners(r.Key.Name()); kept != nil {
		t.Errorf("markers after the later write: %+v", kept)
	}
}

func TestReadsAskFallbacksForOwnersThatAreNotAlive(t *testing.T) {
	b := newBench(t, "a", 6)
	key := b.key(true)
	owners, fallbacks := b.preference(key)
	b.believe(core.Dead, owners...)
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(key)})
	e := b.take(fallbacks[0])
	if m := e.Msg.(*core.Read); !m.Hints {
		t.Errorf("the read does not ask the fallback for its hints: %+v", m)
	}
	a := version.Actor{Node: "e", Epoch: version.Epoch{Start: 3, Seq: 1}}
	set, _ := version.Siblings{}.Put(version.Clock{}, a, version.Write{Data: []byte("hinted")})
	b.answer(e, &core.ReadReply{Set: set})
	if got := b.result(); got.Code != contract.CodeOK || got.Fallbacks != 1 || got.Acknowledged != 2 || len(got.Set.Versions) != 1 {
		t.Errorf("%+v", got)
	}
	if len(b.sent) != 0 {
		t.Errorf("asked %v as well", b.targets())
	}

	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(key), Options: clientop.Options{Quorum: clientop.QuorumStrict}})
	if to := b.targets(); len(to) != 1 || !slices.Contains(owners, to[0]) {
		t.Errorf("a strict read asks %v", to)
	}
}

func TestReadsHedgeToOwnersOnly(t *testing.T) {
	b := newBench(t, "a", 6)
	key := b.key(true)
	owners, fallbacks := b.preference(key)
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(key)})
	b.pass(200 * ms)
	if len(b.sent) != len(owners) {
		t.Errorf("asked %v of the owners %v", b.targets(), owners)
	}
	b.pass(300 * ms) // now they count as failed
	if !slices.Contains(b.targets(), fallbacks[0]) {
		t.Errorf("asked %v when no owner answers", b.targets())
	}
}

func TestFallbackMintsWhenNoOwnerCanBeReached(t *testing.T) {
	b := newBench(t, "f", 6)
	r := b.put(false)
	owners, fallbacks := b.preference(r.Key.Name())
	b.submit(r)
	for range owners {
		b.refuse(b.take(b.sent[0].To))
	}
	for _, owner := range owners { // the owners are not known to be dead, so they get the new version
		if _, ok := b.take(owner).Msg.(*core.Apply); !ok {
			t.Fatalf("%s does not get the sibling set", owner)
		}
	}
	kept := b.hintOwners(r.Key.Name())
	if len(kept) != len(owners) || !kept[0].Data {
		t.Errorf("hints for %+v", kept)
	}
	b.silent()
	b.commit()
	b.pass(300 * ms)
	b.answer(b.take(fallbacks[0]), &core.Hinted{})
	if got := b.result(); got.Outcome != clientop.Written || got.Acknowledged != 2 || got.Fallbacks != 2 {
		t.Errorf("%+v", got)
	}
}

func TestFallbackRemovesHintsThatOwnersHaveStored(t *testing.T) {
	b := newBench(t, "f", 6)
	r := b.put(false)
	owners, _ := b.preference(r.Key.Name())
	b.believe(core.Dead, owners[0])
	b.submit(r)
	b.refuse(b.take(b.sent[0].To))
	b.refuse(b.take(b.sent[0].To))
	b.commit()
	b.answer(b.take(owners[1]), &core.Applied{})
	b.answer(b.take(owners[2]), &core.Applied{})
	b.pass(3 * time.Second)
	if kept := b.hintOwners(r.Key.Name()); len(kept) != 1 || kept[0].Node != owners[0] {
		t.Errorf("hints for %+v", kept)
	}
}

// An owner may have executed a forward before this node acted as a fallback.
func TestUnansweredForwardLeavesTheOutcomeUnknown(t *testing.T) {
	b := newBench(t, "f", 6)
	b.replica.OpenHints(8, &b.out)
	r := b.put(false)
	owners, fallbacks := b.preference(r.Key.Name())
	b.believe(core.Dead, owners[1:]...)
	b.believe(core.Dead, fallbacks...)
	b.submit(r)
	b.take(owners[0])
	b.pass(300 * ms)
	b.commit()
	b.pass(2 * time.Second)
	if got := b.result(); got.Outcome != clientop.Unknown {
		t.Errorf("%+v", got)
	}
}

func TestOverwriteIsForwardedToTheFirstFallback(t *testing.T) {
	b := newBench(t, "f", 6)
	r := b.put(false)
	r.Options.Overwrite = true
	l := b.Coordinator.view.ReadLayout()
	p := l.Partition(r.Key.Name())
	list := l.AppendPreference(nil, p, -1)
	owners, fallbacks := list[:3], list[3:]
	b.believe(core.Dead, owners...)
	b.submit(r)
	if fallbacks[0] == "f" {
		b.answer(b.take(fallbacks[1]), &core.ReadReply{})
		if len(b.hintOwners(r.Key.Name())) == 0 {
			t.Error("this node is the first fallback and has not minted the version")
		}
		return
	}
	e := b.take(fallbacks[0])
	if m := e.Msg.(*core.Forward); !m.Fallback {
		t.Errorf("%+v", m)
	}
	b.answer(e, &core.Forwarded{Result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Acknowledged: 2, Fallbacks: 2, Required: 2}})
	if got := b.result(); got.Outcome != clientop.Written || got.Fallbacks != 2 {
		t.Errorf("%+v", got)
	}
}

// A node without space for a hint forwards the write to the other fallbacks, in the order of the
// preference list. It also asks suspected ones.
func TestWriteGoesToTheFallbackThatHasSpace(t *testing.T) {
	b := newBench(t, "f", 6)
	l := b.Coordinator.view.ReadLayout()
	r := b.put(false)
	r.Value = make([]byte, benchHints)
	var list []id.Node
	for i := 0; len(list) == 0 || list[3] != "f"; i++ {
		r.Key = newKey([]byte{'k', byte(i)})
		list = l.AppendPreference(nil, l.Partition(r.Key.Name()), -1)
	}
	b.believe(core.Dead, list[:3]...)
	b.believe(core.Suspected, list[5])
	b.submit(r)
	for _, n := range list[4:] {
		e := b.take(n)
		if m, ok := e.Msg.(*core.Forward); !ok || !m.Fallback {
			t.Fatalf("%s gets %+v", n, e.Msg)
		}
		b.answer(e, &core.Refused{Why: core.RefusedHintsFull})
	}
	b.silent() // the owners are asked last, because they may be alive
	for _, n := range list[:3] {
		b.refuse(b.take(n))
	}
	if got := b.result(); got.Code != contract.CodeQuorum || got.Outcome != clientop.NotWritten {
		t.Errorf("%+v", got)
	}
}

func TestForwardToAFallback(t *testing.T) {
	b := newBench(t, "f", 6)
	m := b.forwardOf()
	m.Key = newKey(b.key(false))
	m.Options.Quorum = clientop.QuorumSloppy
	refused := func() core.Refusal {
		t.Helper()
		if r, ok := b.take("e").Msg.(*core.Refused); ok {
			return r.Why
		}
		return 0
	}
	b.forward(m, 1)
	if why := refused(); why != core.RefusedNotOwner {
		t.Errorf("a forward to this node as an owner: %v", why)
	}
	m.Fallback = true
	m.Options.Quorum = clientop.QuorumStrict
	b.forward(m, 2)
	if why := refused(); why != core.RefusedNotOwner {
		t.Errorf("a strict forward to a fallback: %v", why)
	}
	m.Options.Quorum = clientop.QuorumSloppy
	m.Value = make([]byte, benchHints)
	b.forward(m, 3)
	if why := refused(); why != core.RefusedHintsFull {
		t.Errorf("a forward without space for its hint: %v", why)
	}
	m.Value = []byte("v")
	b.forward(m, 4)
	if kept := b.hintOwners(m.Key.Name()); len(kept) != 3 || !kept[0].Data {
		t.Errorf("hints for %+v", kept)
	}
}

// askAsOwnerAndFallback begins a put during a layout change, in which the new owner d is also the only fallback for the dead
// old owners. It returns the two questions to d.
func askAsOwnerAndFallback(t *testing.T) (b *bench, apply, hint core.Envelope) {
	t.Helper()
	b = newBench(t, "a", 3)
	old := b.Coordinator.view.ReadLayout()
	four := layout(t, 4)
	next, err := old.Plan(2, four.Members(), 3)
	if err != nil {
		t.Fatal(err)
	}
	b.view(old, next)
	var key []byte
	for i := 0; key == nil; i++ {
		k := []byte{'k', byte(i)}
		if p := old.Partition(k); next.Owns("d", p) && next.Owns("a", p) {
			key = k
		}
	}
	b.believe(core.Dead, "b", "c")
	b.submit(clientop.Request{Op: clientop.OpPut, Key: newKey(key), Value: []byte("v"), Options: clientop.Options{WriteID: version.WriteID{1}}})
	b.commit()
	apply, hint = b.take("d"), b.take("d")
	if _, ok := apply.Msg.(*core.Apply); !ok {
		t.Fatalf("sent %T first", apply.Msg)
	}
	return b, apply, hint
}

// A refused hint says nothing about the node's part as an owner. The coordinator must not wait for the hint until its timeout.
func TestRefusedHintEndsThePartOfTheFallback(t *testing.T) {
	b, apply, hint := askAsOwnerAndFallback(t)
	b.answer(hint, &core.Refused{Why: core.RefusedHintsFull})
	b.answer(apply, &core.Applied{})
	b.pass(time.Second)
	if slices.Contains(b.targets(), "d") {
		t.Errorf("d has answered both questions, and is sent another %T", b.take("d").Msg)
	}
}

func TestOneNodeIsAskedAsOwnerAndAsFallback(t *testing.T) {
	b, apply, hint := askAsOwnerAndFallback(t)
	b.answer(apply, &core.Applied{})
	b.silent() // W=2 is met in the new layout alone
	b.answer(hint, &core.Hinted{})
	if got := b.result(); got.Outcome != clientop.Written {
		t.Errorf("%+v", got)
	}
}

// Only the last fallback can be reached. The retries of the silent nodes must not take its place.
func TestRetriesOfAReadDelayNoFallback(t *testing.T) {
	b := newBench(t, "a", 6)
	key := b.key(true)
	_, fallbacks := b.preference(key)
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(key)})
	for waited := 0 * ms; !slices.Contains(b.targets(), fallbacks[2]); waited += 10 * ms {
		if waited > 4*b.config.PeerTimeout {
			t.Fatalf("after %v the read has asked %v, and not %v", waited, b.targets(), fallbacks[2])
		}
		b.pass(10 * ms)
	}
}

// An owner counts as alive again while a fallback is asked for it. The answer of that fallback does not count, so the owner is asked.
func TestReadAsksAnOwnerThatReturns(t *testing.T) {
	b := newBench(t, "a", 6)
	b.configure(func(c *Config) { c.ReadHedge = false })
	key := b.key(true)
	owners, fallbacks := b.preference(key)
	b.believe(core.Suspected, owners...)
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(key)})
	b.believe(core.Alive, owners...)
	b.answer(b.take(fallbacks[0]), &core.ReadReply{})
	if to := b.targets(); len(to) != 1 || !slices.Contains(owners, to[0]) {
		t.Errorf("the read asks %v; want one of the owners %v", to, owners)
	}
}
